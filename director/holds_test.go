package director_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/table"
)

// as runs a command such as "anna drain web1 --keep". It also knows --all, --deadline and --virtual (which means web).
func (b *bench) as(command string) override.Response {
	words := strings.Fields(command)
	request := override.Request{By: words[0], Real: words[2], Reason: "of " + words[0], All: slices.Contains(words, "--all")}
	if slices.Contains(words, "--deadline") {
		request.Deadline = time.Minute
	}
	if slices.Contains(words, "--virtual") {
		request.Virtual = "web"
	}
	batch := override.Batch{Requests: []override.Request{request}}
	if slices.Contains(words, "--keep") {
		batch.Keep = new(uint16(1))
	}
	a := b.d.OverrideAll(b.t.Context(), override.Action(words[1]), batch)
	time.Sleep(5 * time.Second)
	return a
}

// holders describes the state and the holds of the first real server in each virtual service.
func (b *bench) holders() string {
	var all []string
	for _, v := range b.d.Status(b.t.Context()).Virtuals {
		text := v.Reals[0].State
		for _, h := range v.Reals[0].Holds {
			text += " " + h.By + map[bool]string{true: "+keep"}[h.Keep]
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

func TestHolds(t *testing.T) {
	for _, tt := range []struct{ commands, want, says string }{
		{"anna drain web1; anna disable web1; anna enable web1", "up, up", ""},
		{"anna drain web1:80 --keep; anna drain web1:443; anna enable web1", "up, up", ""},
		{"anna disable web1; anna drain web1", "disabled anna, disabled anna", ""},
		{"anna disable web1; ben enable web1", "up, up", ""},
		{"anna disable web1; anna enable web1:80", "up, disabled anna", ""},
		{"anna drain web1; ben drain web1", "drained anna ben, drained anna ben", ""},
		{"anna drain web1; ben disable web1:80", "disabled ben anna, drained anna", ""},
		{"anna drain web1; ben drain web1; ben enable web1", "drained anna, drained anna", "still held: drain by anna"},
		{"anna drain web1; ben drain web1; anna enable web1; ben enable web1", "up, up", ""},
		{"anna drain web1; ben drain web1; ben enable web1; ben enable web1", "drained anna, drained anna", "held by others: drain by anna"},
		{"anna drain web1; ben drain web1; carl enable web1", "drained anna ben, drained anna ben", "held by others"},
		{"anna drain web1; ben drain web1; carl enable web1 --all", "up, up", ""},
		{"anna disable web1:443; ben drain web1; ben enable web1", "up, disabled anna", "of anna"},
		{"anna disable web1:443; ben drain web1:80; ben enable web1", "up, disabled anna", "of anna"},
		{"root disable web1; root drain web1 --keep", "disabled root root+keep, disabled root root+keep", ""},
		{"root disable web1; root drain web1 --keep; root enable web1", "disabled root, disabled root", "still held"},
		{"root drain web1 --keep; root drain web1 --keep; root enable web1", "up, up", ""},
		{"root disable web1 --keep; root disable web1; root enable web1", "up, up", ""},
	} {
		t.Run(tt.commands, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := allUp(t, parseIn(t, t.TempDir(), edited(deployFile, ":80", ":80,443")))
				var last override.Response
				for command := range strings.SplitSeq(tt.commands, "; ") {
					last = b.as(command)
				}
				if got := b.holders(); got != tt.want {
					t.Errorf("got %q, want %q", got, tt.want)
				}
				if got := last.Error + strings.Join(last.Notes, ""); !strings.Contains(got, tt.says) {
					t.Errorf("the last command says %q, want %q", got, tt.says)
				}
			})
		})
	}
}

// A real server that was out doesn't return to the table, not even with weight 0, while it has a hold.
func TestRemainingHoldKeepsServerOut(t *testing.T) {
	for _, commands := range []string{
		"anna disable web1; ben drain web1; anna enable web1",
		"ben drain web1; anna disable web1; anna enable web1",
		"ben drain web1; anna drain web1 --deadline; anna enable web1",
	} {
		synctest.Test(t, func(t *testing.T) {
			b := allUp(t, parseIn(t, t.TempDir(), deployFile))
			v := b.d.Config().Virtuals[0]
			b.kernel.Count(table.Pair{Service: v.Service.ServiceKey, Real: v.Reals[0].Addr}, table.Counters{Active: 1})
			var last override.Response
			for command := range strings.SplitSeq(commands, "; ") {
				last = b.as(command)
				time.Sleep(time.Minute)
			}
			if len(last.Steps) > 0 {
				t.Errorf("%s: got the steps %q, want none", commands, last.Steps)
			}
			if got, want := b.holders(), "drained ben"; got != want {
				t.Errorf("%s: got %q, want %q", commands, got, want)
			}
		})
	}
}

func TestHoldsAndReloads(t *testing.T) {
	const commands = "anna disable web1; ben drain web1 --keep --virtual; carl drain web1; carl enable web1"
	for name, tt := range map[string]struct {
		files []string
		want  string
	}{
		"new address": {[]string{edited(deployFile, "0.0.1", "0.0.9")}, "disabled anna ben+keep"},
		"new VIP":     {[]string{edited(deployFile, "2.10", "2.11")}, "disabled anna ben+keep"},
		"and back":    {[]string{edited(deployFile, "0.0.1", "0.0.9"), deployFile}, "disabled anna ben+keep"},
		"removed":     {[]string{edited(deployFile, `{ name = "web1", address = "10.0.0.1" }, `, ""), deployFile}, "up"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dir := t.TempDir()
				b := allUp(t, parseIn(t, dir, deployFile))
				for command := range strings.SplitSeq(commands, "; ") {
					b.as(command)
				}
				for _, file := range tt.files {
					b.d.Reload(t.Context(), parseIn(t, dir, file), "test")
					time.Sleep(time.Minute)
				}
				if got := b.holders(); got != tt.want {
					t.Errorf("got %q, want %q", got, tt.want)
				}
				b.as("dora disable web1")
				b.as("dora enable web1")
				_ = b.stop()
				b = allUp(t, parseIn(t, dir, tt.files[len(tt.files)-1]))
				if got := b.holders(); got != tt.want {
					t.Errorf("after one more hold and a restart: got %q, want %q", got, tt.want)
				}
			})
		})
	}
}

func TestAddressCoversOtherFamily(t *testing.T) {
	const v6 = "web1 ([2001:db8::1]:80)"
	for commands, want := range map[string]string{
		"anna drain 10.0.0.1":                   web1Both + ", " + v6,
		"anna drain 2001:db8::1":                web1Both + ", " + v6,
		"anna drain 10.0.0.1 --virtual":         web1Both,
		"anna drain [2001:db8::1]:80":           v6,
		"anna disable 2001:db8::1":              v6,
		"anna drain web1; anna enable 10.0.0.1": "",
	} {
		synctest.Test(t, func(t *testing.T) {
			b := allUp(t, parseIn(t, t.TempDir(), shortFile))
			for command := range strings.SplitSeq(commands, "; ") {
				b.as(command)
			}
			b.wantOut(commands, want)
		})
	}
}

func TestLongReasonWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := allUp(t, parseIn(t, t.TempDir(), deployFile))
		for length, want := range map[int]bool{override.MaxReason: false, override.MaxReason + 1: true} {
			a := b.d.Override(t.Context(), override.Request{Wish: override.Disable, Real: "web1", Reason: strings.Repeat("x", length)})
			if got := strings.Contains(fmt.Sprint(a.Warnings), "too long"); got != want {
				t.Errorf("%d bytes: got %q, want a warning: %t", length, a.Warnings, want)
			}
		}
	})
}
