package main

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/test/seed"
)

// samples has a file of each format, with a place for further text in a comment and in a line that is wrong.
var samples = map[string]string{
	"ldirectord": "# web%s\nquiescent=yes\nvirtual=192.0.2.1:80\n    real=10.0.0.1:80 gate 2\n    receive=\"Grüße\"\n    scheduler=rr%[1]s\n",
	"keepalived": "# web%s\nvirtual_server 192.0.2.1 80 {\n  protocol TCP\n" +
		"  real_server 10.0.0.1 80 {\n    weight 2\n  }\n  lb_algo rr%[1]s\n}\n",
	"heartbeat": "# web%s\nlb1 IPaddr2::192.0.2.1/24/eth0 script%[1]s\n",
	"ipvsadm":   "# web%s\n-A -t 192.0.2.1:80 -s rr\n-a -t 192.0.2.1:80 -r 10.0.0.1:80 -g -w 2%[1]s\n",
}

// TestImportEncodings: however a file was saved, the import is that of the clean file.
func TestImportEncodings(t *testing.T) {
	for format, sample := range samples {
		clean := fmt.Sprintf(sample, "")
		want := fmt.Sprint(importing(t, map[string]string{"x": clean}, "--from", format, "x"))
		for seed := range seed.Series(20) {
			r := rand.New(rand.NewPCG(seed, 0))
			text := strings.Map(func(c rune) rune {
				if c == ' ' {
					return []rune("  \u00a0\u202f\u3000")[r.IntN(5)]
				}
				return c
			}, clean)
			text = []string{"", "\ufeff"}[r.IntN(2)] + text + strings.Repeat("\n", r.IntN(3))
			text = strings.ReplaceAll(text, "\n", []string{"\n", "\r\n", "\r"}[r.IntN(3)])
			if r.IntN(3) == 0 {
				order := []binary.ByteOrder{binary.LittleEndian, binary.BigEndian}[r.IntN(2)]
				data, _ := binary.Append(nil, order, utf16.Encode([]rune("\ufeff"+text)))
				text = string(data)
			}
			if got := fmt.Sprint(importing(t, map[string]string{"x": text}, "x")); got != want {
				t.Fatalf("%q:\n%s\nwant\n%s", text, got, want)
			}
		}
	}
}

// TestImportQuotesLittle: no control character of a file reaches the terminal, and no long line a message.
func TestImportQuotesLittle(t *testing.T) {
	for format, sample := range samples {
		for _, more := range []string{"\u009b2J\u202ea\x1b[0m", strings.Repeat("x", 50_000), strings.Repeat("x y", 20_000)} {
			stdout, stderr, _ := importing(t, map[string]string{"x": fmt.Sprintf(sample, more)}, "--from", format, "x")
			if strings.ContainsFunc(stdout+stderr, func(c rune) bool { return c != '\n' && escape.IsControl(c) }) || len(stderr) > 5000 {
				t.Errorf("%s: %.300q\n%d bytes: %.600q", format, stdout, len(stderr), stderr)
			}
		}
	}
}
