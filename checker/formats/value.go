package formats

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
)

// kind is the type of an EDN value.
type kind uint8

const (
	kindNil kind = iota
	// kindAtom is a number, a symbol, a boolean or a character. Its text is the literal source
	// text.
	kindAtom
	// kindKeyword is a keyword; its text has no colon.
	kindKeyword
	kindString
	// kindList is a list, a vector or a set.
	kindList
	// kindMap holds alternating keys and values.
	kindMap
)

// value is an EDN value without its tags.
type value struct {
	kind kind
	// text is the content of a scalar, without quotes or escapes.
	text string
	// items holds the elements of a list, or the keys and values of a map.
	items []value
}

// nilValue is the shared nil value.
var nilValue = &value{}

// orNilValue returns v, or the nil value if v is a nil pointer, which stands for a missing field.
func orNilValue(v *value) *value { return cmp.Or(v, nilValue) }

// isAbsent reports whether v is nil or absentWord.
func (v *value) isAbsent() bool {
	return v.kind == kindNil || (v.kind == kindKeyword && v.text == absentWord)
}

// isBool reports whether v is a boolean.
func (v *value) isBool() bool {
	return v.kind == kindAtom && (v.text == "true" || v.text == "false")
}

// isPair reports whether v is a list of two items.
func (v *value) isPair() bool { return v.kind == kindList && len(v.items) == 2 }

// isTriple reports whether v is a list of three items.
func (v *value) isTriple() bool { return v.kind == kindList && len(v.items) == 3 }

// isEmptyMarker reports whether v is a keyword that denotes an empty queue or stack.
func (v *value) isEmptyMarker() bool {
	return v.kind == kindKeyword && (v.text == "empty" || v.text == "exhausted")
}

// isEmpty reports whether v is nil, an empty string or an empty collection.
func (v *value) isEmpty() bool { return v.text == "" && len(v.items) == 0 }

// equal reports whether two values are the same.
func (v *value) equal(o *value) bool {
	if v == o {
		return true
	}
	sameItem := func(a, b value) bool { return a.equal(&b) }
	return v.kind == o.kind && v.text == o.text && slices.EqualFunc(v.items, o.items, sameItem)
}

// clone returns a copy that shares no memory with the ednReader.
func (v *value) clone() value {
	c := value{kind: v.kind, text: strings.Clone(v.text)}
	c.items = append(c.items, v.items...)
	for i := range v.items {
		c.items[i] = v.items[i].clone()
	}
	return c
}

// isName reports whether v is a scalar that can serve as a name.
func (v *value) isName() bool {
	return v.kind == kindAtom || v.kind == kindKeyword || v.kind == kindString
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

// at returns the value at a path of keys in nested maps, or a nil value if the path does not exist.
func (v *value) at(path ...string) *value {
	for _, key := range path {
		v = orNilValue(v.get(key))
	}
	return v
}

// item returns item i of a list, or a nil value if there is none.
func (v *value) item(i int) *value {
	if v.kind != kindList || i >= len(v.items) {
		return nilValue
	}
	return &v.items[i]
}

// mapOf returns a map of alternating keys and values.
func mapOf(items ...value) *value { return &value{kind: kindMap, items: items} }

// pairOf returns the list [a b]. The items are shallow copies.
func pairOf(a, b *value) *value { return &value{kind: kindList, items: []value{*a, *b}} }

func stringOf(text string) value { return value{kind: kindString, text: text} }

func (v *value) isNumber() bool {
	_, ok := v.number()
	return ok
}

// number parses an integer, or a string that contains one.
func (v *value) number() (int64, bool) {
	if v.kind != kindAtom && v.kind != kindString {
		return 0, false
	}
	// Words are rejected early, because a failed ParseInt allocates an error.
	if v.text == "" || v.text[0] > '9' {
		return 0, false
	}
	n, err := strconv.ParseInt(v.text, 10, 64)
	return n, err == nil
}

// integer returns the value as a number, or 0.
func (v *value) integer() int64 {
	n, _ := strconv.ParseInt(v.text, 10, 64)
	return n
}

// String formats v as EDN on one line. Equal values have equal strings.
func (v *value) String() string {
	show := func(item value) string { return item.String() }
	switch v.kind {
	case kindNil:
		return "nil"
	case kindKeyword:
		return ":" + v.text
	case kindString:
		return `"` + escaper.Replace(v.text) + `"`
	case kindList:
		return formatList("[", v.items, "]", show)
	case kindMap:
		var pairs []string
		for pair := range slices.Chunk(v.items, 2) {
			pairs = append(pairs, formatList("", pair, "", show))
		}
		// Sorting makes the text independent of the order of the fields.
		slices.Sort(pairs)
		return "{" + strings.Join(pairs, " ") + "}"
	}
	return v.text
}

var escaper = strings.NewReplacer(`"`, `\"`, `\`, `\\`, "\n", `\n`, "\r", `\r`, "\t", `\t`)

// bytes returns the text of a scalar. As in Ordeal's own format, a string may be encoded in base64.
func (v *value) bytes() string {
	var decoded checker.Text
	if strings.HasPrefix(v.text, "b64:") && decoded.UnmarshalText([]byte(v.text)) == nil {
		return string(decoded)
	}
	return v.text
}
