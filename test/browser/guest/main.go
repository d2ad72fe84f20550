// Command guest lets a browser test use a director in the lab, whose kernel has IPVS but no network to this machine.
//
//	guest boot DIR         boots the lab, and runs the relay in it
//	guest relay DIR        carries out the messages in the files DIR/0, DIR/1 and so on, and prints the answers
//	guest serve ADDRESS    is a real server that answers with the HTTP status in the file /run/ADDRESS
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// dashboard is the director's default HTTP port.
const dashboard = "127.0.0.1:9117"

func main() {
	lab.MaybeInit()
	commands := map[string]func(string) error{"boot": boot, "relay": relay, "serve": serve}
	if len(os.Args) != 3 || commands[os.Args[1]] == nil {
		log.Fatal("usage: guest boot|relay DIR, or guest serve ADDRESS")
	}
	if err := commands[os.Args[1]](os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func boot(dir string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	_, err = lab.Exec(ctx, lab.Job{Argv: []string{self, "relay", dir}, Writable: []string{dir}, Stdout: os.Stdout, Stderr: os.Stderr})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// message is a script or its output, or else a part of a connection to the dashboard.
type message struct {
	ID     int    `json:"id"` // of the script or the connection
	Script string `json:"script,omitempty"`
	Data   []byte `json:"data,omitempty"`
	End    bool   `json:"end,omitempty"`
	Failed bool   `json:"failed,omitempty"`
}

func relay(dir string) error {
	answers := make(chan message)
	go func() {
		out := json.NewEncoder(os.Stdout)
		for m := range answers {
			if err := out.Encode(m); err != nil {
				log.Fatal(err)
			}
		}
	}()
	connections := map[int]net.Conn{}
	for n := 0; ; n++ {
		m, err := awaitMessage(filepath.Join(dir, strconv.Itoa(n)))
		if err != nil {
			return err
		}
		if m.Script != "" {
			out, err := exec.Command("bash", "-ec", m.Script).CombinedOutput()
			answers <- message{ID: m.ID, Data: out, End: true, Failed: err != nil}
			continue
		}
		if connections[m.ID] == nil {
			c, err := net.Dial("tcp", dashboard)
			if err != nil {
				answers <- message{ID: m.ID, End: true}
				continue
			}
			connections[m.ID] = c
			go forward(c, m.ID, answers)
		}
		if _, err := connections[m.ID].Write(m.Data); err != nil || m.End {
			connections[m.ID].Close()
		}
	}
}

func awaitMessage(path string) (m message, err error) {
	text, err := os.ReadFile(path)
	for errors.Is(err, fs.ErrNotExist) {
		time.Sleep(20 * time.Millisecond)
		text, err = os.ReadFile(path)
	}
	if err == nil {
		err = json.Unmarshal(text, &m)
	}
	return m, err
}

func forward(c net.Conn, id int, answers chan<- message) {
	for end := false; !end; {
		data := make([]byte, 16<<10)
		n, err := c.Read(data)
		end = err != nil
		answers <- message{ID: id, Data: data[:n], End: end}
	}
}

func serve(address string) error {
	return http.ListenAndServe(address+":80", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		text, _ := os.ReadFile("/run/" + address)
		if code, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			w.WriteHeader(code)
		}
	}))
}
