package escape

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestText(t *testing.T) {
	for _, c := range []struct{ name, in, want, wantErr string }{
		{name: "clean", in: "a\nü\n", want: "a\nü\n"},
		{name: "empty"},
		{name: "mark", in: "\ufeffa\n", want: "a\n"},
		{name: "joined files", in: "\ufeffa\r\n\ufeffb\r\n", want: "a\nb\n"},
		{name: "line ends", in: "a\r\nb\rc\r\r\nd", want: "a\nb\nc\nd"},
		{name: "Latin-1 stays", in: "Gr\xfc\xdfe", want: "Gr\xfc\xdfe"},
		{name: "UTF-16", in: "\xff\xfea\x00\xfc\x00\r\x00\n\x00", want: "aü\n"},
		{name: "UTF-16, big end first", in: "\xfe\xff\x00a\xd8\x3d\xde\x00", want: "a😀"},
		{name: "UTF-16 without a mark", in: "a\x00b\x00", wantErr: "UTF-16 without a byte order mark"},
		{name: "UTF-16 with a byte added", in: "\xff\xfea\x00\n", wantErr: "UTF-16"},
		{name: "UTF-32", in: "\xff\xfe\x00\x00a\x00\x00\x00", wantErr: "UTF-32"},
		{name: "zeros", in: "\x00\x00\x00\x00", wantErr: "NUL"},
		{name: "a later NUL stays", in: "# a\x00\n", want: "# a\x00\n"},
	} {
		got, err := Text([]byte(c.in))
		if string(got) != c.want || (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%s: got %q, %v; want %q, %q", c.name, got, err, c.want, c.wantErr)
		}
	}
}

func TestExcerpt(t *testing.T) {
	for in, want := range map[string]string{
		"web 1":                   "web 1",
		"日本\u3000語 می\u200cخواهم": "日本\u3000語 می\u200cخواهم",
		"\x1b[2J\u009b\u202e\n":   `\x1b[2J\u009b\u202e\n`,
		"Gr\xfc":                  `Gr\xfc`,
		strings.Repeat("語", 201):  strings.Repeat("語", 56) + " … " + strings.Repeat("語", 56),
	} {
		if got := Excerpt(in); got != want {
			t.Errorf("%q: got %q, want %q", in, got, want)
		}
	}
}

func TestPrintable(t *testing.T) {
	if got, want := Printable("a\tb\r\n\x1b\u202e👩\u200d💻\u3000\xfc", '?'), "a b  ??👩\u200d💻\u3000\ufffd"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzText(f *testing.F) {
	f.Add([]byte("\xff\xfea\x00\r\x00"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if text, _ := Text(data); strings.Contains(string(text), "\r") {
			t.Errorf("a CR is left in %q", text)
		}
		if e := Excerpt(string(data)); !utf8.ValidString(e) || strings.ContainsFunc(e, IsControl) {
			t.Errorf("the excerpt %q is not plain text", e)
		}
	})
}
