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
}

type text struct {
	shown string
	kind  kind
}

func (n *names) text(v *value) string {
	s := v.text
	switch v.kind {
	case kindString:
		if coded, ok := strings.CutPrefix(s, base64Prefix); ok {
			if raw, err := base64.StdEncoding.DecodeString(coded); err == nil {
				s = string(raw)
			}
		}
	case kindAtom, kindWord:
	default:
		s = v.String()
	}
	t, known := n.known[s]
	if !known {
		t = text{strings.Clone(s), v.kind}
		s = t.shown
		if v.kind == kindWord {
			t.shown = ":" + t.shown
		}
		n.known[s] = t
	}
	if t.kind != v.kind && n.mixed == "" {
		n.mixed = t.shown
	}
	return t.shown
}
