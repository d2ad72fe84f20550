package realserver

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

const (
	firstVIP  = "192.168.0.105"
	secondVIP = "192.168.0.106"
	lostNote  = "note: this setup is lost at the next reboot: "
)

var managerNode = append([]string{"/etc/systemd/system/multi-user.target.wants/NetworkManager.service"}, unitNode...)

func vips(addrs ...string) Options { return Options{VIPs: addrs} }

func temporary(o Options) Options {
	o.Temporary = true
	return o
}

// newMachine returns a node that has the network and the files of process 1.
func newMachine(t *testing.T, files ...string) *testNode {
	t.Helper()
	h := newHost(t, files...)
	h.kernel.isHost = true
	return h
}

func (h *testNode) mustSetUp(t *testing.T, o Options) string {
	t.Helper()
	out, err := h.setup(t, o)
	if err != nil {
		t.Fatalf("setup: %v\n%s", err, out)
	}
	return out
}

func (h *testNode) mustBeComplete(t *testing.T) Report {
	t.Helper()
	r, err := h.Status(Goal{})
	if err != nil {
		t.Fatal(err)
	}
	if !r.OK() {
		t.Errorf("status misses %v, want nothing", r.Missing)
	}
	return r
}

func TestPersistByDefault(t *testing.T) {
	one, both := vips(firstVIP), vips(firstVIP, secondVIP)
	noRetry := Options{Retry: []string{"none"}}
	for _, c := range []struct {
		name   string
		setups []Options
		want   bool
	}{
		{"a VIP", []Options{one}, true},
		{"nat", []Options{{Method: "nat"}}, true},
		{"a later VIP", []Options{one, vips(secondVIP)}, true},
		{"turned off", []Options{temporary(one)}, false},
		{"a repair", []Options{temporary(one), {}}, false},
		{"only retry", []Options{temporary(one), noRetry}, false},
		{"after a trial", []Options{temporary(one), one}, true},
		{"turned off later", []Options{both, temporary(both)}, false},
		{"turned off alone", []Options{many, temporary(Options{}), {}}, false},
		{"turned off and on", []Options{one, temporary(one), one}, true},
		{"turned off for another VIP", []Options{one, temporary(vips(secondVIP))}, true},
		{"turned off for retry", []Options{one, temporary(noRetry)}, true},
	} {
		for name, files := range map[string][]string{"unit": unitNode, "ifupdown": ifupdownNode, "networkd": networkdNode, "manager": managerNode} {
			t.Run(c.name+","+name, func(t *testing.T) {
				h := newMachine(t, files...)
				before := h.everything(t)
				for _, o := range c.setups {
					if out := h.mustSetUp(t, o); strings.Contains(out, lostNote) {
						t.Errorf("want no note on the reboot, got:\n%s", out)
					}
				}
				if got := written(h, before, h.everything(t)); (got != "") != c.want {
					t.Errorf("want files: %t, got:\n%s", c.want, got)
				}
				if got := h.mustBeComplete(t).Persist; (got != "") != c.want {
					t.Errorf("status names %q, want a scheme: %t", got, c.want)
				}
				if err := h.Teardown(); err != nil {
					t.Fatal(err)
				}
				if diff := cmp.Diff(before, h.everything(t)); diff != "" {
					t.Errorf("after teardown (-want +got):\n%s", diff)
				}
			})
		}
	}
}

// TestCannotPersist: the setup succeeds each time, says why it won't last, and leaves no file.
func TestCannotPersist(t *testing.T) {
	link := func(h *testNode, name, target string) {
		if err := h.write(File{Path: name, Target: target}); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		why     string
		files   []string
		prepare func(*testNode)
	}{
		{"neither systemd nor ifupdown", nil, func(*testNode) {}},
		{"another network namespace", unitNode, func(h *testNode) { h.kernel.isHost = false }},
		{"was not written by ipvsd", unitNode, func(h *testNode) { h.put(t, sysctlFile+"=mine") }},
		{scriptFile + " belongs to another setup", ifupdownNode, func(h *testNode) { h.put(t, scriptFile+"="+scriptHeader) }},
		{unitEnabled + " belongs to another setup", unitNode, func(h *testNode) { // the operator's unit has the name of the package's
			h.put(t, "/lib/systemd/system/"+unitName, unitFile+"=mine")
			link(h, unitEnabled, unitFile)
		}},
		{"if-down.d", ifupdownNode, func(h *testNode) { link(h, "/etc/network/if-down.d", "gone") }}, // the last file fails
	} {
		t.Run(c.why, func(t *testing.T) {
			h := newMachine(t, c.files...)
			c.prepare(h)
			before := h.everything(t)
			for range 2 {
				out := h.mustSetUp(t, vips(firstVIP))
				if _, note, _ := strings.Cut(out, lostNote); !strings.Contains(note, c.why) {
					t.Errorf("want a note with %q, got:\n%s", c.why, out)
				}
			}
			if got := written(h, before, h.everything(t)); got != "" {
				t.Errorf("want no files, got:\n%s", got)
			}
			h.mustBeComplete(t)
			if err := h.Teardown(); err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(before, h.everything(t)); diff != "" {
				t.Errorf("after teardown (-want +got):\n%s", diff)
			}
		})
	}
}

func TestDryRunShowsDefaultFiles(t *testing.T) {
	h := newMachine(t, unitNode...)
	h.DryRun = true
	before := h.everything(t)
	if out := h.mustSetUp(t, vips(firstVIP)); !strings.Contains(out, "cat > "+sysctlFile) {
		t.Errorf("want the command for %s, got:\n%s", sysctlFile, out)
	}
	if diff := cmp.Diff(before, h.everything(t)); diff != "" {
		t.Errorf("a dry run changed (-want +got):\n%s", diff)
	}
}

// TestNamespaceOnPersistedMachine: both use the default record, and the machine must not boot with the namespace's VIP.
func TestNamespaceOnPersistedMachine(t *testing.T) {
	h := newMachine(t, networkdNode...)
	h.mustSetUp(t, vips(firstVIP))
	before := h.everything(t)
	namespace := newFake()
	h.Kernel = namespace
	h.mustSetUp(t, vips(secondVIP))
	if !hasAddr(namespace.state.Addrs, mustGoal(t, vips(secondVIP)).VIPs[0].Addr) {
		t.Errorf("the namespace has %v, want %s", namespace.state.Addrs, secondVIP)
	}
	if diff := cmp.Diff(before, h.everything(t)); diff != "" {
		t.Errorf("the machine changed (-want +got):\n%s", diff)
	}
}

func TestWatcherForNetworkManager(t *testing.T) {
	for _, c := range []struct {
		name        string
		files       []string
		want, lacks []string
	}{
		{"alone", unitNode, []string{watcherEnabled, scriptFile}, []string{unitEnabled, networkFile}},
		{"beside ifupdown", ifupdownNode, []string{watcherEnabled, "/etc/network/if-up.d/ipvsd-realserver"}, []string{networkFile}},
		{"with SELinux", append([]string{selinuxMode + "=1"}, unitNode...), []string{unitEnabled}, []string{watcherEnabled}},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := newMachine(t, c.files...)
			h.mustSetUp(t, many)
			h.put(t, managerNode...)
			hasNote := func(r Report) bool {
				return slices.ContainsFunc(r.Notes, func(f Finding) bool { return strings.Contains(f.What, "NetworkManager") })
			}
			if got, want := hasNote(h.mustBeComplete(t)), slices.Contains(c.want, watcherEnabled); got != want {
				t.Errorf("status notes the lack of the watcher: %t, want %t", got, want)
			}
			h.mustSetUp(t, Options{})
			if r := h.mustBeComplete(t); hasNote(r) {
				t.Errorf("after setup, want no note on NetworkManager, got %v", r.Notes)
			}
			for _, name := range slices.Concat(c.want, c.lacks) {
				if got, want := exists(h.Root, name), slices.Contains(c.want, name); got != want {
					t.Errorf("%s exists: %t, want %t", name, got, want)
				}
			}
		})
	}
}

func TestSetupWaitsForAnother(t *testing.T) {
	h := newMachine(t, unitNode...)
	h.mustSetUp(t, vips(firstVIP))
	other, err := os.Open(filepath.Dir(h.recordPath()))
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Flock(int(other.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(100*time.Millisecond, func() { other.Close() })
	h.mustSetUp(t, vips(firstVIP))
}
