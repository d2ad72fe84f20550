package discovery

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// maxMerges limits how deep mappings may be merged into each other with "<<".
const maxMerges = 16

// parseYAML reads a list in YAML with at most most real servers.
//
// The library can only parse a whole document, so its size is judged first. Its decoder isn't
// used: that expands aliases, and compares each key of a mapping with all others.
func parseYAML(data []byte, most int) ([]Server, details, error) {
	limit := yamlItems(most)
	if countItems(data) > limit {
		return nil, details{}, fmt.Errorf("the list has more than %d keys, elements and comments, the limit for YAML with max = %d; "+
			"write it in JSON, or raise max", limit, most)
	}
	if bytes.Contains(bytes.ReplaceAll(data, []byte{0}, nil), []byte("%TAG")) { // also in UTF-16; the parser copies its text for each use
		return nil, details{}, errors.New("the list has the directive %TAG; leave it out")
	}
	if !utf8.Valid(data) { // such as a comment in Latin-1
		data = bytes.ToValidUTF8(data, []byte("_"))
	}
	r := &yamlReader{collector{most: most}, 16 * limit}
	documents := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var document yaml.Node
		err := documents.Decode(&document)
		if errors.Is(err, io.EOF) {
			return r.result(nil)
		}
		if err != nil && bytes.Contains(data, []byte("\n\t")) {
			err = fmt.Errorf("%w; YAML is indented with spaces, not with tabs", err)
		}
		var groups []*yaml.Node
		if err == nil && len(document.Content) > 0 {
			groups, err = r.content(document.Content[0], yaml.SequenceNode)
		}
		for i := 0; err == nil && i < len(groups); i++ {
			err = r.group(groups[i])
		}
		if err != nil {
			return r.result(err)
		}
	}
}

// countItems counts the characters that can begin a key, an element or a comment. It also counts
// those in quotes, so it never finds too few.
func countItems(data []byte) int {
	n := 0
	for i, c := range data {
		switch c {
		case ',', '[', '{', '?', '#':
			n++
		case '-', ':': // not those in web-1 and 10.0.0.1:80
			if i+1 == len(data) || data[i+1] <= ' ' || data[i+1] > '~' {
				n++
			}
		}
	}
	return n
}

type yamlReader struct {
	collector
	steps int // how many more nodes may be visited; aliases lead to the same ones again
}

var errAliases = errors.New("the YAML aliases make the list too large; write it without them")

func resolve(n *yaml.Node) *yaml.Node {
	if n != nil && n.Alias != nil {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return n == nil || n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

func unexpected(n *yaml.Node) error {
	what := map[yaml.Kind]string{yaml.SequenceNode: "list", yaml.MappingNode: "mapping", yaml.ScalarNode: "value"}[n.Kind]
	return fmt.Errorf("line %d: an unexpected %s; write a list like %s", n.Line, what, example)
}

// content returns the elements of a sequence, or the keys and values of a mapping. null has none.
func (r *yamlReader) content(n *yaml.Node, kind yaml.Kind) ([]*yaml.Node, error) {
	if n = resolve(n); isNull(n) {
		return nil, nil
	}
	if n.Kind != kind {
		return nil, unexpected(n)
	}
	if r.steps -= len(n.Content); r.steps < 0 {
		return nil, errAliases
	}
	return n.Content, nil
}

// members calls read with each key and value of a mapping, and then with those that are merged into it.
func (r *yamlReader) members(mapping *yaml.Node, depth int, read func(key, value *yaml.Node, merged bool) error) error {
	if depth > maxMerges {
		return errAliases
	}
	pairs, err := r.content(mapping, yaml.MappingNode)
	var merged []*yaml.Node
	for i := 0; err == nil && i+1 < len(pairs); i += 2 {
		switch k, v := resolve(pairs[i]), resolve(pairs[i+1]); {
		case k.Tag != "!!merge":
			err = read(k, v, depth > 0)
		case v.Kind == yaml.SequenceNode:
			var more []*yaml.Node
			more, err = r.content(v, yaml.SequenceNode)
			merged = append(merged, more...)
		default:
			merged = append(merged, v)
		}
	}
	for i := 0; err == nil && i < len(merged); i++ {
		err = r.members(merged[i], depth+1, read)
	}
	return err
}

func atLine(n *yaml.Node, err error) error {
	if err != nil {
		return fmt.Errorf("line %d: %w", n.Line, err)
	}
	return nil
}

// textOf returns a value as it is written, and for a list or a mapping its brackets.
func textOf(n *yaml.Node) string {
	switch n = resolve(n); {
	case isNull(n):
		return ""
	case n.Kind == yaml.SequenceNode:
		return "[…]"
	case n.Kind == yaml.MappingNode:
		return "{…}"
	}
	return n.Value[:min(len(n.Value), maxText)]
}

func (r *yamlReader) group(n *yaml.Node) error {
	var g group
	err := r.members(n, 0, func(k, v *yaml.Node, merged bool) error {
		key, err := g.key(textOf(k), merged)
		switch key {
		case "targets":
			return r.targets(&g, v)
		case "labels":
			return r.labels(&g, v)
		}
		return atLine(k, err)
	})
	if err != nil {
		return err
	}
	return atLine(n, r.add(g))
}

func (r *yamlReader) targets(g *group, n *yaml.Node) (err error) {
	targets := []*yaml.Node{n}
	if n.Kind != yaml.ScalarNode {
		targets, err = r.content(n, yaml.SequenceNode)
	}
	for _, t := range targets {
		if !isNull(resolve(t)) {
			r.addTarget(g, textOf(t))
		}
	}
	return err
}

func (r *yamlReader) labels(g *group, n *yaml.Node) error {
	return r.members(n, 0, func(k, v *yaml.Node, merged bool) error {
		name, err := r.label(g, textOf(k), merged)
		if name != "" {
			g.setLabel(name, textOf(v))
		}
		return atLine(k, err)
	})
}
