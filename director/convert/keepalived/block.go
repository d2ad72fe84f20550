package keepalived

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// node is a statement and the block below it.
type node struct {
	convert.Position
	text  string
	words []string // text split at white space, without double quotes; at least one
	cond  string
	order int // its index in the body of its block

	block bool
	body  []*node
	place map[string]int // by keyword: 1 + the index of its last statement in body
	end   []string       // comments before the closing brace
	emit.Comments
}

func (n *node) key() string { return n.words[0] }

// arg returns an argument of the statement, or "". A missing statement (nil) has
// none.
func (n *node) arg(i int) string {
	if n != nil && i+1 < len(n.words) {
		return n.words[i+1]
	}
	return ""
}

// comments returns the comments above and after the statement, and removes them
// from the node so that they are written only once.
func (n *node) comments() []string {
	if n == nil {
		return nil
	}
	return n.Take()
}

// allComments is like comments, but includes the comments of all nodes below.
func (n *node) allComments() []string {
	list := n.comments()
	for _, c := range n.body {
		list = append(list, c.allComments()...)
	}
	list = append(list, n.end...)
	n.end = nil
	return list
}

// last returns the last statement of a block with one of the keywords, or nil.
// keepalived also uses the last one.
func (n *node) last(keys ...string) *node {
	place := 0
	for _, key := range keys {
		place = max(place, n.place[key])
	}
	if place == 0 {
		return nil
	}
	return n.body[place-1]
}

func (n *node) add(c *node) {
	if n.place == nil {
		n.place = make(map[string]int)
	}
	c.order = len(n.body)
	n.body = append(n.body, c)
	n.place[c.key()] = len(n.body)
}

func (n *node) all(keys ...string) []*node {
	return slices.DeleteFunc(slices.Clone(n.body), func(c *node) bool { return !slices.Contains(keys, c.key()) })
}

// entries returns the statements of all blocks with one of the keywords.
func (n *node) entries(keys ...string) (list []*node) {
	for _, c := range n.all(keys...) {
		list = append(list, c.body...)
	}
	return list
}

const maxNesting = 64

func (im *importer) tree(list []statement) *node {
	root := &node{block: true, words: []string{""}}
	open := []*node{root}
	var above []string
	for _, l := range list {
		top := open[len(open)-1]
		if strings.Contains(l.comment, "auth_pass") {
			l.comment = "" // a password that is commented out is still a secret
		}
		switch {
		case l.only && l.comment == "":
		case l.only:
			above = append(above, l.comment)
		case l.text == "{":
			opened := top
			if len(top.body) > 0 {
				opened = top.body[len(top.body)-1]
			}
			if opened == top || opened.block || len(open) > maxNesting {
				im.Dropped(l.Position, "{ opens a block without a name; its content isn't imported")
				opened = &node{Position: l.Position, words: []string{"{"}}
			}
			opened.Above = append(opened.Above, above...)
			opened.block, above = true, nil
			if l.comment != "" {
				opened.After = strings.TrimSpace(opened.After + " " + l.comment)
			}
			open = append(open, opened)
		case l.text == "}":
			top.end = append(top.end, above...)
			if l.comment != "" {
				top.end = append(top.end, l.comment)
			}
			above = nil
			if len(open) == 1 {
				im.Dropped(l.Position, "} without an open block; ignored")
				continue
			}
			open = open[:len(open)-1]
		default:
			n := &node{Position: l.Position, text: l.text, words: split(l.text), cond: l.cond}
			if len(n.words) == 0 {
				continue
			}
			n.Above, n.After, above = above, l.comment, nil
			if im.condition(top, n) && !im.repeats(top, n) {
				top.add(n)
			}
			if len(n.words) > 1 && slices.Contains(lists, n.key()) {
				im.noteDropped(n, "%q isn't imported; write it between { and }", n.arg(0))
			}
		}
	}
	root.end = append(root.end, above...)
	if len(open) > 1 && !im.cut {
		n := open[len(open)-1]
		im.Dropped(n.Position, "%s: the closing } of this block is missing", n.key())
	}
	return root
}

// lists are the keywords that have their entries in a block, and no argument.
var lists = strings.Fields("virtual_ipaddress virtual_ipaddress_excluded virtual_routes virtual_rules unicast_peer " +
	"track_interface track_script track_process notification_email")

// firstCounts are the keywords of which keepalived uses the first statement of a block, and not the last.
var firstCounts = strings.Fields("notify notify_master notify_backup notify_fault notify_stop notify_up notify_down " +
	"quorum_up quorum_down lvs_sync_daemon lvs_sync_daemon_interface process name")

// repeats reports whether keepalived ignores a statement because of an earlier one of its block, and then adds a note.
func (im *importer) repeats(block, n *node) bool {
	before := block.last(n.key())
	ignored := before != nil && (slices.Contains(firstCounts, n.key()) ||
		n.key() == "state" && before.arg(0) == "MASTER" || n.key() == "weight" && block.key() == "vrrp_track_process")
	if ignored && !slices.Equal(n.words, before.words) {
		im.noteDropped(n, "keepalived uses the value in line %d and ignores this line; so does the output", before.Line)
	}
	return ignored
}

// condition reports whether a conditional line is used. Conditional lines hold
// with one configuration ID only; the importer uses all of them. If a keyword
// can have only one value, the first conditional line wins.
func (im *importer) condition(block, n *node) bool {
	if n.cond == "" {
		return true
	}
	_, err := netip.ParseAddr(n.key())
	single := err != nil && len(n.words) > 1 && !slices.Contains(repeated, n.key())
	if before := block.last(n.key()); single && before != nil && before.cond != "" {
		im.Dropped(n.Position, "@%s: the output has %s from line %d; "+
			"this line is for a different configuration id", n.cond, n.key(), before.Line)
		return false
	}
	im.Dropped(n.Position, "@%s: this line is for one configuration id only; the output has it for all directors", n.cond)
	return true
}

// repeated are the keywords that may occur more than once.
var repeated = []string{
	"unicast_src_ip", "mcast_src_ip", "real_server", "virtual_server", "virtual_server_group", "vrrp_instance",
	"vrrp_script", "vrrp_sync_group", "fwmark",
}

// split splits a line at white space, as keepalived does for everything except
// scripts and patterns: double quotes protect white space, and there is no
// escape character.
func split(text string) []string {
	var words []string
	for rest := strings.TrimSpace(text); rest != ""; rest = strings.TrimSpace(rest) {
		var word string
		if inner, ok := strings.CutPrefix(rest, `"`); ok {
			word, rest, _ = strings.Cut(inner, `"`)
		} else if i := strings.IndexAny(rest, " \""); i >= 0 {
			word, rest = rest[:i], rest[i:]
		} else {
			word, rest = rest, ""
		}
		words = append(words, word)
	}
	return words
}

// escaped splits a line at white space, as keepalived does for scripts and
// patterns: single and double quotes protect white space, and a backslash
// escapes.
func escaped(text string) []string {
	var words []string
	var word strings.Builder
	var quote byte
	began := false
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '\\' && i+1 < len(text):
			n, r := unescape(text[i+1:])
			i += n
			word.WriteString(r)
			began = true
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, began = c, true
		case quote == 0 && c == ' ':
			if began {
				words = append(words, word.String())
			}
			word.Reset()
			began = false
		default:
			word.WriteByte(c)
			began = true
		}
	}
	if began {
		words = append(words, word.String())
	}
	return words
}

// unescape decodes the text after a backslash, such as n or x41. n is its length.
func unescape(s string) (n int, r string) {
	s = s[:min(8, len(s))]
	c, multibyte, left, err := strconv.UnquoteChar(`\`+s, 0)
	if err != nil { // any other character stands for itself
		return 1, s[:1]
	}
	n = len(s) - len(left)
	switch {
	case c == 0:
		return n, ""
	case !multibyte: // perhaps a part of a character
		return n, string([]byte{byte(c)})
	}
	return n, string(c)
}
