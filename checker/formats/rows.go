package formats

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
)

// This file turns a parsed map into a row. The same operation may be flat or nested, so these two
// maps yield the same name, key and argument:
//
//	{"op": "put", "key": "x", "value": 1}
//	{"input": {"op": "put", "key": "x", "value": 1}}
//
// A field that has no slot in the row is never dropped. It goes to row.extra, and is counted as
// unchecked input.

// row is one map of a file, indexed by the meanings of its fields. Its values are valid until the
// next map is read; see scalarCache.intern.
type row struct {
	// values holds the value for each meaning, or nil.
	values [fieldCount]*value
	// fieldNames holds the name that each of those fields has in the file.
	fieldNames [fieldCount]*fieldName
	// extra are the fields that no model checks.
	extra []extraField
	// padding holds the zeros in the fields that the operation does not use, with their meanings.
	padding []extraField
	// word is the name of the operation.
	*word
	// ofEtcd is set if the input is a request of etcd's robustness tests.
	ofEtcd bool
	// inRequest is set while the fields of the input are read.
	inRequest bool
	// source is the text that the row was parsed from.
	source string
	// eventPos has the place in the file. It has no time or index, which are parsed into the event.
	eventPos
}

// extraField is a field that no model checks. Its meaning is fieldUnknown, fieldIgnored or
// fieldExpiry.
type extraField struct {
	// name is the field's name in the file.
	name    string
	meaning field
	*value
}

// markUnknown marks a field as unknown because it has no meaning for this operation. The field
// moves to w.extra, unless it is missing or an empty string, in which case it is only cleared.
func (w *row) markUnknown(f field) {
	if v := w.values[f]; v != nil && (v.kind != kindString || v.text != "") {
		w.extra = append(w.extra, extraField{name: w.fieldNames[f].name, meaning: fieldUnknown, value: v})
	}
	w.values[f] = nil
}

// hasText reports whether the row has a field with the given text.
func (w *row) hasText(f field, text string) bool {
	return w.values[f] != nil && w.values[f].text == text
}

// readRow reads a map through the table of fields. It flattens the maps in the input, value and
// output fields into the row, and marks as unknown any field that its operation cannot have. The
// result is valid until the next call.
func (r *reader) readRow(v *value, source string, line int) *row {
	w := &r.row
	r.sharesLines = r.sharesLines || (w.line == int32(line) && w.file == r.file)
	*w = row{
		word:     noWord,
		source:   source,
		extra:    w.extra[:0],
		padding:  w.padding[:0],
		eventPos: eventPos{time: none, line: int32(line), ordinal: r.nextOrdinal, index: none, file: r.file},
	}
	r.nextOrdinal++

	r.addFields(w, v)
	w.values[fieldClient] = cmp.Or(w.values[fieldClient], w.values[fieldThread])
	in := w.values[fieldInput]
	if in != nil && isEtcd(in) {
		w.ofEtcd = true
		return w // etcd.go interprets the request
	}
	if in != nil && in.kind == kindMap {
		w.inRequest = true
		r.addFields(w, in)
		w.inRequest = false
	} else if w.values[fieldValue] == nil {
		w.values[fieldValue] = in
		w.fieldNames[fieldValue] = w.fieldNames[fieldInput]
	} else {
		w.markUnknown(fieldInput)
	}

	w.word = r.wordOf(w.values[fieldKind])
	if w.word == noWord && orNilValue(w.values[fieldValue]).isMicroOps() {
		w.word = txnWord // Elle does not require :f
	}
	if val := w.values[fieldValue]; val != nil && val.kind == kindMap && r.hasNestedFields(w, val) {
		w.values[fieldValue] = nil
		r.addFields(w, val)
	}

	r.readOutput(w)
	w.readExistence()
	hasOnlyKey := w.values[fieldKey] != nil && orNilValue(w.values[fieldValue]).isEmpty()
	if w.kind == checker.Remove && w.values[fieldCall] != nil && hasOnlyKey {
		w.word = deleteWord // it removes a key, not an element
	}

	// The value is unexplained if other fields already hold the result or the new value. The value
	// of an acquire may be its fence.
	valueIsResult := slices.Contains(observerKinds, w.kind) ||
		(w.kind == checker.Acquire && orNilValue(w.values[fieldValue]).isNumber())
	hasReadField := w.values[fieldRead] != nil && valueIsResult
	hasNewField := w.kind == checker.CAS && w.values[fieldNew] != nil
	if hasReadField || hasNewField {
		// Outside a request, a zero may itself be the result, and the other field something else.
		if hasNewField || in != nil || w.isDeclared(fieldRead) {
			w.dropZero(fieldValue)
		}
		w.markUnknown(fieldValue)
	}

	for f, v := range &w.values {
		if v != nil && fieldTable[f].opKinds != nil && !slices.Contains(fieldTable[f].opKinds, w.kind) {
			w.dropZero(field(f))
			w.markUnknown(field(f))
		}
	}
	w.dropPadding()
	return w
}

// hasNestedFields reports whether a map in the value field holds further fields of the operation
// rather than user data. That is the case if the operation is on a lock, which stores no data, or
// if the map has a key, an expiry or a revision.
func (r *reader) hasNestedFields(w *row, val *value) bool {
	for i := 0; i < len(val.items); i += 2 {
		f := r.lookupField(&val.items[i]).field
		switch {
		case f == fieldExpiry, f == fieldKey && w.values[fieldKey] == nil:
			return true
		case f == fieldVersion:
			// User data may have a version too, so it counts only next to a value.
			if val.at("value") != nilValue || val.at(":value") != nilValue {
				return true
			}
		case f.isRevision():
			return true
		}
	}
	return w.kind == checker.Acquire || w.kind == checker.Release
}

// readOutput reads the output field: a map of more fields, the outcome, or the result.
func (r *reader) readOutput(w *row) {
	out := w.values[fieldOutput]
	if out == nil {
		return
	}
	if out.kind == kindMap {
		r.addOutputFields(w, out)
		return
	}

	// A read may return a word such as "ok" as data, so the output of a read is its outcome only if
	// the result has another field, or if the output of an earlier operation was one.
	mayBeOutcome := r.outcomeInOutput || w.values[fieldValue] != nil || w.kind != checker.Get
	role := fieldRead
	switch {
	case out.isBool() && w.kind != checker.Get:
		role = fieldOk
	case w.values[fieldOutcome] == nil && mayBeOutcome && outcomeWords[plainWord(out)] != "":
		r.outcomeInOutput = true
		role = fieldOutcome
	}
	w.set(role, w.fieldNames[fieldOutput], out)
}

// addOutputFields adds the fields of the map in the output field to the row.
func (r *reader) addOutputFields(w *row, out *value) {
	// A value in the output is the result, so the argument is set aside while the output is read.
	argument := w.values[fieldValue]
	argumentName := w.fieldNames[fieldValue]
	ok := w.values[fieldOk]
	okName := w.fieldNames[fieldOk]
	w.values[fieldValue] = nil
	w.values[fieldOk] = nil

	r.addFields(w, out)
	if w.values[fieldRead] == nil {
		w.values[fieldRead] = w.values[fieldValue]
		w.fieldNames[fieldRead] = w.fieldNames[fieldValue]
		w.values[fieldValue] = nil
	}
	w.markUnknown(fieldValue)
	w.dropSwapped()
	if w.kind == checker.Get { // ok means found
		w.fieldNames[fieldFound] = cmp.Or(w.fieldNames[fieldFound], w.fieldNames[fieldOk])
		w.values[fieldFound] = cmp.Or(w.values[fieldFound], w.values[fieldOk])
		w.values[fieldOk] = nil
	}

	w.values[fieldValue] = argument
	w.fieldNames[fieldValue] = argumentName
	if w.values[fieldOk] == nil {
		w.values[fieldOk] = ok
		w.fieldNames[fieldOk] = okName
	}
}

// addFields adds the fields of a map to the row. A nil field is skipped, except where nil is an
// argument or a result.
func (r *reader) addFields(w *row, fields *value) {
	for i := 0; i+1 < len(fields.items); i += 2 {
		name := r.useField(&fields.items[i])
		v := &fields.items[i+1]
		f := name.field
		// Some names have two meanings, which their values distinguish.
		switch {
		case f == fieldOutcome && v.isBool():
			f = fieldOk
		case f == fieldOutcome && r.wordOf(v).kind != "":
			f = fieldKind
		case f == fieldKind && w.values[fieldOutcome] == nil && slices.Contains(eventWords, r.wordOf(v).f):
			f = fieldOutcome
		case f == fieldCall && v.isBool():
			f = fieldStart
		case w.inRequest:
			f = cmp.Or(requestFields[f], f)
		}
		// A nil field counts as missing, except where nil is a meaningful argument or result.
		nilIsMeaningful := (fieldValue <= f && f <= fieldNew) || f == fieldOutput
		if v.kind != kindNil || nilIsMeaningful {
			w.set(f, name, v)
		}
	}
}

// isDeclared reports whether -fields has given the meaning f to a field of the row.
func (w *row) isDeclared(f field) bool { return w.fieldNames[f] != nil && w.fieldNames[f].declared }

// set stores a field in the row. If the row already has a different value with the same meaning,
// set records the new value as an unknown field. A zero yields to a field that -fields declares.
func (w *row) set(f field, name *fieldName, v *value) {
	switch {
	case f <= fieldExpiry:
		w.extra = append(w.extra, extraField{name: name.name, meaning: f, value: v})
	case w.values[f] == nil:
		w.values[f] = v
		w.fieldNames[f] = name
	case f == fieldError: // Jepsen records both :error and :exception
		w.extra = append(w.extra, extraField{name: name.name, meaning: fieldIgnored, value: v})
		if !w.hasError() {
			w.values[f] = v
			w.fieldNames[f] = name
		}
	case w.values[f].equal(v):
	case f == fieldNode: // a node may have both a name and a host
		w.extra = append(w.extra, extraField{name: name.name, meaning: fieldIgnored, value: v})
	case name.declared && !w.isDeclared(f) && w.values[f].isZero():
		w.dropZero(f)
		w.set(f, name, v)
	case !name.declared && w.isDeclared(f) && v.isZero():
		w.padding = append(w.padding, extraField{name: name.name, meaning: f, value: v})
	default:
		w.extra = append(w.extra, extraField{name: name.name, meaning: fieldUnknown, value: v})
	}
}

// countRow counts a row and its unchecked fields, and reports whether any of those fields could
// affect the verdict.
func (r *reader) countRow(w *row) (doubtful bool) {
	r.rows++
	r.skipPadding(w)
	w.collectUnused()
	r.hasUnknownOps = r.hasUnknownOps || w.kind == ""
	for _, x := range w.extra {
		keyless := w.values[fieldKey] == nil && w.kind != ""
		if keyless && strings.EqualFold(x.name, "id") && r.declared[x.name] == fieldUnknown {
			x.meaning = fieldUnknown // it may name the object rather than the request
		}
		affects := r.skipField(x.name, x.meaning, x.value, int(w.line), w.source)
		doubtful = doubtful || affects
	}
	return doubtful
}

// quote returns the start of the text of a map, on one line. The result has at most 300 characters.
func quote(source string) string {
	oneLine := strings.Join(strings.Fields(source), " ")
	return fmt.Sprintf("%.300s", strings.TrimLeft(oneLine, ", "))
}

// missingFieldError returns the error for a row that lacks the required field f. If the row has an
// unknown field with a suitable value, the message suggests a command that maps the unknown field
// to f.
func (r *reader) missingFieldError(w *row, f field, fits func(*value) bool, problem string) error {
	err := fmt.Errorf("%s in %s", problem, quote(w.source))
	means := fieldTable[f].name
	for _, x := range w.extra {
		if x.meaning == fieldUnknown && fits(x.value) && (f == fieldKind || !r.namesOperation(x.value)) {
			err = notUnderstood("%v\nif field %q is the %s: %s",
				err, x.name, means, r.command("-fields="+means+"="+x.name))
		}
	}
	return err
}

// isTime reports whether v is a valid time.
func isTime(v *value) bool { return new(eventPos).parseTime(v, 1) == nil }
