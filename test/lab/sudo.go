package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// execWithSudo starts this program again as root, only to run one job. So builds and their caches stay the user's.
// That process reads the job from its standard input, and ends the lab when this input ends.
func execWithSudo(ctx context.Context, job Job) (int, error) {
	exe, err := os.Executable()
	if err != nil {
		return 2, err
	}
	cmd := exec.CommandContext(ctx, "sudo", "-p", "The lab needs root. Password for %p: ", exe, Command, "root")
	cmd.Stdout, cmd.Stderr = job.Stdout, job.Stderr
	leash, err := cmd.StdinPipe()
	if err != nil {
		return 2, err
	}
	cmd.Cancel = leash.Close
	cmd.WaitDelay = 10 * time.Second // sudo may still wait for a password
	if err := cmd.Start(); err != nil {
		return 2, fmt.Errorf("not root, and no sudo: %v", err)
	}
	_ = json.NewEncoder(leash).Encode(job) // if sudo has refused, it prints why
	err = cmd.Wait()
	if ctx.Err() != nil {
		return 2, context.Cause(ctx)
	}
	return exitStatus(err)
}

// rootMain is the process that execWithSudo starts.
func rootMain() int {
	if os.Geteuid() != 0 {
		fmt.Fprintln(os.Stderr, "lab: sudo didn't make this process root")
		return 2
	}
	var job Job
	if err := json.NewDecoder(os.Stdin).Decode(&job); err != nil {
		fmt.Fprintf(os.Stderr, "lab: read the job: %v\n", err)
		return 2
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	_ = os.Setenv(envWay, string(direct))
	return runInForeground(ctx, job)
}
