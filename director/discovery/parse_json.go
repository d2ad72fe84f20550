package discovery

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// parseJSON reads a list in JSON with at most most real servers. Its errors name the line.
func parseJSON(data []byte, most int) ([]Server, error) {
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(ignored))); ok {
		return nil, fmt.Errorf("line %d: %v", lineAt(data, syntax.Offset), syntax)
	}
	r := &jsonReader{json.NewDecoder(bytes.NewReader(data)), collector{most: most}}
	r.UseNumber()
	err := r.each('[', r.group)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = fmt.Errorf("line %d: an unexpected %s; write a list like %s", lineAt(data, r.InputOffset()), wrong.Value, example)
	}
	return r.result(err)
}

func lineAt(data []byte, offset int64) int {
	return 1 + bytes.Count(data[:min(int(offset), len(data))], []byte("\n"))
}

// jsonReader keeps nothing of a list but its real servers.
type jsonReader struct {
	*json.Decoder
	collector
}

// each calls read for each element of the array or object that comes next. null has none.
func (r *jsonReader) each(open json.Delim, read func() error) error {
	t, err := r.Token()
	if err != nil || t == nil {
		return err
	}
	if t != open {
		return &json.UnmarshalTypeError{Value: kindOf(t)}
	}
	for r.More() {
		if err := read(); err != nil {
			return err
		}
	}
	_, err = r.Token()
	return err
}

func kindOf(t json.Token) string {
	switch t {
	case json.Delim('['):
		return "array"
	case json.Delim('{'):
		return "object"
	case true, false:
		return "bool"
	}
	if _, ok := t.(string); ok {
		return "string"
	}
	return "number"
}

func (r *jsonReader) group() error {
	var g group
	err := r.each('{', func() error {
		t, err := r.Token()
		switch key, _ := t.(string); {
		case err != nil:
			return err
		case strings.EqualFold(key, "targets"):
			return r.targets(&g)
		case strings.EqualFold(key, "labels"):
			return r.labels(&g)
		}
		return r.Decode(new(ignored))
	})
	if err != nil {
		return err
	}
	return r.add(g)
}

func (r *jsonReader) targets(g *group) error {
	g.targets, g.surplus = nil, 0
	var target string
	return r.each('[', func() error {
		target = ""
		err := r.Decode(&target)
		r.addTarget(g, target)
		return err
	})
}

func (r *jsonReader) labels(g *group) error {
	var labels map[labelName]labelValue
	err := r.Decode(&labels)
	g.labels = map[string]any{}
	for name, text := range labels {
		if name == "" {
			continue
		}
		var v any
		if json.Unmarshal(text.start[:text.size], &v) != nil { // it was cut
			v = string(text.start[:text.size])
		}
		g.labels[string(name)] = v
	}
	return err
}

// ignored is any value.
type ignored struct{}

func (*ignored) UnmarshalJSON([]byte) error { return nil }

// labelName is weight, tier, or "" for all other labels, which so share one place in a map.
type labelName string

func (n *labelName) UnmarshalText(text []byte) error {
	if string(text) == "weight" || string(text) == "tier" {
		*n = labelName(text)
	}
	return nil
}

// labelValue is the beginning of a value's JSON.
type labelValue struct {
	start [maxValue]byte
	size  int
}

func (v *labelValue) UnmarshalJSON(text []byte) error {
	v.size = copy(v.start[:], text)
	return nil
}
