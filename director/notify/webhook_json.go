package notify

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// maxChatLines keeps the text readable, and below the 16383 characters of one post in Mattermost.
const maxChatLines = 15

// webhookBody is described in docs/notices.md. Slack and Mattermost ignore the fields that they don't know.
type webhookBody struct {
	Text     string         `json:"text"`
	Director string         `json:"director"`
	Events   []webhookEvent `json:"events"`
	More     int            `json:"more,omitempty"`

	// These keep Slack from turning names into links, and from fetching them.
	Parse       string `json:"parse"`
	UnfurlLinks bool   `json:"unfurl_links"`
	UnfurlMedia bool   `json:"unfurl_media"`
}

type webhookEvent struct {
	Event   string    `json:"event"`
	Time    time.Time `json:"time"`
	Reason  string    `json:"reason"`
	Changes int       `json:"changes"`

	Virtual  string `json:"virtual,omitempty"`
	Service  string `json:"service,omitempty"`
	Comment  string `json:"comment,omitempty"`
	Real     string `json:"real,omitempty"`
	RealName string `json:"real_name,omitempty"`
	Serving  string `json:"serving,omitempty"`

	Ports []string `json:"ports,omitempty"`

	Group    string `json:"group,omitempty"`
	Previous string `json:"previous,omitempty"`
	Holder   string `json:"holder,omitempty"`
}

// json returns the body of the request for sorted changes.
func (l digest) json(director string) []byte {
	body, all := webhookBody{Director: director, Parse: "none"}, len(l.changes)+l.dropped
	var lines []string
	for i, w := range l.changes[:min(len(l.changes), maxListed)] {
		body.Events = append(body.Events, w.event())
		if i < maxChatLines {
			lines = append(lines, w.chatLine(director))
		}
	}
	if more := all - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and %s; in all: %s", table.Count(more, "further change"), verbatim(l.subject())))
	}
	body.Text, body.More = strings.Join(lines, "\n"), all-len(body.Events)
	data, _ := json.Marshal(body) // plain values
	return data
}

func (w queuedChange) event() webhookEvent {
	e := webhookEvent{Time: w.Since, Reason: w.Reason, Changes: w.count}
	if w.Rollback {
		e.Event = "rollback"
		return e
	}
	if w.isRole() {
		e.Event, e.Group, e.Previous, e.Holder = w.Role.To, w.Role.Group, w.Role.From, w.Role.Holder
		return e
	}
	e.Event, e.Virtual, e.Service, e.Comment, e.Serving = "virtual_"+w.state(), w.Name, w.Service.String(), w.Comment, w.Serving
	e.Ports = w.Ports
	if w.Real.IsValid() {
		e.Event, e.Real = "real_"+w.state(), w.Real.String()
		e.RealName = w.RealName
	}
	return e
}

func (w queuedChange) chatLine(director string) string {
	line := "ipvsd on " + verbatim(director)
	switch {
	case w.Rollback:
		line += ": " + rolledBack
	case w.isRole():
		line += fmt.Sprintf(" is now %s for group %s", status.RoleText(w.Role.To), verbatim(w.Role.Group))
	case w.Real.IsValid():
		line += fmt.Sprintf(": real server %s of %s is %s",
			verbatim(w.realLabel()), verbatim(w.virtualLabel()), w.state())
	default:
		line += fmt.Sprintf(": virtual service %s is %s", verbatim(w.virtualLabel()), w.state())
	}
	if w.count > 1 {
		line += fmt.Sprintf(" after %d changes", w.count)
	}
	if w.Reason != "" {
		line += ": " + verbatim(w.Reason)
	}
	return line
}

// inert replaces what has a meaning even in a code span. Both chats read <!channel> and <URL|text> before any markup, and
// Mattermost would show &lt; as it is. U+200B has no width.
var inert = strings.NewReplacer("`", "'", "<", "‹", ">", "›", "&", "&\u200b", "@", "@\u200b", "://", ":\u200b//")

// verbatim returns foreign text as a code span, in which Slack and Mattermost find no mention, link, emoji or markup.
func verbatim(text string) string {
	words := strings.FieldsFunc(text, func(c rune) bool { return c == ' ' || !unicode.IsPrint(c) })
	if len(words) == 0 {
		return `""`
	}
	return "`" + inert.Replace(shorten(strings.Join(words, " "))) + "`"
}
