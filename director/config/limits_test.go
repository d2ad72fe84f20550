package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

func TestTooManyRealServers(t *testing.T) {
	var reals []string
	for i := range 201 {
		reals = append(reals, fmt.Sprintf(`{ address = "10.0.0.%d" }`, i+1))
	}
	_, _, err := Parse("f", []byte("\n[[virtual]]\naddress = \"192.0.2.1:1000-1999\"\nreal = ["+strings.Join(reals, ", ")+"]\n"))
	if err == nil || !strings.HasPrefix(err.Error(),
		"f:2: with this virtual service, the configuration has more than 200,000 real servers") {
		t.Errorf("got %v", err)
	}
}

func TestMessagesAreShortAndPlain(t *testing.T) {
	huge := strings.Repeat("x", 1<<20)
	for name, text := range map[string]string{
		"address":  fmt.Sprintf(asAddress, `address = "`+huge+`"`),
		"key":      huge + " = 1\n",
		"syntax":   "name = " + huge + "\n",
		"many":     strings.Repeat("[[virtual]]\nadress = 1\n", 2000),
		"controls": "include = [\"\\u001b[2J\\u009b\\u202e[\"]\n[check]\n\"\\u001b\" = \u202e\u009b\n",
	} {
		_, _, err := ParseText("f", []byte(text))
		if err == nil || len(err.Error()) > 10_000 || strings.ContainsFunc(strings.ReplaceAll(err.Error(), "\n", ""), escape.IsControl) {
			t.Errorf("%s: got %.300q", name, fmt.Sprint(err))
		}
	}
}

func TestFilesBesideTheConfiguration(t *testing.T) {
	dir := t.TempDir()
	const cluster = "[cluster]\nname = \"lb1\"\nlisten = \"127.0.0.1\"\njoin = [\"127.0.0.2\"]\nkey_file = \"DIR/%s\"\n"
	web := fmt.Sprintf(inVirtual, "")
	for name, text := range map[string]string{
		"d/web": web, "d/web.dpkg-old": web, "d/web~": web, "password": "secret\n", "key": "\ufeff" + someKey + "\r\n\r\n",
	} {
		_ = os.Mkdir(filepath.Join(dir, "d"), 0o755)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct{ text, warning, err string }{
		{text: `include = "d/*"`, warning: "DIR/d/web.dpkg-old is left out: it looks like a backup"},
		{text: `include = ["confd/*.toml"]`, warning: "the directory DIR/confd does not exist"},
		{text: fmt.Sprintf(cluster, "password") + web, err: "key_file: DIR/password:1: not base64"},
		{text: fmt.Sprintf(cluster, "key") + web},
	} {
		_, warnings, err := LoadText(filepath.Join(dir, "main"), []byte(strings.ReplaceAll(c.text, "DIR", dir)), nil)
		said := strings.ReplaceAll(fmt.Sprint(warnings, err), dir, "DIR")
		if (err == nil) != (c.err == "") || !strings.Contains(said, c.warning+c.err) {
			t.Errorf("%s: got %s, want %s", c.text, said, c.warning+c.err)
		}
	}
}
