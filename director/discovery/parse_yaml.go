package discovery

import (
	"bytes"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// maxMerges limits how deep mappings may be merged into each other with "<<".
const maxMerges = 16

// parseYAML reads a list in YAML with at most most real servers.
//
// The library can only parse a whole document, so its size is judged first. Its decoder isn't
// used: that expands aliases, and compares each key of a mapping with all others.
func parseYAML(data []byte, most int) ([]Server, error) {
	limit := yamlItems(most)
	if countItems(data) > limit {
		return nil, fmt.Errorf("the list has more than %d keys, elements and comments, the limit for YAML with max = %d; "+
			"write it in JSON, or raise max", limit, most)
	}
	if bytes.Contains(bytes.ReplaceAll(data, []byte{0}, nil), []byte("%TAG")) { // also in UTF-16; the parser copies its text for each use
		return nil, errors.New("the list has the directive %TAG; leave it out")
	}
	var document yaml.Node
	if err := yaml.Unmarshal(data, &document); err != nil || len(document.Content) == 0 {
		return nil, err
	}
	r := &yamlReader{collector{most: most}, 16 * limit}
	groups, err := r.content(document.Content[0], yaml.SequenceNode)
	for i := 0; err == nil && i < len(groups); i++ {
		err = r.group(groups[i])
	}
	return r.result(err)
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

var errAliases = errors.New("the aliases in the list repeat too much; write it without them")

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

// lookUp returns the value of a key in a mapping or in those that are merged into it, or nil.
func (r *yamlReader) lookUp(mapping *yaml.Node, key string, depth int) (value *yaml.Node, err error) {
	if depth > maxMerges {
		return nil, errAliases
	}
	pairs, err := r.content(mapping, yaml.MappingNode)
	var merged []*yaml.Node
	for i := 0; i+1 < len(pairs); i += 2 {
		switch k, v := resolve(pairs[i]), resolve(pairs[i+1]); {
		case k.Value == key && value != nil:
			return nil, fmt.Errorf("line %d: %s is set a second time; is a \"-\" missing?", pairs[i].Line, key)
		case k.Value == key:
			value = v
		case k.Tag == "!!merge" && v.Kind == yaml.SequenceNode:
			merged, err = r.content(v, yaml.SequenceNode)
		case k.Tag == "!!merge":
			merged = pairs[i+1 : i+2]
		}
	}
	for i := 0; err == nil && value == nil && i < len(merged); i++ {
		value, err = r.lookUp(merged[i], key, depth+1)
	}
	return value, err
}

func (r *yamlReader) group(n *yaml.Node) error {
	list, err := r.lookUp(n, "targets", 0)
	if err != nil {
		return err
	}
	targets, err := r.content(list, yaml.SequenceNode)
	if err != nil {
		return err
	}
	g := group{labels: map[string]any{}}
	for _, t := range targets {
		if t = resolve(t); t.Kind != yaml.ScalarNode {
			return unexpected(t)
		}
		if !isNull(t) {
			r.addTarget(&g, t.Value)
		}
	}
	labels, err := r.lookUp(n, "labels", 0)
	if err != nil {
		return err
	}
	for _, name := range []string{"weight", "tier"} {
		value, err := r.lookUp(labels, name, 0)
		var v any
		switch {
		case err != nil:
			return err
		case value == nil:
			continue
		case value.Kind != yaml.ScalarNode || len(value.Value) > maxValue || value.Decode(&v) != nil:
			return unexpected(value)
		}
		g.labels[name] = v
	}
	return r.add(g)
}
