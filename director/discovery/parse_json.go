package discovery

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// parseJSON reads a list in JSON with at most most real servers. Its errors name the line.
func parseJSON(data []byte, most int) ([]Server, details, error) {
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(ignored))); ok {
		return nil, details{}, fmt.Errorf("line %d: %s", lineAt(data, syntax.Offset), causeOf(syntax, data))
	}
	r := &jsonReader{json.NewDecoder(bytes.NewReader(data)), collector{most: most}}
	r.UseNumber()
	err := r.each('[', r.group)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = fmt.Errorf("an unexpected %s; write a list like %s", wrong.Value, example)
	}
	if err != nil {
		err = fmt.Errorf("line %d: %w", lineAt(data, r.InputOffset()), err)
	}
	return r.result(err)
}

// causeOf names what people write although JSON forbids it.
func causeOf(syntax *json.SyntaxError, data []byte) string {
	c, size := utf8.DecodeLastRune(data[:syntax.Offset])
	before := bytes.TrimSpace(data[:int(syntax.Offset)-size])
	switch {
	case strings.ContainsRune(typographicQuotes, c):
		return fmt.Sprintf("%c is a typographic quote; write \"", c)
	case c == '/' || c == '#':
		return syntax.Error() + "; JSON has no comments, but a file in YAML can have them"
	case (c == ']' || c == '}') && bytes.HasSuffix(before, []byte(",")):
		return fmt.Sprintf("JSON has no comma before %c; remove it", c)
	}
	return syntax.Error()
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
	return r.rest(read)
}

// rest is like each for an array or object that has begun.
func (r *jsonReader) rest(read func() error) error {
	for r.More() {
		if err := read(); err != nil {
			return err
		}
	}
	_, err := r.Token()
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

// members calls read with each key of the object that comes next.
func (r *jsonReader) members(read func(key string) error) error {
	return r.each('{', func() error {
		t, err := r.Token()
		if err != nil {
			return err
		}
		key, _ := t.(string)
		return read(key)
	})
}

func (r *jsonReader) group() error {
	var g group
	err := r.members(func(text string) error {
		switch key, err := g.key(text, false); {
		case err != nil:
			return err
		case key == "targets":
			return r.targets(&g)
		case key == "labels":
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
	t, err := r.Token()
	if one, ok := t.(string); ok {
		r.addTarget(g, one)
		return nil
	}
	if err != nil || t == nil {
		return err
	}
	if t != json.Delim('[') {
		return &json.UnmarshalTypeError{Value: kindOf(t)}
	}
	var target value
	return r.rest(func() error {
		err := r.Decode(&target)
		r.addTarget(g, string(target))
		return err
	})
}

func (r *jsonReader) labels(g *group) error {
	return r.members(func(text string) error {
		name, err := r.label(g, text, false)
		if err != nil || name == "" {
			return cmp.Or(err, r.Decode(new(ignored)))
		}
		var v value
		err = r.Decode(&v)
		g.setLabel(name, string(v))
		return err
	})
}

// ignored is any value.
type ignored struct{}

func (*ignored) UnmarshalJSON([]byte) error { return nil }

// value is a short string, or the beginning of any other JSON. null is empty.
type value string

func (v *value) UnmarshalJSON(text []byte) error {
	*v = ""
	if len(text) > maxText || json.Unmarshal(text, (*string)(v)) != nil {
		*v = value(bytes.TrimPrefix(text[:min(len(text), maxText)], []byte(`"`)))
	}
	return nil
}
