package notify

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"fmt"
	"mime"
	"mime/quotedprintable"
	"net/mail"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// maxListed is the maximum number of changes that a message lists.
const maxListed = 200

const rolledBack = "an unconfirmed configuration failed and was rolled back"

const timeForm = "2006-01-02 15:04:05 MST"

// digest is the content of one message before it is formatted.
type digest struct {
	settings MailSettings
	to       []string
	changes  []queuedChange
	dropped  int       // number of changes that were dropped because the queue was full
	since    time.Time // time of the oldest change
}

type message struct {
	from    string
	to      []string // addresses without names
	subject string
	data    []byte
}

func (l digest) sort() {
	slices.SortFunc(l.changes, func(a, b queuedChange) int { // the virtual service comes before its real servers
		return cmp.Or(cmp.Compare(a.Role.Group, b.Role.Group), cmp.Compare(a.Name, b.Name), a.Service.Compare(b.Service),
			cmp.Compare(b.what(), a.what()), cmp.Compare(a.State, b.State), a.Real.Compare(b.Real))
	})
}

func (l digest) message(now time.Time) message {
	l.sort()
	host := hostname()
	from, err := mail.ParseAddress(l.settings.From)
	if err != nil {
		from = &mail.Address{Address: "ipvsd@" + host}
	}
	m := message{from: from.Address, subject: "[ipvsd " + l.settings.Director + "] " + l.subject()}
	if first := l.changes[0]; first.Subject != "" && first.again {
		m.subject = first.Reminder
	} else if first.Subject != "" {
		m.subject = first.Subject
	}
	var shown []string
	for _, text := range l.to {
		if a, err := mail.ParseAddress(text); err == nil {
			header := a.String()
			if l.settings.Sendmail && a.Name == "" { // as ldirectord writes it, for local filters
				header = strings.Trim(header, "<>")
			}
			m.to, shown = append(m.to, a.Address), append(shown, header)
		}
	}
	_, domain, _ := strings.Cut(from.Address, "@")
	var b bytes.Buffer
	for _, h := range [][2]string{
		{"From", from.String()},
		{"To", strings.Join(shown, ",\r\n ")},
		{"Subject", mime.QEncoding.Encode("utf-8", m.subject)},
		{"Date", now.Format(time.RFC1123Z)},
		{"Message-ID", "<" + strings.ToLower(rand.Text()) + "@" + domain + ">"},
		{"Auto-Submitted", "auto-generated"},
		{"MIME-Version", "1.0"},
		{"Content-Type", "text/plain; charset=utf-8"},
		{"Content-Transfer-Encoding", "quoted-printable"},
	} {
		b.WriteString(h[0] + ": " + h[1] + "\r\n")
	}
	b.WriteString("\r\n")
	w := quotedprintable.NewWriter(&b)
	_, _ = w.Write([]byte(strings.ReplaceAll(l.text(now), "\n", "\r\n"))) // a bytes.Buffer never fails
	_ = w.Close()
	m.data = b.Bytes()
	return m
}

// hostname returns the name of this host, restricted to characters that every
// mail server accepts.
func hostname() string {
	name, _ := os.Hostname()
	if !regexp.MustCompile(`^[a-zA-Z0-9.-]+$`).MatchString(name) {
		return "localhost"
	}
	return name
}

// subject describes a single change completely. For several changes, it
// contains their number.
func (l digest) subject() string {
	first := l.changes[0]
	switch {
	case first.Rollback:
		return rolledBack
	case first.isRole():
		var roles []string
		for _, w := range l.changes {
			roles = append(roles, status.RoleText(w.Role.To)+" for "+w.what())
		}
		return shorten("now " + strings.Join(roles, ", "))
	case len(l.changes) == 1 && first.Real.IsValid():
		return shorten(fmt.Sprintf("%s: real server %s is %s", first.virtualLabel(), first.realLabel(), first.state()))
	case len(l.changes) == 1:
		return shorten(fmt.Sprintf("%s is %s", first.virtualLabel(), first.state()))
	}
	still := ""
	if !slices.ContainsFunc(l.changes, func(w queuedChange) bool { return !w.again }) {
		still = "still "
	}
	var parts []string
	for _, what := range []string{"virtual service", "real server"} {
		for _, state := range []State{Down, Removed, Up} {
			n := 0
			for _, w := range l.changes {
				if w.what() == what && w.State == state {
					n++
				}
			}
			switch n {
			case 0:
			case 1:
				parts = append(parts, fmt.Sprintf("1 %s %s%s", what, still, state))
			default:
				parts = append(parts, fmt.Sprintf("%d %ss %s%s", n, what, still, state))
			}
		}
	}
	text := strings.Join(parts, ", ")
	if !slices.ContainsFunc(l.changes, func(w queuedChange) bool { return w.Service != first.Service }) {
		text = first.virtualLabel() + ": " + text
	}
	return shorten(text)
}

func shorten(s string) string {
	const most = 150
	if r := []rune(s); len(r) > most {
		return string(r[:most]) + "…"
	}
	return s
}

// String returns the state as a word.
func (s State) String() string {
	return map[State]string{Down: "down", Removed: "removed", Up: "up"}[s]
}

func (w queuedChange) what() string {
	if w.isRole() {
		return "group " + w.Role.Group
	}
	if w.Real.IsValid() {
		return "real server"
	}
	return "virtual service"
}

func (w queuedChange) state() string {
	if w.isRole() {
		return w.Role.To
	}
	if w.again {
		return "still " + w.State.String()
	}
	return w.State.String()
}

// text returns the message body: for each virtual service, what changed, since
// when and why, and which servers have the traffic now.
func (l digest) text(now time.Time) string {
	var b strings.Builder
	listed := min(len(l.changes), maxListed)
	for i, w := range l.changes[:listed] {
		if w.Rollback {
			b.WriteString("On the director " + l.settings.Director + ", " + rolledBack + ".\n\n  why: " + w.Reason + "\n")
			continue
		}
		if i == 0 && w.isRole() {
			b.WriteString("The role of the director " + l.settings.Director + " has changed.\n\n")
		} else if i == 0 || l.changes[i-1].Service != w.Service {
			if i > 0 {
				b.WriteString("\n")
			}
			l.service(&b, i)
		}
		w.line(&b)
	}
	if more := len(l.changes) - listed + l.dropped; more > 0 {
		fmt.Fprintf(&b, "\nand %s; \"ipvsd status\" shows the current state\n", table.Count(more, "further change"))
	}
	fmt.Fprintf(&b, "\nSent by ipvsd %s on the director %s at %s.\n", l.settings.Version, l.settings.Director, now.Format(timeForm))
	return b.String()
}

// service writes the heading of a virtual service, with the servers that have
// the traffic according to its newest change.
func (l digest) service(b *strings.Builder, first int) {
	newest := l.changes[first]
	for _, w := range l.changes[first:] {
		if w.Service == newest.Service && w.number > newest.number {
			newest = w
		}
	}
	b.WriteString(newest.virtualLabel())
	if where := cmp.Or(config.PortList(newest.Ports), newest.Service.String()); where != newest.virtualLabel() {
		b.WriteString(", " + where)
	}
	b.WriteString("\n")
	if newest.Comment != "" {
		b.WriteString("(" + newest.Comment + ")\n")
	}
	if newest.Serving != "" && !newest.again {
		b.WriteString("now: " + newest.Serving + "\n")
	}
	b.WriteString("\n")
}

func (w queuedChange) line(b *strings.Builder) {
	b.WriteString("  " + w.what())
	if w.Real.IsValid() {
		b.WriteString(" " + w.realLabel())
	}
	b.WriteString(": " + w.state())
	if !w.Since.IsZero() {
		fmt.Fprintf(b, " since %s", w.Since.Format(timeForm))
	}
	if w.count > 1 {
		fmt.Fprintf(b, ", after %d changes", w.count)
	}
	b.WriteString("\n")
	if w.Reason != "" {
		fmt.Fprintf(b, "    why: %s\n", w.Reason)
	}
	if w.isRole() {
		fmt.Fprintf(b, "    before: %s\n    active director at that time: %s\n", w.Role.From, cmp.Or(w.Role.Holder, "none"))
	}
}
