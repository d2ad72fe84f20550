package releases

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/lab"
)

// folderVar names the folder with a binary for each release, and with that of this tree.
const (
	folderVar = "IPVSD_RELEASES"
	thisTree  = "ipvsd"
)

func TestMain(m *testing.M) {
	lab.MaybeInit()
	flag.Parse()
	if testing.Short() {
		fmt.Println("skipped: make test-long builds the releases")
		return
	}
	lab.Suite{Prepare: build, Separate: true}.Main(m)
}

// build takes the binaries out of their packages.
func build(dir string) error {
	versions := map[string]string{thisTree: builds.Newer}
	for _, commit := range builds.Since("0.1") {
		versions[commit] = builds.Released + commit
	}
	for name, version := range versions {
		if err := builds.Packages(dir, version); err != nil {
			return err
		}
		const unpack = `dpkg-deb -x "$1" "$2.files" && mv "$2.files/usr/bin/ipvsd" "$2"`
		if out, err := exec.Command("sh", "-c", unpack, "sh", builds.Deb(dir, version), filepath.Join(dir, name)).CombinedOutput(); err != nil {
			return fmt.Errorf("unpack %s: %v\n%s", name, err, out)
		}
	}
	return os.Setenv(folderVar, dir)
}

// director is a machine on which one release after the other runs.
type director struct {
	*lab.Host
	t           *testing.T
	dir, binary string
}

func (d *director) write(name, text string) {
	d.t.Helper()
	if err := os.WriteFile(filepath.Join(d.dir, name), []byte(strings.ReplaceAll(text, "DIR", d.dir)), 0o644); err != nil {
		d.t.Fatal(err)
	}
}

func (d *director) command(args ...string) []string {
	return append(append([]string{d.binary}, args...), "--socket", filepath.Join(d.dir, "socket"))
}

const fileHead = "[director]\nstate_dir = \"DIR/state\"\n[http]\nlisten = \"\"\n"

func (d *director) start(release, file string) *lab.Proc {
	d.binary = filepath.Join(os.Getenv(folderVar), release)
	d.write("ipvsd.toml", fileHead+file)
	p := d.Start(d.command("director", "-c", filepath.Join(d.dir, "ipvsd.toml"))...)
	lab.Eventually(d.t, release+" is ready", func() bool { return strings.Contains(p.Output(), "ready") })
	time.Sleep(3 * time.Second) // for the first checks and lists
	return p
}

// reals describes what the state directory adds to each real server of the file.
func (d *director) reals() map[string]string {
	d.t.Helper()
	out, _ := d.Command(d.t.Context(), d.command("status", "--json")...).Output() // it exits with 2 if something is wrong
	var st status.Status
	if err := json.Unmarshal(out, &st); err != nil {
		d.t.Fatalf("status: %v\n%s", err, out)
	}
	reals := map[string]string{}
	for _, v := range st.Virtuals {
		for _, r := range v.Reals {
			text := fmt.Sprintf("weight %d", r.Weight)
			if h := r.Hold; h != nil {
				text += fmt.Sprintf(", %s for %s", h.Wish, h.Reason)
			}
			reals[v.Name+" "+r.Address] = text
		}
	}
	return reals
}

func service(name string, port int, more string) string {
	return fmt.Sprintf("[[virtual]]\nname = %q\naddress = \"192.0.2.10:%d\"\ncheck = { type = \"on\" }\n%s\n", name, port, more)
}

// TestStateOfEachRelease lets a release fill its state directory, and starts this tree's director with it.
func TestStateOfEachRelease(t *testing.T) {
	for _, release := range builds.Since("0.1") {
		// Discovery, and real servers that are added at run time, came with 0.2.
		hasLists := release != builds.Commit("0.1")
		t.Run(release, func(t *testing.T) {
			d := &director{Host: lab.New(t).Host("director", "192.0.2.1/24"), t: t, dir: t.TempDir()}
			file := service("web", 80, `real = [{ address = "192.0.2.11" }, { address = "192.0.2.12" }, { address = "192.0.2.13" }]`)
			want := map[string]string{
				"web 192.0.2.11:80": "weight 0, drain for new kernel", "web 192.0.2.12:80": "weight 0, disable for bad disk", "web 192.0.2.13:80": "weight 1",
			}
			if hasLists {
				d.write("list.json", `[{"targets": ["192.0.2.21:81"], "labels": {"weight": "3"}}]`)
				file += service("listed", 81, `discover = { file = "DIR/list.json" }`)
				want["listed 192.0.2.21:81"], want["web 192.0.2.14:80"] = "weight 3", "weight 2"
			}
			old := d.start(release, file+service("gone", 82, `real = [{ address = "192.0.2.31" }]`))
			d.Run(d.command("drain", "192.0.2.11", "--reason", "new kernel")...)
			d.Run(d.command("disable", "192.0.2.12", "--reason", "bad disk")...)
			d.Run(d.command("drain", "192.0.2.13", "--reason", "by mistake")...)
			d.Run(d.command("enable", "192.0.2.13")...)
			if hasLists {
				d.Run(d.command("real", "add", "web", "192.0.2.14", "--weight", "2")...)
			}
			stop(t, old)

			// From now on, only the state directory knows all this, and that port 82 is ours and port 83 is not.
			_ = os.Remove(filepath.Join(d.dir, "list.json"))
			d.Run("ipvsadm", "-C")
			d.Run("ipvsadm", "-A", "-t", "192.0.2.10:82")
			d.Run("ipvsadm", "-A", "-t", "192.0.2.10:83")
			ours := d.start(thisTree, file)
			if diff := cmp.Diff(want, d.reals()); diff != "" {
				t.Errorf("real servers (-want +got):\n%s\n%s", diff, ours.Output())
			}
			if table := d.Run("ipvsadm", "-Sn"); strings.Contains(table, ":82 ") || !strings.Contains(table, ":83 ") {
				t.Errorf("want port 82 removed and port 83 left alone:\n%s", table)
			}
			if story := d.Run(d.command("explain", "192.0.2.13")...); !strings.Contains(story, "by mistake") {
				t.Errorf("the journal has lost the drain:\n%s", story)
			}
		})
	}
}
