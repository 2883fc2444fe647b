package formats

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// kind is what a value of an edn file is.
type kind uint8

const (
	kindNil kind = iota
	// kindAtom is a number, a symbol, a boolean or a character: its text is what stands in the file.
	kindAtom
	// kindWord is a keyword; its text has no colon.
	kindWord
	kindString
	// kindList is a list, a vector or a set.
	kindList
	// kindMap holds keys and values in turn.
	kindMap
)

// value is a value of an edn file. Tags are left out.
type value struct {
	kind  kind
	text  string
	items []value
}

// absent says that a value stands for nothing.
func (v *value) absent() bool { return v.kind == kindNil || v.kind == kindWord && v.text == absentWord }

// truth says whether a value is true or false.
func (v *value) truth() bool {
	return v.kind == kindAtom && (v.text == "true" || v.text == "false")
}

// saysEmpty reports whether the result of a queue or a stack is a word for nothing.
func (v *value) saysEmpty() bool {
	return v.kind == kindWord && (v.text == "empty" || v.text == "exhausted")
}

// empty reports whether v is nil, an empty string or an empty collection.
func (v *value) empty() bool { return v.text == "" && len(v.items) == 0 }

// equal reports whether two values are the same.
func (v *value) equal(o *value) bool {
	return v == o || v.kind == o.kind && v.text == o.text && slices.EqualFunc(v.items, o.items, func(a, b value) bool { return a.equal(&b) })
}

// clone returns a copy that shares no memory with the ednReader.
func (v *value) clone() value {
	c := value{kind: v.kind, text: strings.Clone(v.text), items: append([]value(nil), v.items...)}
	for i := range v.items {
		c.items[i] = v.items[i].clone()
	}
	return c
}

// recent is a cache of cloned scalars: most keys and results repeat a recent one.
type recent [1 << 12]*value

// keep returns a clone of v, which may be nil. Callers must not modify the clone.
func (c *recent) keep(v *value) *value {
	if v == nil {
		return nil
	}
	if v.kind == kindNil {
		return nothing
	}
	slot := &c[xxhash.Sum64String(v.text)%uint64(len(c))]
	if *slot == nil || !(*slot).equal(v) {
		kept := v.clone()
		*slot = &kept
	}
	return *slot
}

// named says whether a value can be a name by itself.
func (v *value) named() bool {
	return v.kind == kindAtom || v.kind == kindWord || v.kind == kindString
}

// name returns what a keyword is called, or a string that stands for one, as in JSON.
func (v *value) name() (string, bool) {
	return strings.TrimPrefix(v.text, ":"), v.kind == kindWord || v.kind == kindString
}

// get returns the value of a field of a map, or nil.
func (v *value) get(key string) *value {
	for i := 0; v.kind == kindMap && i+1 < len(v.items); i += 2 {
		if v.items[i].text == key {
			return &v.items[i+1]
		}
	}
	return nil
}

// number reads an integer, or the text of one.
func (v *value) number() (int64, bool) {
	if v.kind != kindAtom && v.kind != kindString || v.text == "" || v.text[0] > '9' {
		return 0, false
	}
	n, err := strconv.ParseInt(v.text, 10, 64)
	return n, err == nil
}

// String prints the value as an edn file has it, on one line. That of equal values is equal.
func (v *value) String() string { return v.as("nil", " ", " ") }

// JSON prints the value as a JSON file has it.
func (v *value) JSON() string { return v.as("null", ",", ":") }

// as prints a value with the given text for nil, between items, and between keys and values.
func (v *value) as(null, between, colon string) string {
	var items []string
	for i := range v.items {
		if item := v.items[i].as(null, between, colon); v.kind == kindMap && i%2 == 1 {
			items[i/2] += colon + item
		} else {
			items = append(items, item)
		}
	}
	switch v.kind {
	case kindNil:
		return null
	case kindWord:
		return ":" + v.text
	case kindString:
		return `"` + escaper.Replace(v.text) + `"`
	case kindList:
		return "[" + strings.Join(items, between) + "]"
	case kindMap:
		return "{" + strings.Join(items, between) + "}"
	}
	return v.text
}

var escaper = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", `\n`, "\r", `\r`, "\t", `\t`)

// base64Prefix begins strings that hold bytes which a string of edn can't. As in checker's own files, a string that
// begins like this itself is encoded as well.
const base64Prefix = "b64:"

// names makes the strings of a history from values. Equal ones share their memory.
//
// Many stores keep text only, and return "3" for 3 and "a" for :a. So a string and another value that look the same are
// the same.
type names struct {
	known map[string]text
	// mixed is the first that occurred in both ways.
	mixed string
	// words is set once there was a keyword, whose text differs from that of the string it equals.
	words bool
}

type text struct {
	shown string
	kind  kind
}

// namesMax bounds the strings and numbers in names.known: a file may have as many as it has operations.
const namesMax = 1 << 14

// bytes returns the text of a scalar, decoded if it is in base64.
func (v *value) bytes() string {
	if coded, ok := strings.CutPrefix(v.text, base64Prefix); ok && v.kind == kindString {
		if raw, err := base64.StdEncoding.DecodeString(coded); err == nil {
			return string(raw)
		}
	}
	return v.text
}

func (n *names) text(v *value) string {
	s := v.bytes()
	if !v.named() {
		s = v.String()
	}
	t, known := n.known[s]
	if !known {
		s = strings.Clone(s)
		if t = (text{s, v.kind}); v.kind == kindWord {
			t.shown, n.words = ":"+s, true
		}
		if len(n.known) < namesMax || n.words {
			n.known[s] = t
		}
	}
	if t.kind != v.kind && n.mixed == "" {
		n.mixed = t.shown
	}
	return t.shown
}

// key returns the text of a key, which is "" if there is none.
func (n *names) key(v *value) string {
	if v == nil || v.kind == kindNil {
		return ""
	}
	return n.text(v)
}
