package ordinary

import (
	"fmt"
	"io"
	"net"
	"net/textproto"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// serveFTP is the farm of docs/forwarding.md#ftp for direct routing. Each server has its name in the file "name".
func serveFTP(f *testFarm) {
	persist(f)
	for _, s := range f.servers {
		root := "/run/" + s.Name
		sh(s.Host, "mkdir -p -m 755 %s; printf %s >%[1]s/name", root, s.Name)
		farm.WriteFile(f.t, root+".conf", fmt.Sprintf("listen=YES\nanonymous_enable=YES\nno_anon_password=YES\nanon_root=%s\nsecure_chroot_dir=%[1]s\n"+
			"seccomp_sandbox=NO\nisolate=NO\nisolate_network=NO\n", root), 0o600)
		var vsftpd *lab.Proc
		s.start = func() { vsftpd = s.Start("/usr/sbin/vsftpd", root+".conf") }
		s.stop = func() { killTree(vsftpd.PID()) }
		s.start()
	}
}

// killTree ends a process and its descendants, as the restart of a unit does.
func killTree(pid int) {
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", pid))
	_ = syscall.Kill(pid, syscall.SIGKILL)
	for text := range strings.FieldsSeq(string(children)) {
		if child, err := strconv.Atoi(text); err == nil {
			killTree(child)
		}
	}
}

// ftpUser stays logged in until something fails.
type ftpUser struct {
	host    *lab.Host
	vip     string
	conn    net.Conn
	control *textproto.Conn
}

// fetch returns the name of the server.
func (u *ftpUser) fetch() (name string, err error) {
	if u.conn == nil {
		err = u.logIn()
	}
	if err == nil {
		name, err = u.transfer()
	}
	if err != nil {
		u.logOut()
	}
	return name, err
}

func (u *ftpUser) logIn() (err error) {
	if u.conn, err = u.host.Dial("tcp", hostPort(u.vip, ftpPort), patience); err != nil {
		return err
	}
	u.control = textproto.NewConn(u.conn)
	_, err = u.command("USER anonymous", 220, 230) // the first is the greeting
	return err
}

func (u *ftpUser) logOut() {
	if u.conn != nil {
		u.conn.Close()
		u.conn = nil
	}
}

func (u *ftpUser) transfer() (string, error) {
	text, err := u.command("EPSV", 229)
	if err != nil {
		return "", err
	}
	port := strings.Split(text, "|")[3]
	data, err := u.host.Dial("tcp", net.JoinHostPort(u.vip, port), patience)
	if err != nil {
		return "", err
	}
	defer data.Close()
	if _, err := u.command("RETR name", 150, 226); err != nil {
		return "", err
	}
	_ = data.SetDeadline(time.Now().Add(patience))
	name, err := io.ReadAll(data)
	return string(name), err
}

// command wants answers with these codes, and returns the text of the last one.
func (u *ftpUser) command(line string, codes ...int) (text string, err error) {
	_ = u.conn.SetDeadline(time.Now().Add(patience))
	err = u.control.PrintfLine("%s", line)
	for _, code := range codes {
		if err == nil {
			_, text, err = u.control.ReadResponse(code)
		}
	}
	return text, err
}
