package config

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/bits"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// value is a type with rules of its own for its text, or one that can be written in more
// than one TOML type. read returns what is wrong with it, or "".
type value interface {
	read(key string, v any) string
}

func readString(into *string, key string, v any) string {
	text, ok := plainSpelling(key, v)
	if !ok {
		return wantText(key, v)
	}
	*into = text
	return ""
}

func wantText(key string, v any) string {
	switch v := v.(type) {
	case int64:
		return fmt.Sprintf("%s must be text; write %s = \"%v\", in quotes", show(v), key, v)
	case float64: // 1.10 is 1.1 by now
		return fmt.Sprintf("a number must be text here; put it in quotes: %s = \"…\"", key)
	case []any:
		if len(v) == 1 && reflect.TypeOf(v[0]).Kind() == reflect.String {
			return fmt.Sprintf("this must be one string, not a list; write %s", example(key, fmt.Sprintf("%s = %q", key, v[0])))
		}
	}
	return fmt.Sprintf("%s must be text; write %s = \"…\"", show(v), key)
}

func readBool(into *bool, key string, v any) string {
	value, ok := truth(v)
	if !ok {
		return fmt.Sprintf("%s is neither true nor false; write %s = true or %s = false", show(v), key, key)
	}
	*into = value
	return ""
}

func readNumber[T int | uint32](into *T, key string, v any) string {
	n, ok := wholeNumber(v)
	switch {
	case !ok:
		return fmt.Sprintf("%s is not a whole number; write one with digits only", show(v))
	case int64(T(n)) != n:
		return fmt.Sprintf("%d is out of range; write a number from 0 to 4294967295", n)
	}
	*into = T(n)
	return ""
}

// readDuration reads a time span, written as a string with a unit.
func readDuration(into *time.Duration, key string, v any) string {
	text := fmt.Sprint(v)
	d, ok := parseDuration(text)
	switch {
	case ok && d < 0:
		return fmt.Sprintf("%q is negative; a duration is zero or more", text)
	case ok:
		*into = d
		return ""
	}
	if d, ok := parseDuration(text + "s"); ok && d >= 0 && strings.Trim(trim(text), "0123456789.") == "" {
		return fmt.Sprintf("a duration needs a unit: write %s = \"%ss\"", key, trim(text))
	}
	return fmt.Sprintf("%s is not a duration; write it like \"30s\", \"1.5s\" or \"1m30s\"", show(v))
}

// ParseDuration parses a duration as the file has it, such as "90s" or "1d".
func ParseDuration(text string) (time.Duration, error) {
	d, ok := parseDuration(text)
	if !ok {
		return 0, errors.New("write a number with a unit, such as 30s, 5m or 1d")
	}
	return d, nil
}

// weight is a number, or a percentage of the connections such as "30%".
type weight struct {
	n       int
	percent bool
}

func (w *weight) read(key string, v any) string {
	text, ok := v.(string)
	if digits, percent := strings.CutSuffix(strings.TrimSpace(text), "%"); ok && percent {
		n, err := strconv.Atoi(strings.TrimSpace(digits))
		if err != nil || n < 0 || n > 100 {
			return fmt.Sprintf("%q is not a percentage; write a whole number from 0 to 100, such as %s = \"30%%\"", text, key)
		}
		w.n, w.percent = n, true
		return ""
	}
	return readNumber(&w.n, key, v)
}

func readList(into *[]string, key string, v any) string {
	switch v := v.(type) {
	case string:
		return readList(into, key, elementsOf(key, v))
	case []any:
		list := make([]string, len(v))
		for i, e := range v {
			s, ok := plainSpelling(key, e)
			if !ok {
				return fmt.Sprintf("%s in the list is not text; write every element in quotes", show(e))
			}
			list[i] = s
		}
		*into = list
		return ""
	}
	return fmt.Sprintf("%s is not a list; write %s = [\"…\", \"…\"]", show(v), key)
}

// readText reads an address that parse converts.
func readText[T any](into *T, key string, v any, parse func(string) (T, string)) string {
	text, ok := plainSpelling("address", v)
	if !ok {
		return wantText(key, v)
	}
	parsed, problem := parse(text)
	if problem == "" {
		*into = parsed
	}
	return problem
}

// readTexts reads a list of such texts. It omits invalid ones.
func readTexts[T any](into *[]T, key string, v any, parse func(string) (T, string)) string {
	var texts, problems []string
	if problem := readList(&texts, key, v); problem != "" {
		return problem
	}
	for _, text := range texts {
		if parsed, problem := parse(trim(text)); problem != "" {
			problems = append(problems, problem)
		} else {
			*into = append(*into, parsed)
		}
	}
	return strings.Join(problems, "\n")
}

func readWord[T ~string](into *T, key string, v any, known ...T) string {
	word := plainWord(fmt.Sprint(v))
	var all []string
	for _, k := range known {
		if word == string(k) {
			*into = k
			return ""
		}
		all = append(all, string(k))
	}
	return fmt.Sprintf("%s is not known; %s", show(v), didYouMean(word, all))
}

// status is a set of HTTP status codes: 200, "200-299,304" or [200, "300-399"].
// It is stored in the second form. The checker validates the codes.
type status string

func (s *status) read(key string, v any) string {
	var parts []string
	elements, ok := v.([]any)
	if !ok {
		elements = []any{v}
	}
	for _, e := range elements {
		switch e := e.(type) {
		case int64:
			parts = append(parts, strconv.FormatInt(e, 10))
		case string:
			ranges := regexp.MustCompile(`\s*[-–]\s*`).ReplaceAllString(e, "-")
			parts = append(parts, strings.Fields(strings.ReplaceAll(ranges, ",", " "))...)
		default:
			return fmt.Sprintf("%s is not a status code; write %s = 200, \"200-299,304\" or [200, 304]", show(e), key)
		}
	}
	joined := strings.Join(parts, ",")
	if joined == "" {
		return fmt.Sprintf("no status code would ever be accepted; write %s = \"200-299\" or leave it out", key)
	}
	*s = status(joined)
	return ""
}

// headers are HTTP header lines, by name.
type headers string

func (h *headers) read(key string, v any) string {
	table, ok := v.(map[string]any)
	if !ok {
		return fmt.Sprintf("%s is not a table; write %s = { X-Probe = \"ipvsd\" }", show(v), key)
	}
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(table)) {
		text, ok := table[name].(string)
		switch {
		case name == "" || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r >= 0x7f || strings.ContainsRune(`"(),/:;<=>?@[\]{}`, r) }): // RFC 9110
			return fmt.Sprintf("%q is not the name of a header; use letters, digits and hyphens", name)
		case !ok:
			return fmt.Sprintf("%s: %s is not text; write the header's value in quotes", name, show(table[name]))
		case strings.ContainsFunc(text, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }):
			return fmt.Sprintf("%s: a header's value is one line without control characters", name)
		}
		lines = append(lines, name+": "+strings.TrimSpace(text))
	}
	*h = headers(strings.Join(lines, "\n"))
	return ""
}

// scalar is a value that a JSON field can have, as text.
type scalar string

func (s *scalar) read(key string, v any) string {
	switch v := v.(type) {
	case string:
		*s = scalar(strings.Clone(v))
	case bool, int64, float64:
		*s = scalar(fmt.Sprint(v))
	default:
		return fmt.Sprintf("%s can't be compared with a JSON value; write text, a number, true or false, such as %s = \"ok\"", show(v), key)
	}
	return ""
}

// netmask is a prefix length: 24, or "255.255.255.0" for IPv4.
type netmask struct {
	length int64
	quad   bool // written as four numbers
}

func (n *netmask) read(key string, v any) string {
	if text, ok := v.(string); ok {
		v = strings.TrimPrefix(trim(text), "/")
	}
	if length, ok := wholeNumber(v); ok {
		n.length = length
		return ""
	}
	if v, ok := v.(string); ok {
		a, err := netip.ParseAddr(v)
		if err != nil || !a.Is4() {
			return fmt.Sprintf("%q is not a netmask; write %s = 24 or \"255.255.255.0\"", v, key)
		}
		ones, ok := MaskBits(a)
		if !ok {
			return fmt.Sprintf("%q is not a netmask: its ones must come before its zeros; write %s = 24 or \"255.255.255.0\"", v, key)
		}
		n.length, n.quad = int64(ones), true
		return ""
	}
	return fmt.Sprintf("%s is not a netmask; write %s = 24 or \"255.255.255.0\"", show(v), key)
}

// MaskBits returns the prefix length of an IPv4 netmask such as 255.255.255.0.
func MaskBits(mask netip.Addr) (length int, ok bool) {
	b := mask.As4()
	n := binary.BigEndian.Uint32(b[:])
	length = bits.LeadingZeros32(^n)
	return length, n<<length == 0
}

// show formats a TOML value for a message.
func show(v any) string {
	switch v := v.(type) {
	case string:
		return strconv.Quote(v)
	case time.Time:
		return "a date"
	case map[string]any:
		return "a table"
	case []any, []map[string]any:
		return "a list"
	}
	return fmt.Sprint(v)
}
