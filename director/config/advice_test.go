package config

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	quotedText = `"(?:[^"\\]|\\.)*"`
	tomlValue  = quotedText + `|'[^']*'|\[[^\]]*\]|\{[^}]*\}|\w+`
)

// The forms of advice: a line, a value for the key of the error, and another key.
var (
	advisedLine  = regexp.MustCompile(`(?:write|add|set|use|such as|address:|server:) ((\w+) = (?:` + tomlValue + `))`)
	advisedValue = regexp.MustCompile(`^(\w+): .*?(?:write|write it like|did you mean|address, such as) (` + quotedText + `|\d+(?: |$))`)
	advisedKey   = regexp.MustCompile(`^unknown key "(\w+)"; did you mean "(\w+)"`)
)

// aboutOtherKeys matches the errors that a key has in its table whatever its value is.
var aboutOtherKeys = regexp.MustCompile(`has no effect|: needs |an answer to HEAD`)

// otherAddress replaces the example of an address, which is the VIP of the files.
var otherAddress = strings.NewReplacer(`as "192.0.2.10`, `as "192.0.2.99`, `like "192.0.2.10"`, `like "192.0.2.99"`)

// follow returns the file after a user has done what an error advises, and the line that has changed. It is 0 without advice.
func follow(lines []string, p Problem) (pasted []string, changed int) {
	at := p.Line - 1
	sets := func(key string) func(string) bool {
		return regexp.MustCompile(`^\s*` + key + `\b`).MatchString
	}
	pasted = slices.Clone(lines)
	p.Text = otherAddress.Replace(p.Text)
	if m := advisedKey.FindStringSubmatch(p.Text); m != nil {
		pasted[at] = strings.Replace(lines[at], m[1], m[2], 1)
		return pasted, p.Line
	}
	value, line := advisedValue.FindStringSubmatch(p.Text), advisedLine.FindStringSubmatch(p.Text)
	switch {
	case value != nil && sets(value[1])(lines[at]) && !strings.Contains(lines[at], "{") && (line == nil || !strings.Contains(value[0], line[0])):
		pasted[at] = value[1] + " = " + value[2]
		return pasted, p.Line
	case line == nil || strings.Contains(line[1], "…") || strings.Contains(lines[at], "{") && !sets(line[2])(lines[at]):
		return nil, 0 // the dots stand for the user's own text
	case strings.Contains(p.Text[strings.LastIndex(p.Text, ";")+1:], " [[") || strings.Contains(p.Text, line[1]+" in ["):
		return nil, 0 // for another table
	}
	isHeader := func(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), "[") }
	first, end := at, at+1
	for first > 0 && !isHeader(lines[first]) {
		first--
	}
	for end < len(lines) && !isHeader(lines[end]) {
		end++
	}
	replaces := strings.HasPrefix(p.Text, "unknown key") || strings.HasSuffix(p.Text, " instead")
	if replaces {
		pasted[at] = ""
	}
	switch i := slices.IndexFunc(lines[first:end], sets(line[2])); {
	case sets(line[2])(lines[at]):
	case i >= 0:
		at = first + i
	case !replaces && strings.Contains(lines[first], "real") && line[2] == "scheduler":
		return nil, 0 // for the table above
	case !replaces:
		return slices.Insert(pasted, at+1, line[1]), p.Line + 1
	}
	pasted[at] = line[1]
	return pasted, at + 1
}

// pasteAdvice follows the advice of each error of a file. That error must be gone afterwards, and the new line
// must have none. It returns how many it tried.
func pasteAdvice(t *testing.T, lines []string) (tried int) {
	t.Helper()
	_, _, err := Parse("f", []byte(strings.Join(lines, "\n")))
	problems, _ := err.(Errors)
	for _, p := range problems {
		if p.Line == 0 {
			continue
		}
		pasted, changed := follow(lines, p)
		if changed == 0 {
			continue
		}
		_, _, err := Parse("f", []byte(strings.Join(pasted, "\n")))
		after, _ := err.(Errors)
		for _, q := range after {
			if q == p || q.Line == changed && !aboutOtherKeys.MatchString(q.Text) {
				t.Errorf("%s\nsays: %s\nand with %s: %s", lines[p.Line-1], p.Text, pasted[changed-1], q.Text)
			}
		}
		tried++
	}
	return tried
}

// TestAdviceWorks follows the advice for every mistake in testdata/bad, and for each key of the valid files with
// the mistakes that people make in any key.
func TestAdviceWorks(t *testing.T) {
	tried := 0
	bad, _ := filepath.Glob("testdata/bad/*.toml")
	for _, file := range bad {
		data, _ := os.ReadFile(file)
		tried += pasteAdvice(t, strings.Split(string(data), "\n"))
	}
	seen := map[string]bool{}
	for _, text := range validFiles(t) {
		lines := strings.Split(text, "\n")
		for i, line := range lines {
			m := simpleLine.FindStringSubmatch(line)
			if m == nil || seen[m[2]] {
				continue
			}
			seen[m[2]] = true
			bare := strings.Trim(m[3], `["]`)
			wrong := []string{
				" = " + bare, ": " + bare, " = “" + bare + "”", " = `" + bare + "`", " = [" + m[3] + "]", " = [" + bare + "]",
				" == " + m[3], " = " + m[3] + ";", " = " + m[3] + " // a comment", "x = " + m[3],
			}
			if d, err := time.ParseDuration(bare); err == nil {
				wrong = append(wrong, fmt.Sprintf(" = %v", d.Seconds()), " = true")
			}
			for _, value := range wrong {
				lines[i] = m[2] + value
				tried += pasteAdvice(t, lines)
			}
			lines[i] = line
		}
	}
	if tried < 700 {
		t.Errorf("only %d pieces of advice were tried", tried)
	}
}
