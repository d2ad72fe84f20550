package ansible

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

// TestTemplate renders the example template with the example inventory, for each forwarding method.
func TestTemplate(t *testing.T) {
	for variables, want := range map[string]string{
		"unused=1":         "dr, tunnel 0, snat false, 0 [[vip]]",
		"ipvsd_method=gue": "tun, tunnel 1, snat false, 0 [[vip]]",
		"ipvsd_method=nat": "nat, tunnel 0, snat 192.168.0.105, 0 [[vip]]",
		`{"ipvsd_method": "nat", "ipvsd_vips": ["203.0.113.5"]}`: "nat, tunnel 0, snat true, 0 [[vip]]",
		"ipvsd_method=nat ipvsd_gateway=192.168.0.254":           "nat, tunnel 0, snat false, 1 [[vip]]",
	} {
		dir := t.TempDir()
		file := filepath.Join(dir, "ipvsd.toml")
		cmd := exec.Command("ansible", "lb1", "-c", "local", "-i", "inventory.yml", "-e", variables,
			"-m", "template", "-a", "src=ipvsd.toml.j2 dest="+file)
		cmd.Dir = "../../deploy/ansible"
		cmd.Env = []string{
			"PATH=/usr/bin", "LC_ALL=C.UTF-8", "HOME=" + dir, "ANSIBLE_REMOTE_TMP=" + dir, "ANSIBLE_PYTHON_INTERPRETER=/usr/bin/python3",
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", variables, err, out)
		}
		cfg, warnings, err := config.ParseFile(file)
		if err != nil || len(warnings) > 0 {
			t.Fatalf("%s: %v, %v", variables, err, warnings)
		}
		v := cfg.Virtuals[0]
		if name := cfg.RealNames.Of(v.Reals[1].Addr); name != "web2" {
			t.Errorf("%s: the second real server has the name %q", variables, name)
		}
		got := fmt.Sprintf("%s, tunnel %d, snat %s, %d [[vip]]", v.Reals[1].Forward, v.Reals[1].Tunnel.Type, v.SNAT, len(cfg.VIPs))
		if got != want {
			t.Errorf("%s: %s, want %s", variables, got, want)
		}
	}
}
