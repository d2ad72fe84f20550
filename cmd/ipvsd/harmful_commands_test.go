package main

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// harmfulCommand matches the commands that delete, stop, flush or replace something.
var harmfulCommand = regexp.MustCompile(strings.Join([]string{
	`\b(addr|address|route|rule|link|neigh|tunnel|qdisc|filter) (del|delete|flush|replace) `,
	`route change default|link set \S+ down`,
	`systemctl (--\S+ )*(stop|disable|mask|kill|restart)( --now)? [\w%]*`,
	`\b(rm|rmmod|pkill|killall) |\bkill [-%$]|modprobe -r|sed -i|apt(-get)? (remove|purge)`,
	`ipvsadm (-[CDd]|--clear|--delete|--stop)|tables\S* (-t \w+ )?-[DFPRX]|nft (delete|flush)|conntrack -[DF]`,
	`ufw (delete|disable|reset)|firewall-cmd --\S*reload|--remove-\w+|ethtool -K`,
	`(crm|pcs) \w+ (stop|delete|disable)|realserver teardown|ipvsd clean|[^>]> ?(/etc|%s)/`,
}, "|"))

// reviewedCommands says, by "file: command", why each is safe: ipvsd has seen the damage, or has made the thing.
// Any other finding gets a description and the name of a page.
var reviewedCommands = map[string]string{
	"cluster/vip/plan_address_changes.go: addr del":                   "names a step of the daemon for its own VIP",
	"cmd/ipvsd/import.go: >/etc/":                                     "writes ipvsd's own files",
	"cmd/ipvsd/initfile/text.go: systemctl restart ipvsd":             "loads the file that the operator has just asked for",
	"cmd/ipvsd/main.go: systemctl restart ipvsd":                      "answers the command restart",
	"cmd/ipvsd/main.go: systemctl stop ipvsd":                         "answers the command stop",
	"deploy/debian/postinst: systemctl restart ipvsd":                 "completes the upgrade of a running ipvsd.service",
	"deploy/debian/prerm: realserver teardown":                        "undoes only what ipvsd has recorded",
	"deploy/ldirectord/daemons: apt remove":                           "cancels the failed installation of ipvsd's own package",
	"deploy/one-director: systemctl disable --now ipvsd":              "answers the attempt to start ldirectord in its place",
	"director/convert/recognize_process_checks.go: pkill":             "is a pattern, and is never printed",
	"director/doctor/arp.go: address flush":                           "the server has answered for a VIP that this director has",
	"director/doctor/fix.go: > %s/":                                   "the file only names the module whose name it has",
	"director/doctor/ftp.go: rmmod":                                   "the module ignores a port with FTP; the kernel refuses while it is in use",
	"director/doctor/interfaces_and_tunnels.go: route change default": "keeps the route, and only lowers its MSS",
	"director/doctor/interfaces_and_tunnels.go: route flush":          "empties only the kernel's cache, which has the redirects",
	"director/doctor/keepalived_marks.go: nft delete":                 "the table of a keepalived that has ended takes the director's clients",
	"director/doctor/lro.go: ethtool -K":                              "turns off an optimization, as the kernel does on each router",
	"director/doctor/routes.go: route replace":                        "the kernel has no route from this address to its neighbors",
	"director/kernel/firewall/inspect.go: sed -i":                     "this filter drops the packets of a virtual service",
	"director/kernel/firewall/openings.go: firewall-cmd --reload":     "activates the printed rules, and says what it discards",
	"director/kernel/sysctl/redirects.go: route flush":                "empties only the kernel's cache, which has the redirects",
	"director/convert/stopscript/stopscript.go: rm":                   "removes the file that the same command has written",
	"docs/alerts.md: sed -i":                                          "edits the links in a copy of ipvsd's alert rules",
	"docs/alerts.md: systemctl restart ipvsd":                         "the daemon doesn't answer",
}

// TestHarmfulCommandsAreReviewed leaves out package realserver, whose advice is tried on random nodes in the lab.
func TestHarmfulCommandsAreReviewed(t *testing.T) {
	found := map[string]bool{}
	root := os.DirFS("../..")
	search := func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		source, err := fs.ReadFile(root, name)
		for _, command := range harmfulCommand.FindAllString(printedText(name, source), -1) {
			found[name+": "+strings.TrimSpace(command)] = true
		}
		return err
	}
	for _, top := range []string{"checker", "cluster", "cmd", "deploy", "director", "docs/alerts.md"} {
		if err := fs.WalkDir(root, top, search); err != nil {
			t.Fatal(err)
		}
	}
	for command := range found {
		if reviewedCommands[command] == "" {
			t.Errorf("%q: if this hurts in no healthy farm, say why in reviewedCommands", command)
		}
	}
	for command := range reviewedCommands {
		if !found[command] {
			t.Errorf("%q is no longer printed; remove it from reviewedCommands", command)
		}
	}
}

// printedText returns the parts of a file that an operator may get as advice.
func printedText(name string, source []byte) string {
	switch {
	case strings.Contains(name, "_test."), strings.Contains(name, "/testdata/"):
		return ""
	case path.Ext(name) == ".go":
		return stringLiterals(source)
	case path.Ext(name) == ".js", strings.HasPrefix(path.Base(name), "alerts."):
		return string(source)
	}
	return strings.Join(shellMessage.FindAllString(string(source), -1), "\n")
}

var shellMessage = regexp.MustCompile(`\b(echo|say) ["'](.*\\\n)*.*`)

func stringLiterals(source []byte) string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	var list []string
	for {
		switch _, kind, text := s.Scan(); kind {
		case token.STRING:
			list = append(list, strings.ReplaceAll(text, `\n`, "\n"))
		case token.EOF:
			return strings.Join(list, "\n")
		}
	}
}
