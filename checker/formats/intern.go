package formats

import (
	"strings"

	"github.com/cespare/xxhash/v2"
)

// scalarCacheSlots is the capacity of a scalarCache.
const scalarCacheSlots = 1 << 12

// scalarCache is a direct-mapped cache of cloned scalars: most keys and results repeat a recent
// one.
type scalarCache [scalarCacheSlots]struct {
	// hash is compared first, so that a miss does not load the value.
	hash uint64
	kept *value
}

// intern returns a clone of v, which may be nil. Callers must not modify the clone.
func (c *scalarCache) intern(v *value) *value {
	if v == nil {
		return nil
	}
	if v.kind == kindNil {
		return nilValue
	}
	hash := xxhash.Sum64String(v.text)
	slot := &c[hash%uint64(len(c))]
	if slot.hash != hash || slot.kept == nil || !slot.kept.equal(v) {
		slot.hash = hash
		slot.kept = new(v.clone())
	}
	return slot.kept
}

// interner converts values to the strings of a history, and interns them.
//
// Many stores keep only strings, and return "3" for 3 and "a" for :a. A string is therefore equal
// to any other value with the same text.
type interner struct {
	// known maps a text to its first occurrence.
	known map[string]internedText
	// mixed is the first text that occurred with two different types.
	mixed string
	// hasKeywords is set once a keyword was seen. A keyword is displayed differently from the
	// string that it equals.
	hasKeywords bool
	// detached is set once reading has ended, after which no value points into the input buffer.
	detached bool
}

// internedText is the form in which a text is displayed, and the type with which it first occurred.
type internedText struct {
	// shown is the text in the history. A keyword has its colon.
	shown string
	kind  kind
}

// namesMax is the maximum number of strings and numbers in interner.known. Without a limit, the map
// could grow by one entry per operation.
const namesMax = 1 << 14

// text returns the string that represents v in a history. The result does not point into the input
// buffer. A collection is represented by its EDN text.
func (n *interner) text(v *value) string {
	s := v.bytes()
	if !v.isName() {
		s = v.String()
	}
	t, known := n.known[s]
	if !known {
		if !n.detached {
			s = strings.Clone(s)
		}
		t = internedText{shown: s, kind: v.kind}
		if v.kind == kindKeyword {
			t.shown = ":" + s
			n.hasKeywords = true
		}
		// Once there are keywords, an entry determines how equal values are displayed, so the limit
		// no longer applies.
		if len(n.known) < namesMax || n.hasKeywords {
			n.known[s] = t
		}
	}
	if t.kind != v.kind && n.mixed == "" {
		n.mixed = t.shown
	}
	return t.shown
}

// key returns the text of a key, which is "" if there is none.
func (n *interner) key(v *value) string {
	if v == nil || v.kind == kindNil {
		return ""
	}
	return n.text(v)
}
