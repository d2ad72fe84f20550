package config

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"
	"unicode"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// Webhook is the section [webhook]. Whoever knows the URL of a chat's webhook can write to that chat, so no message
// may contain any part of it.
type Webhook struct {
	URL     secretURL     `toml:"url"`
	URLFile string        `toml:"url_file"`
	Timeout time.Duration `toml:"timeout"` // of one attempt
}

// Enabled reports whether the file has a webhook.
func (w Webhook) Enabled() bool { return w.URL != "" || w.URLFile != "" }

// Address returns the URL. It reads url_file each time, so that a new URL needs no reload.
func (w Webhook) Address() (string, error) {
	if w.URLFile == "" {
		return string(w.URL), nil
	}
	f, err := safefile.ReadFile(w.URLFile, safefile.ReadOptions{Limit: 16 << 10})
	if err != nil {
		return "", err
	}
	text, err := escape.Text(f.Data)
	address := trim(string(text))
	if err == nil {
		err = checkURL(address)
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", w.URLFile, err)
	}
	return address, nil
}

// secretURL is a URL that is never printed.
type secretURL string

func (secretURL) String() string   { return "…" }
func (secretURL) GoString() string { return "…" }

func (u *secretURL) read(_ string, v any) string {
	text, ok := v.(string)
	if text = trim(text); ok && text == "" {
		return ""
	}
	if err := checkURL(text); err != nil {
		return err.Error()
	}
	*u = secretURL(strings.Clone(text))
	return ""
}

func checkURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || strings.ContainsFunc(text, unicode.IsSpace) {
		return errors.New("this is not one URL; it must begin with https:// or http:// and a host, and have no spaces")
	}
	return nil
}

func checkWebhook(r *diagnostics, t *position, w Webhook) {
	r.positive(t, "timeout", w.Timeout)
	switch {
	case w.URLFile == "":
	case !strings.HasPrefix(w.URLFile, "/"):
		r.keyErrorf(t, "url_file", "this doesn't begin with /; write the whole path of a file that contains the URL, or use the key url")
	case w.URL != "":
		r.keyErrorf(t, "url_file", "can't be combined with url; remove one of them")
	case r.here != nil && !r.here.closed(w.URLFile, unix.R_OK):
		if _, err := w.Address(); err != nil {
			r.keyErrorf(t, "url_file", "%v", err)
			r.unusable++
		}
	}
}

// urlInFile is what follows :// in a line.
type urlInFile struct {
	line int
	rest string
}

// webhookURLs finds what may be the URL of a webhook, also in a text that is not TOML or has it in a wrong place.
// first is the number of the first line.
func webhookURLs(text string, first int) (list []urlInFile) {
	header := ""
	for line := range strings.Lines(text) {
		if strings.HasPrefix(strings.TrimSpace(line), "[") {
			header = line
		}
		before, rest, ok := strings.Cut(line, "://")
		if ok && (strings.Contains(strings.ToLower(header+before), "webhook") ||
			strings.EqualFold(strings.Trim(before, ` ="'hpst`), "url")) {
			list = append(list, urlInFile{first, trim(uncomment(rest))})
		}
		first++
	}
	return list
}

// withoutURLs returns the text of a problem, or another one if it repeats a piece of the URL in its line.
func withoutURLs(p Problem, urls []urlInFile) string {
	const piece = 8 // bytes; messages shorten and escape the values that they repeat
	for _, u := range urls {
		for i := 0; u.line == p.Line && i+piece <= len(u.rest); i++ {
			if strings.Contains(p.Text, u.rest[i:i+piece]) {
				return `this line has an error, which is not shown because the URL may be a secret; ` +
					`a webhook is written as url = "https://…" below [webhook]`
			}
		}
	}
	return p.Text
}
