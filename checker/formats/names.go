package formats

import (
	"encoding/base64"
	"strings"
)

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
