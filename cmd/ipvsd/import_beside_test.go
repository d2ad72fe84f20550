package main

import (
	"strings"
	"testing"
)

func TestImportOfTheFileBeside(t *testing.T) {
	const listen = "[http]\nlisten = \":9117\"\n"
	for name, tt := range map[string]struct {
		a, b, want string
		code       int
	}{
		"port":         {a: listen, want: `listen = ":9117"`},
		"from Windows": {b: "\ufeff[http]\r\nlisten = \":9117\"\r\n", want: `listen = ":9117"`},
		"watch":        {a: "director.watch_between_checks = false", want: "watch_between_checks = false"},
		"two ports":    {a: listen, b: `http.listen = ":9118"`, code: 3, want: "b.cf.toml: http.listen: another file"},
		"unknown key":  {a: "port = 1", code: 3, want: "a.cf.toml: not imported"},
		"no address":   {a: `http.listen = "a b"`, code: 3, want: "a.cf.toml: not imported"},
	} {
		t.Run(name, func(t *testing.T) {
			files := map[string]string{
				"a.cf": importable, "a.cf.toml": tt.a,
				"b.cf": strings.ReplaceAll(importable, "192.0.2.1", "192.0.2.2"), "b.cf.toml": tt.b,
			}
			stdout, stderr, code := importing(t, files, "a.cf", "b.cf")
			if code != tt.code {
				t.Errorf("exit status %d, want %d: %s", code, tt.code, stderr)
			}
			if got := stdout + stderr; !strings.Contains(got, tt.want) {
				t.Errorf("got\n%s\nwant %q", got, tt.want)
			}
		})
	}
}
