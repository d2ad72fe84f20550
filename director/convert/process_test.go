package convert

import (
	"strings"
	"testing"
)

func TestProcessQuery(t *testing.T) {
	for command, want := range map[string]string{ // the arguments are separated by commas
		"/usr/bin/env,killall,-0,haproxy":                "haproxy",
		"/usr/bin/killall,-0,php-fpm8.2":                 "php-fpm8.2",
		"/bin/sh,-c,killall -0 haproxy >/dev/null 2>&1":  "haproxy",
		"/bin/bash,-c,/usr/bin/pgrep -x nginx || exit 1": "nginx",
		"/usr/bin/env,pgrep,-x,systemd-resolve":          "systemd-resolve",
		"/usr/bin/pkill,-0,-x,nginx":                     "nginx",
		"/usr/bin/pgrep,redis":                           "", // it finds redis-server
		"/usr/bin/pkill,-0,php":                          "",
		"/usr/bin/pgrep,-x,php-fpm8.":                    "", // a pattern
		"/usr/bin/env,pidof,python3":                     "", // it finds scripts
		"/usr/bin/killall,-0,/opt/nginx/nginx":           "", // only that file
		"/usr/bin/killall,-0,a-name-of-sixteen":          "",
		"/opt/killall,-0,nginx":                          "",
		"/usr/bin/killall,-0 nginx":                      "",
		"/usr/bin/killall,-0,nginx,>/dev/null":           "", // without a shell
		"/bin/sh,-c,killall,-0,nginx":                    "",
		"/bin/systemctl,is-active,--quiet,postfix":       "", // its process is master
		"/usr/bin/env,killall,haproxy":                   "", // it ends them
		"/usr/bin/env,killall,-0,a,b":                    "",
		"/bin/sh,-c,killall -0 a || systemctl restart a": "",
	} {
		if name, _ := ProcessQuery(strings.Split(command, ",")); name != want {
			t.Errorf("%s: got %q, want %q", command, name, want)
		}
	}
}
