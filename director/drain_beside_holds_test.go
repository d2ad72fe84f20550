package director_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/override"
)

func TestDrainBesideHolds(t *testing.T) {
	third := func(key string) string { return edited(deployFile, `0.3" }`, `0.3", `+key+" }") }
	const (
		ownWeb2   = "ben disable web2; "
		annasWeb3 = ownWeb2 + "anna drain web3"
		byAnna    = "web3 (10.0.0.3:80) is held by anna"
	)
	for _, tt := range []struct{ name, file, before, down, bensDrain, because string }{
		{"another user holds one", deployFile, annasWeb3, "", "web1", byAnna},
		{"a disable", deployFile, ownWeb2 + "anna disable web3", "", "web1", byAnna},
		{"two at once", deployFile, "anna drain web3", "", "web1 web2", byAnna},
		{"a held backup", third("tier = 2"), annasWeb3, "", "web1", byAnna},
		{"only the fallback is left", deployFile + `fallback = { address = "127.0.0.1" }`, annasWeb3, "", "web1", byAnna},
		{"one user, twice", deployFile, "anna drain web3 --keep; " + annasWeb3, "", "web1", byAnna},
		{"two users", deployFile, annasWeb3 + "; carl drain web3", "", "web1", byAnna + " and carl"},
		{
			"two servers", deployFile, "carl drain web2; anna drain web3", "", "web1",
			"web2 (10.0.0.2:80) is held by carl, " + byAnna,
		},
		{
			"a hold and a failure", deployFile, "anna drain web3", "web2", "web1",
			"the check of web2 (10.0.0.2:80) fails, and " + byAnna,
		},

		{"one is left", deployFile, "anna drain web3", "", "web1", ""},
		{"a backup is left", third("tier = 2"), "anna drain web2", "", "web1", ""},
		{"own holds", deployFile, ownWeb2 + "ben drain web3", "", "web1", ""},
		{"an own hold with --keep", deployFile, ownWeb2 + "ben drain web3 --keep", "", "web1", ""},
		{"both hold it", deployFile, annasWeb3 + "; ben drain web3", "", "web1", ""},
		{"the command names it", deployFile, annasWeb3, "", "web1 web3", ""},
		{"all are out already", deployFile, annasWeb3 + "; anna disable web1", "", "web1", ""},
		{"it has weight 0", third("weight = 0"), annasWeb3, "", "web1", ""},
		{"it is switched off", third("check = { type = 'off' }"), annasWeb3, "", "web1", ""},
		{"one writer", deployFile + "exclusive = true", ownWeb2 + "anna disable web3", "", "web1", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := allUp(t, parseIn(t, t.TempDir(), tt.file))
				for command := range strings.SplitSeq(tt.before, "; ") {
					if a := b.as(command); a.Error != "" {
						t.Fatalf("%s: %s", command, a.Error)
					}
				}
				if tt.down != "" {
					b.says(tt.down, checker.Down)
				}
				drain := batch(0, tt.bensDrain)
				for i := range drain.Requests {
					drain.Requests[i].By = "ben"
				}
				var want string
				if tt.because != "" {
					want = "web would have no real server that can serve, because " + tt.because +
						"; nothing was changed. To drain anyway, add --keep 0"
				}
				if got := b.d.OverrideAll(t.Context(), override.Drain, drain).Error; got != want {
					t.Errorf("got the error %q, want %q", got, want)
				}
				if got, want := strings.Contains(b.held(), ".1:80"), want == ""; got != want {
					t.Errorf("web1 is out: got %t, want %t", got, want)
				}
				drain.Keep = new(uint16(0))
				if got := b.d.OverrideAll(t.Context(), override.Drain, drain).Error; got != "" {
					t.Errorf("with --keep 0: got the error %q, want none", got)
				}
			})
		})
	}
}

func TestDrainBesideHoldOfAnotherDirector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := deployCluster(t)
		all["lb1"].d.OverrideAll(t.Context(), override.Drain, batch(0, "web2 web3"))
		const want = "web2 (10.0.0.2:80) is held by a user without a name"
		if got := all["lb2"].as("ben drain web1").Error; !strings.Contains(got, want) {
			t.Errorf("got the error %q, want %q in it", got, want)
		}
	})
}

// A file in maintenance_dir has no user.
func TestDrainBesideMaintenanceFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := runSite(t, deployFile)
		for _, name := range []string{"web2", "web3"} {
			if err := os.WriteFile(filepath.Join(s.dir, "maintenance", name), nil, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		s.as("ben drain web1")
		if got, want := s.held(), ".1:80 .2:80 .3:80"; got != want {
			t.Errorf("got %q out, want %q", got, want)
		}
	})
}

func TestDrainWarnsUsersOfFTP(t *testing.T) {
	for keys, want := range map[string]bool{
		`address = "192.0.2.10:80"`:                         false,
		`address = "192.0.2.10:21"`:                         true,
		`address = "192.0.2.10:21,50000-59999", fwmark = 1`: true,
		`family = "ipv4", fwmark = 1, check.type = "ftp"`:   true,
	} {
		synctest.Test(t, func(t *testing.T) {
			file := "[[virtual]]\n" + strings.ReplaceAll(keys, ", ", "\n") + `
persistence = "5m"
real = ["10.0.0.1", "10.0.0.2"]`
			b := allUp(t, parseIn(t, t.TempDir(), file))
			notes := strings.Join(b.as("ben drain 10.0.0.1").Notes, "\n")
			if strings.Contains(notes, "serves FTP") != want {
				t.Errorf("%s: got %q, want a note about FTP: %t", keys, notes, want)
			}
		})
	}
}
