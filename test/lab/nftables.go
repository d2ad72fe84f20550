package lab

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// nftablesModules returns the folder of the modules for [Job].Nftables, or "" if they can't be had.
var nftablesModules = sync.OnceValues(func() (string, error) {
	script, err := labScript("nftables-modules")
	if err != nil {
		return "", err
	}
	cmd := exec.Command(script)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("build nftables for %s: %v; make deps-nftables installs the tools", umlPackage, err)
	}
	return strings.TrimSpace(string(out)), nil
})

// labScript returns the path of a script in this package's folder.
func labScript(name string) (string, error) {
	module, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("find go.mod: %v", err)
	}
	return filepath.Join(filepath.Dir(strings.TrimSpace(string(module))), "test", "lab", name), nil
}

// execInQEMU runs a job on Debian's own kernel. All of its output goes to Stdout, and any failure has the status 1.
func execInQEMU(ctx context.Context, job Job) (int, error) {
	script, err := labScript("debian-kernel")
	if err != nil {
		return 2, err
	}
	cmd := exec.CommandContext(ctx, script, append([]string{"--run"}, job.Argv...)...)
	cmd.Env = append(job.Env,
		fmt.Sprintf("GUEST_ENV=%s=%s %s=%[2]s SEED=%[4]s", envWay, guest, envInside, os.Getenv("SEED")),
		fmt.Sprint("GUEST_MINUTES=", math.Ceil(job.Limit.Minutes())),
		"GUEST_MODEL=max,-erms,-fsrm",
	)
	cmd.Dir, cmd.Stdout, cmd.Stderr = job.Dir, job.Stdout, job.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	return exitStatus(cmd.Run())
}
