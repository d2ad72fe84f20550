package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const webhookFarm = "\n[[virtual]]\naddress = \"192.0.2.10:80\"\n[[virtual.real]]\naddress = \"192.0.2.11\"\n"

func TestWebhookMistakesHideTheURL(t *testing.T) {
	for _, text := range []string{
		"[webhook]\nurl = URL", "[webhook]\nurl = “URL”", "[webhook]\nurl: URL", "[webhook]\nurl = \"URL", "[webhook]\nURL",
		"[webhook]\nurl = [\"URL\", \"URL\"]", "[webhook]\nurl = \"xURL\"", "[webhook]\nurl = \"URL a\"", "[webhook]\nurl = \"URL%zz\"",
		"[webhook]\nurl_file = \"URL\"", "[webhook]\ntimeout = \"URL\"", "[webhook]\nuri = URL", "[webhook]\nurl = \"URL\"\nurl = \"URL\"",
		"webhook = \"URL\"", "[[webhook]]\nurl = \"URL\"", "[webhok]\nurl = URL", "url = URL",
		"[webhook]\nurl = \"URL\"\nurl_file = \"/etc/ipvsd/webhook.url\"",
	} {
		_, warnings, err := Parse("f", []byte(strings.ReplaceAll(text, "URL", "https://chat.example.net/hooks/SECRETTOKEN")+webhookFarm))
		if got := fmt.Sprint(warnings, err); err == nil || strings.Contains(got, "SECRET") || strings.Contains(got, "example.net") {
			t.Errorf("%s\ngot %s", text, got)
		}
	}
}

func TestWebhookDiff(t *testing.T) {
	with := func(url string) *Config {
		cfg, _, err := Parse("f", []byte("[webhook]\nurl = \""+url+"\""+webhookFarm))
		if err != nil {
			t.Fatal(err)
		}
		return cfg
	}
	after := with(" https://example.org/b ")
	if got, err := after.Webhook.Address(); got != "https://example.org/b" || err != nil {
		t.Errorf("address %q, %v", got, err)
	}
	for _, before := range []string{"", "https://example.org/a"} {
		if got := Diff(with(before), after); !slices.Equal(got, []string{"[webhook] url changed"}) {
			t.Errorf("from %q: %q", before, got)
		}
	}
}
