package releases

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// folderVar names the folder with the binaries of the previous release and of this tree.
const (
	folderVar = "IPVSD_RELEASES"
	thisTree  = "ipvsd"
)

// previous names the binary of the previous release.
var previous = builds.Previous()

const stopLimit = 10 * time.Second

func TestMain(m *testing.M) {
	nftables := []string{"TestStoredMarkedService", "TestRollingUpgradeWithSNAT"}
	lab.Suite{Prepare: build, Separate: true, Nftables: nftables, Rest: "make test-releases"}.Main(m)
}

// build takes the binaries out of their packages.
func build(dir string) error {
	versions := map[string]string{thisTree: builds.Newer, previous: builds.Released + previous}
	for name, version := range versions {
		if err := builds.Packages(dir, version); err != nil {
			return err
		}
		const unpack = `dpkg-deb -x "$1" "$2.files" && mv "$2.files/usr/bin/ipvsd" "$2"`
		if out, err := exec.Command("sh", "-c", unpack, "sh", builds.Deb(dir, version), filepath.Join(dir, name)).CombinedOutput(); err != nil {
			return fmt.Errorf("unpack %s: %v\n%s", name, err, out)
		}
	}
	return errors.Join(os.Setenv(folderVar, dir), os.Setenv(farm.BinaryVar, filepath.Join(dir, thisTree)))
}

const noHTTP = "[http]\nlisten = \"\"\n"

func binaryOf(release string) string { return filepath.Join(os.Getenv(folderVar), release) }

// start starts the daemon of a release. Commands use that release from now on, too.
func start(d *farm.Director, release, file string) {
	d.Binary = binaryOf(release)
	d.Start(noHTTP + file)
	lab.Eventually(d.T, release+" is ready", func() bool { return strings.Contains(d.Proc.Output(), "ready") })
	time.Sleep(3 * time.Second) // for the first checks and lists
}

// reals describes what the state directory adds to each real server of the file.
func reals(d *farm.Director) map[string]string {
	d.T.Helper()
	out, _ := d.Host.Command(d.T.Context(), d.Argv("status", "--json")...).Output() // it exits with 2 if something is wrong
	var st status.Status
	if err := json.Unmarshal(out, &st); err != nil {
		d.T.Fatalf("status: %v\n%s", err, out)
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

// TestStateOfRelease lets the previous release fill its state directory, and starts this tree's director with it.
func TestStateOfRelease(t *testing.T) { withPrevious(t, fillState, expectState) }

func TestStoredState(t *testing.T) { withStored(t, "0.1", fillState, expectState) }

// hasLists: discovery, and real servers that are added at run time, came with 0.2.
func hasLists(release string) bool { return release != builds.Commit("0.1") }

func stateFile(d *farm.Director, release string) string {
	file := service("web", 80, `real = [{ address = "192.0.2.11" }, { address = "192.0.2.12" }, { address = "192.0.2.13" }]`)
	if hasLists(release) {
		file += service("listed", 81, fmt.Sprintf("discover = { file = %q }", d.Path("list.json")))
	}
	return file
}

func fillState(c *farm.Cluster, release string) {
	d := c.Directors[0]
	farm.WriteFile(c.T, d.Path("list.json"), `[{"targets": ["192.0.2.21:81"], "labels": {"weight": "3"}}]`, 0o644)
	start(d, release, stateFile(d, release)+service("gone", 82, `real = [{ address = "192.0.2.31" }]`))
	d.Must("drain", "192.0.2.11", "--reason", "new kernel")
	d.Must("disable", "192.0.2.12", "--reason", "bad disk")
	d.Must("drain", "192.0.2.13", "--reason", "by mistake")
	d.Must("enable", "192.0.2.13")
	if hasLists(release) {
		d.Must("real", "add", "web", "192.0.2.14", "--weight", "2")
	}
	d.StopWith(syscall.SIGTERM, stopLimit)
}

func expectState(c *farm.Cluster, release string) {
	t, d := c.T, c.Directors[0]
	want := map[string]string{
		"web 192.0.2.11:80": "weight 0, drain for new kernel", "web 192.0.2.12:80": "weight 0, disable for bad disk", "web 192.0.2.13:80": "weight 1",
	}
	if hasLists(release) {
		want["listed 192.0.2.21:81"], want["web 192.0.2.14:80"] = "weight 3", "weight 2"
	}

	// From now on, only the state directory knows all this, and that port 82 is ours and port 83 is not.
	_ = os.Remove(d.Path("list.json"))
	d.Host.Run("ipvsadm", "-C")
	d.Host.Run("ipvsadm", "-A", "-t", "192.0.2.10:82")
	d.Host.Run("ipvsadm", "-A", "-t", "192.0.2.10:83")
	start(d, thisTree, stateFile(d, release))
	if diff := cmp.Diff(want, reals(d)); diff != "" {
		t.Errorf("real servers (-want +got):\n%s\n%s", diff, d.Proc.Output())
	}
	if table := d.Host.Run("ipvsadm", "-Sn"); strings.Contains(table, ":82 ") || !strings.Contains(table, ":83 ") {
		t.Errorf("want port 82 removed and port 83 left alone:\n%s", table)
	}
	if story := d.Must("explain", "192.0.2.13"); !strings.Contains(story, "by mistake") {
		t.Errorf("the journal has lost the drain:\n%s", story)
	}
}
