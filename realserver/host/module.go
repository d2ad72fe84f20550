package host

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"time"
)

// LoadModule loads a kernel module with modprobe, which also succeeds if the
// module is loaded already or built in. The error is modprobe's message.
func LoadModule(ctx context.Context, name string) error {
	if strings.HasPrefix(name, "ip_vs") { // the others load ip_vs, too
		sizeIPVS(ctx)
	}
	_, err := modprobe(ctx, name)
	return err
}

func modprobe(ctx context.Context, args ...string) (string, error) {
	modprobe, err := exec.LookPath("modprobe")
	if err != nil {
		modprobe = "/sbin/modprobe" // PATH often doesn't contain /sbin
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, modprobe, args...).CombinedOutput()
	if text := strings.TrimSpace(string(out)); err != nil && text != "" {
		return "", errors.New(strings.ReplaceAll(text, "\n", "; "))
	}
	return string(out), err
}
