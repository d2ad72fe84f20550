package discovery

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/json/jsontext"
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
	decoder := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	r := &jsonReader{decoder, collector{most: most}}
	err := r.each(jsontext.KindBeginArray, r.group)
	if err != nil {
		err = fmt.Errorf("line %d: %w", lineAt(data, r.InputOffset()), err)
	}
	return r.result(err)
}

// ignored is any value. Unlike json.RawMessage, it makes no copy.
type ignored struct{}

func (*ignored) UnmarshalJSON([]byte) error { return nil }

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

// jsonReader keeps nothing of a list but its real servers. The syntax must be valid.
type jsonReader struct {
	*jsontext.Decoder
	collector
}

var kindNames = map[jsontext.Kind]string{
	jsontext.KindBeginArray: "array", jsontext.KindBeginObject: "object", jsontext.KindString: "string",
	jsontext.KindNumber: "number", jsontext.KindTrue: "bool", jsontext.KindFalse: "bool",
}

// each calls read for each element of the array or object that comes next. null has none.
func (r *jsonReader) each(open jsontext.Kind, read func() error) error {
	t, err := r.ReadToken()
	if err != nil || t.Kind() == jsontext.KindNull {
		return err
	}
	if t.Kind() != open {
		return fmt.Errorf("an unexpected %s; write a list like %s", kindNames[t.Kind()], example)
	}
	for r.PeekKind() != jsontext.KindEndArray && r.PeekKind() != jsontext.KindEndObject {
		if err := read(); err != nil {
			return err
		}
	}
	_, err = r.ReadToken()
	return err
}

// members calls read with each key of the object that comes next.
func (r *jsonReader) members(read func(key string) error) error {
	return r.each(jsontext.KindBeginObject, func() error {
		key, err := r.ReadToken()
		if err != nil {
			return err
		}
		return read(key.String())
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
		return r.SkipValue()
	})
	if err != nil {
		return err
	}
	return r.add(g)
}

func (r *jsonReader) targets(g *group) error {
	add := func() error {
		target, err := r.value()
		r.addTarget(g, target)
		return err
	}
	if r.PeekKind() == jsontext.KindString {
		return add()
	}
	return r.each(jsontext.KindBeginArray, add)
}

func (r *jsonReader) labels(g *group) error {
	return r.members(func(text string) error {
		name, err := r.label(g, text, false)
		if err != nil || name == "" {
			return cmp.Or(err, r.SkipValue())
		}
		value, err := r.value()
		g.setLabel(name, value)
		return err
	})
}

// value reads a short string, or the beginning of any other JSON. null is empty.
func (r *jsonReader) value() (string, error) {
	text, err := r.ReadValue()
	switch {
	case err != nil || text.Kind() == jsontext.KindNull:
		return "", err
	case text.Kind() == jsontext.KindString && len(text) <= maxText:
		unquoted, _ := jsontext.AppendUnquote(nil, text) // it replaces invalid UTF-8
		return string(unquoted), nil
	}
	return string(bytes.TrimPrefix(text[:min(len(text), maxText)], []byte(`"`))), nil
}
