package formats

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"ordeal/internal/xslices"
)

// An envelope is a map that has the list of operations in one of its fields, at any depth:
//
//	{"settings": {"seed": 4}, "ops": [{"client": 0, "op": "put", ...}, ...]}
//
// It is read field by field, so its list may be as long as one at the top level. Its other fields count
// as headers. Several lists of operations may be parts of one history or different histories, so a second
// one is refused.

// envelopeReader reads the envelopes of one file.
type envelopeReader struct {
	*reader
	e    *ednReader
	take takeFunc
	// list is the name of the field whose operations have been taken, or nil.
	list *string
}

// isListedOperation reports whether v is an operation or an event. The name of an operation does not
// suffice, since the settings of a run have such names too.
func (r *reader) isListedOperation(v value) bool {
	for i := 0; v.kind == kindMap && i < len(v.items); i += 2 {
		switch r.lookupField(&v.items[i]).field {
		case fieldClient, fieldKey, fieldOutcome, fieldCall, fieldReturn:
			return r.hasOperation(&v, true /* nested */)
		}
	}
	return false
}

// listsOperations reports whether v is or contains a list with an operation.
func (r *reader) listsOperations(v value) bool {
	isList := v.kind == kindList && slices.ContainsFunc(v.items, r.isListedOperation)
	return isList || slices.ContainsFunc(v.items, r.listsOperations)
}

// nextListsOperations is listsOperations for the next value, of which it reads only as much as necessary,
// and consumes nothing. A value that precedes a plain operation is a header or an operation itself.
func (r *envelopeReader) nextListsOperations() bool {
	for e := r.e; ; e.fill() {
		ahead := newEDNFromString(e.window[e.pos:], e.json)
		v, _, _ := ahead.next() // the caller finds the error again
		switch {
		case v != nil && r.listsOperations(*v):
			v, _, _ = ahead.next()
			return v == nil || !r.isListedOperation(*v) || r.listsOperations(*v)
		case v != nil:
			return false
		// The value is incomplete, and open holds the items of its unclosed collections.
		case len(xslices.Filter(ahead.open, r.isListedOperation)) > 1, slices.ContainsFunc(ahead.open, r.listsOperations):
			return true
		case ahead.pos < len(ahead.window) || e.err != nil:
			return false
		}
	}
}

// readEnvelope reads the next value if it is an envelope, and reports whether it is.
func (r *envelopeReader) readEnvelope() (isEnvelope bool, _ *Broken) {
	if !r.nextListsOperations() || !r.e.enter("{") {
		return false, nil
	}
	for {
		key, closing, err := r.e.next()
		if closing == '}' {
			return true, nil
		}
		if key == nil {
			return true, r.e.broken(closing, err)
		}
		if broken := r.readField(strings.Clone(strings.TrimPrefix(key.text, ":"))); broken != nil {
			return true, broken
		}
	}
}

// readField reads the value of a field of an envelope.
func (r *envelopeReader) readField(name string) *Broken {
	e := r.e
	isIgnored := r.applyDeclared(name, fieldIgnored)
	if !isIgnored {
		if isEnvelope, broken := r.readEnvelope(); isEnvelope {
			return broken
		}
		if r.nextListsOperations() && e.enter("[(") {
			return e.eachItem(closingBracket(e.window[e.pos-1]), r.takeFrom(name))
		}
	}
	v, closing, err := e.next()
	switch {
	case v == nil:
		return e.broken(closing, err)
	case !isIgnored && (r.isListedOperation(*v) || r.listsOperations(*v)):
		r.skip(e.start, Unchecked{
			Text:         "operations in field " + strconv.Quote(name),
			Reason:       "they are outside the list of operations; move them into it",
			Flag:         "-fields=ignore=" + name,
			CouldHide:    true,
			CouldExplain: true,
		})
	default:
		r.skip(e.start, skippedMetadata)
	}
	return nil
}

// takeFrom returns the function that takes the operations of one list.
func (r *envelopeReader) takeFrom(name string) takeFunc {
	return func(v *value, source string, line int) error {
		const remedy = "if they form one history, join them in one list"
		switch r.list = cmp.Or(r.list, &name); {
		case r.list == &name:
			return r.take(v, source, line)
		case *r.list == name:
			return notUnderstood("several fields %q hold lists of operations: %s; otherwise give each its own file",
				name, remedy)
		}
		return notUnderstood("fields %q and %q both hold lists of operations: %s\nto check only %[1]q: %[4]s",
			*r.list, name, remedy, r.command("-fields=ignore="+name))
	}
}
