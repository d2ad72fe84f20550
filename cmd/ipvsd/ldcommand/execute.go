package ldcommand

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// executedByVar has the files whose execute= has led to this process, one in each line.
const executedByVar = "IPVSD_LDIRECTORD_EXECUTED_BY"

// executeLimit is how long a daemon waits for other instances. The start of a supervised one never returns.
const executeLimit = 5 * time.Second

const executeDuty worker.Duty = "execute"

var executedBy = sync.OnceValue(func() []string {
	defer os.Unsetenv(executedByVar) // programs of the file may call ldirectord for any instance
	return strings.FieldsFunc(os.Getenv(executedByVar), func(r rune) bool { return r == '\n' })
})

// executeCommand returns the command for the line execute=other of a file.
func executeCommand(file, other, action string) *exec.Cmd {
	cmd := ldirectordCommand(actionArgs(other, action)...)
	cmd.Env = ldirectordEnv(slices.Concat(executedBy(), []string{file}))
	return cmd
}

// executed are the instances that a file names with execute=.
type executed struct {
	file string
	log  *slog.Logger

	mu     sync.Mutex
	others []string
}

// change stops the instances that are no longer among others, and carries out the action on these.
func (x *executed) change(others []string, action string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	executeDuty.Forget()
	var all sync.WaitGroup
	for _, other := range x.others {
		if !slices.Contains(others, other) {
			all.Go(func() { x.report(other, x.run(other, "stop")) })
		}
	}
	for _, other := range others {
		all.Go(func() {
			failure := x.run(other, action)
			if failure != "" && action == "reload" { // it is new, or has ended
				failure = x.run(other, "start")
			}
			x.report(other, failure)
			if failure != "" {
				executeDuty.ReportFor(other, errors.New(other+": "+failure))
			}
		})
	}
	x.others = others
	done := make(chan struct{})
	go func() { all.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(executeLimit):
	}
}

// run returns the reason if the action fails.
func (x *executed) run(other, action string) (failure string) {
	var text bytes.Buffer
	cmd := executeCommand(x.file, other, action)
	cmd.Stdout, cmd.Stderr = os.Stdout, &text // a supervised one logs to standard output
	if err := cmd.Run(); err != nil {
		return strings.TrimSpace(action + ": " + err.Error() + ": " + text.String())
	}
	return ""
}

func (x *executed) report(other, failure string) {
	if failure != "" {
		x.log.Error("execute failed", "file", other, "err", failure)
	}
}
