package checker

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// jsonField checks one field of a JSON answer.
type jsonField struct {
	path    []string
	name    string
	value   string
	pattern *regexp.Regexp // if not nil, used instead of value
}

// newJSONField returns the JSON field to check, or nil if none is configured.
func newJSONField(spec *Spec, with buildContext) (*jsonField, error) {
	if spec.JSONField == "" {
		return nil, nil
	}
	f := &jsonField{path: jsonPath(spec.JSONField), name: spec.JSONField, value: spec.JSONValue}
	var err error
	if pattern, ok := inSlashes(spec.JSONValue); ok {
		f.pattern, err = with.pattern(pattern)
	}
	return f, err
}

// inSlashes returns the text between the slashes of "/…/".
func inSlashes(text string) (string, bool) {
	if len(text) < 3 || text[0] != '/' || text[len(text)-1] != '/' {
		return "", false
	}
	return text[1 : len(text)-1], true
}

// jsonPath splits a path such as "checks.0.status" at its dots; "\." is a dot in a name.
func jsonPath(text string) []string {
	const dot = "\x00"
	parts := strings.Split(strings.ReplaceAll(text, `\.`, dot), ".")
	for i := range parts {
		parts[i] = strings.ReplaceAll(parts[i], dot, ".")
	}
	return parts
}

func (v *problems) json(s Spec) {
	if s.JSONField == "" {
		if s.JSONValue != "" {
			v.add("json_value", "needs json_field, the field that must have this value")
		}
		return
	}
	for _, part := range jsonPath(s.JSONField) {
		if part == "" {
			v.add("json_field", `%q has an empty part; write it like "checks.0.status"`, s.JSONField)
			break
		}
	}
	if strings.EqualFold(s.Method, "HEAD") {
		v.add("json_field", "an answer to HEAD has no body; use method GET")
	}
	if pattern, ok := inSlashes(s.JSONValue); ok {
		v.pattern("json_value", pattern)
	}
}

// judge returns what is wrong with the body, or "" if the field matches.
func (f *jsonField) judge(body []byte) string {
	d := json.NewDecoder(bytes.NewReader(body))
	d.UseNumber() // keep large numbers such as 10000000000000000001 exact
	var v any
	if err := d.Decode(&v); err != nil {
		var syntax *json.SyntaxError
		if errors.As(err, &syntax) {
			return fmt.Sprintf("body is not valid JSON: %v", err)
		}
		return "body is not valid JSON, or incomplete"
	}
	v, ok := descend(v, f.path)
	if !ok {
		return "body has no field " + quote(f.name)
	}
	text := jsonText(v)
	switch {
	case f.pattern != nil && f.pattern.MatchString(text), f.pattern == nil && f.value != "" && f.value == text:
		return ""
	case f.value == "" && v != nil && v != false:
		return ""
	case f.value == "":
		return f.name + " is " + text
	}
	return fmt.Sprintf("%s is %s, not %s", f.name, shortened(text), f.value)
}

// descend returns the value at path. Path elements are names in objects and indexes in
// arrays.
func descend(v any, path []string) (any, bool) {
	for _, part := range path {
		switch in := v.(type) {
		case map[string]any:
			var ok bool
			if v, ok = in[part]; !ok {
				return nil, false
			}
		case []any:
			i, err := strconv.Atoi(part)
			if err != nil || i < 0 || i >= len(in) {
				return nil, false
			}
			v = in[i]
		default:
			return nil, false
		}
	}
	return v, true
}

// jsonText returns a value as text. Objects and arrays are returned as JSON.
func jsonText(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case json.Number:
		return v.String()
	}
	b, _ := json.Marshal(v)
	return string(b)
}
