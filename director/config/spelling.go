package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// wordKeys are the keys whose values are words from a fixed list, so that letter case means nothing. Each has the
// words of other programs whose meaning is plain. Types with a method read, such as Profile, use readWord instead.
var wordKeys = map[string]map[string]string{
	"forward": {
		"gate": "dr", "gatewaying": "dr", "direct": "dr", "droute": "dr", "route": "dr", "-g": "dr",
		"masq": "nat", "masquerading": "nat", "masquerade": "nat", "-m": "nat",
		"ipip": "tun", "tunnel": "tun", "tunneling": "tun", "-i": "tun",
	},
	"type": {
		"tcp": "connect", "icmp": "ping", "imap4": "imap", "pop3": "pop", "pop3s": "pops",
		"postgresql": "pgsql", "postgres": "pgsql", "memcache": "memcached", "mariadb": "mysql",
		"tcp_check": "connect", "http_get": "http", "ssl_get": "https",
	},
	"family":   {"inet": "ipv4", "4": "ipv4", "inet6": "ipv6", "6": "ipv6"},
	"min_tls":  {"1": "1.0", "tlsv1": "1.0"},
	"protocol": nil, "scheduler": nil, "scheduler_flags": nil, "persistence_engine": nil, "checksum": nil, "path": nil,
	"proxy_protocol": {"1": "v1", "2": "v2", "none": "", "off": "", "no": "", "false": ""},
}

// trimmedKeys are the keys in whose text a space at either end can mean nothing.
var trimmedKeys = []string{
	"address", "source", "listen", "resolver", "smtp", "from", "to", "email", "interface", "digest",
	"method", "record", "virtualhost", "dns", "http",
}

// commaKeys are the lists whose elements have neither commas nor spaces, so one text can stand for several.
var commaKeys = []string{"scheduler_flags", "join", "witnesses", "vips", "only", "to", "email", "protocol"}

// plainSpelling returns the text that the clean file has for a value. A number counts as text if the key's own rules
// judge it afterwards; in free text, such as what a check expects, 1.10 or 0x10 would silently become something else.
func plainSpelling(key string, v any) (text string, ok bool) {
	synonyms, isWord := wordKeys[key]
	trimmed := isWord || slices.Contains(trimmedKeys, key)
	isPath := strings.HasSuffix(key, "file") || strings.HasSuffix(key, "_dir") || strings.HasPrefix(key, "client_")
	switch v := v.(type) {
	case string:
		text = v
	case int64, float64:
		if !trimmed && !isPath {
			return "", false
		}
		text = fmt.Sprint(v)
	case bool:
		if _, canBeOff := synonyms["false"]; !canBeOff {
			return "", false
		}
		text = fmt.Sprint(v)
	default:
		return "", false
	}
	if trimmed {
		text = trim(text)
	}
	if isWord {
		text = plainWord(text)
		if own, ok := synonyms[text]; ok {
			text = own
		}
	}
	return strings.Clone(text), true // so that the configuration doesn't keep the whole file in memory
}

// plainWord returns a word in small ASCII letters, if it has others that look like them.
func plainWord(text string) string { return strings.ToLower(strings.Map(narrow, trim(text))) }

// narrow returns the ASCII character for a full-width one, which keyboards for Chinese and Japanese type.
func narrow(c rune) rune {
	if c >= '！' && c <= '～' {
		return c - '！' + '!'
	}
	return c
}

// elementsOf returns the elements of a list that is written as one text.
func elementsOf(key, text string) (list []any) {
	if !slices.Contains(commaKeys, key) || strings.Contains(text, "<") { // as in "Ops <ops@example.org>"
		return []any{text}
	}
	for element := range strings.FieldsFuncSeq(text, func(c rune) bool { return c == ',' || c == ';' || unicode.IsSpace(c) }) {
		list = append(list, element)
	}
	return list
}

// wholeNumber returns the number that a value stands for: 2, 2.0, "2" or "0x2".
func wholeNumber(v any) (int64, bool) {
	switch v := v.(type) {
	case int64:
		return v, true
	case float64:
		return int64(v), v == math.Trunc(v) && math.Abs(v) < 1<<53
	case string:
		digits, base := plainWord(v), 10
		if hex, ok := strings.CutPrefix(digits, "0x"); ok {
			digits, base = hex, 16
		}
		n, err := strconv.ParseInt(digits, base, 64)
		return n, err == nil
	}
	return 0, false
}

// truth returns the boolean that a value stands for: true, "yes", "On" or 1.
func truth(v any) (value, ok bool) {
	switch v.(type) {
	case bool, string, int64:
		return boolWord(trim(fmt.Sprint(v)))
	}
	return false, false
}

// units are the units of a duration. A plural s is allowed after those with more than two letters.
var units = map[string]time.Duration{
	"ms": time.Millisecond, "msec": time.Millisecond, "milli": time.Millisecond, "millisecond": time.Millisecond,
	"s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour,
}

// parseDuration reads Go's "1m30s", and what people write: "5 min", "2 Seconds", "1h 30m", "7d".
func parseDuration(text string) (sum time.Duration, ok bool) {
	text = plainWord(text)
	if d, err := time.ParseDuration(text); err == nil || text == "" {
		return d, err == nil
	}
	for text != "" {
		afterNumber := strings.TrimLeft(text, "0123456789.")
		n, err := strconv.ParseFloat(text[:len(text)-len(afterNumber)], 64)
		afterNumber = trim(afterNumber)
		rest := strings.TrimLeftFunc(afterNumber, unicode.IsLetter)
		word := afterNumber[:len(afterNumber)-len(rest)]
		if len(word) > 3 {
			word = strings.TrimSuffix(word, "s")
		}
		total := float64(sum) + n*float64(units[word])
		if err != nil || units[word] == 0 || total >= math.MaxInt64 {
			return 0, false
		}
		sum, text = time.Duration(math.Round(total)), trim(rest)
	}
	return sum, true
}
