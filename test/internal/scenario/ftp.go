package scenario

import (
	"fmt"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// FTPFarm is a director with two vsftpd behind it, in a network that the client can't reach.
// Each has a file "name" with its name.
type FTPFarm struct {
	*farm.Farm
	servers []*lab.Proc
}

// Serve starts or restarts the servers with more lines in vsftpd.conf.
func (f *FTPFarm) Serve(settings string) {
	for _, p := range f.servers {
		p.Kill()
	}
	f.servers = nil
	for _, h := range f.Nodes {
		root := "/run/" + h.Name
		conf := fmt.Sprintf("anonymous_enable=YES\nanon_root=%s\nsecure_chroot_dir=%[1]s\n"+
			"seccomp_sandbox=NO\nisolate=NO\nisolate_network=NO\n%s\n", root, settings)
		h.Run("sh", "-c", `mkdir -p -m 755 "$0" && printf %s "$1" > "$0/name" && printf %s "$2" > "$0.conf"`, root, h.Name, conf)
		f.servers = append(f.servers, h.Start("/usr/sbin/vsftpd", root+".conf"))
	}
	time.Sleep(time.Second)
}

func (f *FTPFarm) Run(file string) {
	f.StartReady(file)
	f.Await("the servers are up", func(s status.Status) bool {
		for _, v := range s.Virtuals {
			for _, r := range v.Reals {
				if r.Weight == 0 {
					return false
				}
			}
		}
		return true
	})
}

// The two kinds of clients. With PASV, curl connects to the address in the answer.
const (
	PASV = "--disable-epsv"
	EPSV = "--epsv"
)

// Fetches checks twice whether a client gets the file.
func (f *FTPFarm) Fetches(want bool, mode, address string) {
	f.T.Helper()
	for range 2 {
		out, err := f.Client.Try("curl", "-gsS", "-m", "3", "--no-ftp-skip-pasv-ip", mode, "ftp://"+address+"/name")
		if got := err == nil && slices.ContainsFunc(f.Nodes, func(h *lab.Host) bool { return h.Name == out }); got != want {
			f.T.Fatalf("curl %s %s: %q, %v; want success: %v", mode, address, out, err, want)
		}
	}
}

func (f *FTPFarm) Look(more ...string) Diagnosis {
	f.T.Helper()
	return ExamineDirector(f.Director, more...)
}
