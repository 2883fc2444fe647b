package formats

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"ordeal/checker"
)

// This file turns a parsed map into a row, and a row into an event. The same operation may be flat
// or nested, so these two maps yield the same name, key and argument:
//
//	{"op": "put", "key": "x", "value": 1}
//	{"input": {"op": "put", "key": "x", "value": 1}}
//
// A field that finds no place in the row is never dropped. It goes to row.extra, and is counted as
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
	// word is the name of the operation.
	*word
	// inRequest is set while the fields of the input are read.
	inRequest bool
	// source is the text that the row was parsed from.
	source string
	eventPos
}

// extraField is a field that no model checks. Its meaning is fieldUnknown, fieldIgnored or
// fieldExpiry.
type extraField struct {
	name    string
	meaning field
	*value
}

// markUnknown marks a field as unknown because it has no meaning for this operation.
func (w *row) markUnknown(f field) {
	if v := w.values[f]; v != nil && (v.kind != kindString || v.text != "") {
		w.extra = append(w.extra, extraField{w.fieldNames[f].name, fieldUnknown, v})
	}
	w.values[f] = nil
}

// hasText reports whether the row has a field with the given text.
func (w *row) hasText(f field, text string) bool {
	return w.values[f] != nil && w.values[f].text == text
}

// orNilValue returns v, or the nil value if v is a nil pointer, which stands for a missing field.
func orNilValue(v *value) *value { return cmp.Or(v, nilValue) }

// readRow reads a map through the table of fields. It flattens the maps in the input, value and
// output fields into the row, and marks as unknown any field that its operation cannot have. The
// result is valid until the next call.
func (r *reader) readRow(v *value, source string, line int) *row {
	w := &r.row
	*w = row{
		word:     noWord,
		source:   source,
		extra:    w.extra[:0],
		eventPos: eventPos{time: none, line: int32(line), index: none, file: r.file},
	}
	r.addFields(w, v)
	w.values[fieldClient] = cmp.Or(w.values[fieldClient], w.values[fieldThread])
	if in := w.values[fieldInput]; in != nil && isEtcd(in) {
		return w
	} else if in != nil && in.kind == kindMap {
		w.inRequest = true
		r.addFields(w, in)
		w.inRequest = false
	} else if w.values[fieldValue] == nil {
		w.values[fieldValue], w.fieldNames[fieldValue] = in, w.fieldNames[fieldInput]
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
	if w.kind == checker.Remove && w.values[fieldCall] != nil && orNilValue(w.values[fieldValue]).isEmpty() &&
		w.values[fieldKey] != nil {
		w.word = deleteWord // it removes a key, not an element
	}
	// The value is unexplained if other fields already hold the result or the new value. The value
	// of an acquire may be its fence.
	valueIsResult := slices.Contains(observerKinds, w.kind) ||
		w.kind == checker.Acquire && orNilValue(w.values[fieldValue]).isNumber()
	if w.values[fieldRead] != nil && valueIsResult || w.kind == checker.CAS && w.values[fieldNew] != nil {
		w.markUnknown(fieldValue)
	}
	for f, v := range &w.values {
		if v != nil && fieldTable[f].opKinds != nil && !slices.Contains(fieldTable[f].opKinds, w.kind) {
			w.markUnknown(field(f))
		}
	}
	return w
}

// hasNestedFields reports whether a map in the value field holds further fields of the operation
// rather than user data. That is the case if the operation is on a lock, which stores no data, or
// if the map has a key, an expiry or a revision.
func (r *reader) hasNestedFields(w *row, val *value) bool {
	for i := 0; i < len(val.items); i += 2 {
		if f := r.lookupField(&val.items[i]).field; f == fieldExpiry || f == fieldKey && w.values[fieldKey] == nil ||
			fieldRevision <= f && f <= fieldIfVersion &&
				(f != fieldVersion || val.at("value") != nilValue || val.at(":value") != nilValue) {
			return true
		}
	}
	return w.kind == checker.Acquire || w.kind == checker.Release
}

// readOutput reads the output field: a map of more fields, the outcome, or the result.
func (r *reader) readOutput(w *row) {
	out, as := w.values[fieldOutput], fieldRead
	switch {
	case out == nil:
		return
	case out.kind == kindMap:
		// A value in the output is the result, so the argument is set aside while the output is
		// read.
		value := w.values[fieldValue]
		name := w.fieldNames[fieldValue]
		ok := w.values[fieldOk]
		w.values[fieldValue], w.values[fieldOk] = nil, nil
		r.addFields(w, out)
		if w.values[fieldRead] == nil {
			w.values[fieldRead], w.values[fieldValue] = w.values[fieldValue], nil
		}
		w.markUnknown(fieldValue)
		w.values[fieldValue], w.fieldNames[fieldValue] = value, name
		if w.kind == checker.Get { // ok means found
			w.values[fieldFound], w.values[fieldOk] = cmp.Or(w.values[fieldFound], w.values[fieldOk]), nil
		}
		w.values[fieldOk] = cmp.Or(w.values[fieldOk], ok)
		return
	case out.isBool() && w.kind != checker.Get:
		as = fieldOk
	case w.values[fieldOutcome] == nil &&
		(r.outcomeInOutput || w.values[fieldValue] != nil || w.kind != checker.Get) &&
		outcomeWords[plainWord(out)] != "":
		r.outcomeInOutput, as = true, fieldOutcome
	}
	w.set(as, w.fieldNames[fieldOutput], out)
}

// addFields adds the fields of a map to the row.
func (r *reader) addFields(w *row, fields *value) {
	for i := 0; i+1 < len(fields.items); i += 2 {
		as, v := r.lookupField(&fields.items[i]), &fields.items[i+1]
		f := as.field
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
		if v.kind != kindNil || fieldValue <= f && f <= fieldNew || f == fieldOutput {
			w.set(f, as, v)
		}
	}
}

// set stores a field in the row. If the row already has a different value with the same meaning,
// set records the new value as an unknown field.
func (w *row) set(f field, as *fieldName, v *value) {
	switch {
	case f <= fieldExpiry:
		w.extra = append(w.extra, extraField{as.name, f, v})
	case w.values[f] == nil:
		w.values[f], w.fieldNames[f] = v, as
	case f == fieldError: // Jepsen records both :error and :exception
		w.extra = append(w.extra, extraField{as.name, fieldIgnored, v})
		if !w.hasError() {
			w.values[f], w.fieldNames[f] = v, as
		}
	case !w.values[f].equal(v):
		w.extra = append(w.extra, extraField{as.name, fieldUnknown, v})
	}
}

// countRow counts a row and its unchecked fields, and reports whether any of those fields could
// affect the verdict.
func (r *reader) countRow(w *row) (doubtful bool) {
	r.rows++
	r.hasUnknownOps = r.hasUnknownOps || w.kind == ""
	for _, x := range w.extra {
		if w.values[fieldKey] == nil && w.kind != "" && strings.EqualFold(x.name, "id") &&
			r.declared[x.name] == fieldUnknown {
			x.meaning = fieldUnknown // it may name the object rather than the request
		}
		doubtful = r.skipField(x.name, x.meaning, x.value, int(w.line), w.source) || doubtful
	}
	return doubtful
}

// quote returns the start of the text of a map, on one line.
func quote(source string) string {
	return fmt.Sprintf("%.300s", strings.TrimLeft(strings.Join(strings.Fields(source), " "), ", "))
}

// missingFieldError returns the error for a row that lacks the required field f. If the row has an
// unknown field with a suitable value, the message suggests a command that maps the unknown field
// to f.
func (r *reader) missingFieldError(w *row, f field, fits func(*value) bool, problem string) error {
	err := fmt.Errorf("%s in %s", problem, quote(w.source))
	means := fieldTable[f].name
	for _, x := range w.extra {
		if x.meaning == fieldUnknown && fits(x.value) {
			err = notUnderstood("%v\nif field %q is the %s: %s",
				err, x.name, means, r.command("-fields="+means+"="+x.name))
		}
	}
	return err
}

func isTime(v *value) bool { return new(eventPos).parseTime(v, 1) == nil }

// parseRow parses one map: an event, or a whole operation with call and return times.
func (r *reader) parseRow(v *value, source string, line int) error {
	if v.kind != kindMap {
		return fmt.Errorf("invalid event: want a map, got %.60s", v)
	}
	w := r.readRow(v, source, line)
	typ := r.wordOf(w.values[fieldOutcome]).eventType
	// A read that reports "not found" as its status or error has succeeded, and found the key
	// absent.
	if w.kind == checker.Get && (typ == typeOK || typ != typeInvoke && w.values[fieldCall] != nil) &&
		(w.isNotFound(fieldOutcome) || w.isNotFound(fieldError)) {
		w.values[fieldFound], w.values[fieldError], w.values[fieldOk] = falseValue, nil, nil
		w.values[fieldOutcome] = new(stringOf(typeOK))
	}
	switch {
	case w.values[fieldCall] != nil && typ != typeInvoke:
		return r.parseOperation(w)
	case w.values[fieldReturn] != nil && w.values[fieldOutcome] == nil:
		return r.missingFieldError(w, fieldCall, isTime, "missing call time")
	case w.values[fieldStart] != nil &&
		(orNilValue(w.values[fieldValue]).isAbsent() || w.values[fieldValue].item(1).kind == kindKeyword):
		r.exported = true
		return nil // WriteEDN emits this for other checkers, to mark a register as initially empty
	}
	return r.parseEvent(w, typ)
}

// parseEvent reads the invocation or the completion of an operation.
func (r *reader) parseEvent(w *row, typ string) error {
	if w.values[fieldClient] == nil {
		return r.missingFieldError(w, fieldClient, (*value).isName, "missing :process")
	}
	client := r.clientOf(w.values[fieldClient], typ, w.word, int(w.line))
	switch outcome := w.values[fieldOutcome]; {
	case client == nil:
		return nil
	case outcome == nil:
		return r.missingFieldError(w, fieldOutcome, (*value).isName, "missing :type, such as :invoke or :ok,")
	case typ == "":
		likely := typeInvoke // the first event of a file
		if r.events > 0 {
			likely = typeOK
		}
		return r.unknownOutcomeError(outcome, likely)
	}
	w.markUnknown(fieldCall)
	w.markUnknown(fieldReturn)
	if typ == typeOK && w.hasText(fieldOk, "false") && (w.kind == checker.CAS || w.kind == checker.Acquire) {
		typ = typeFail
	} else if typ == typeOK && w.hasText(fieldOk, "false") {
		w.markUnknown(fieldOk)
	}
	if typ == typeOK && w.hasError() {
		w.markUnknown(fieldError)
	}
	e := event{eventPos: w.eventPos, client: client, typ: typ, revisions: w.revisions()}
	if at := w.values[fieldTime]; at != nil && at.text != "-1" { // jepsen.history's value for no time
		if err := e.parseTime(at, w.fieldNames[fieldTime].unit); err != nil {
			return fmt.Errorf("invalid :time %.60s: %w", at, err)
		}
	}
	if n, ok := orNilValue(w.values[fieldIndex]).number(); ok && n >= 0 && n <= math.MaxInt32 {
		e.index = int32(n)
	} else if !w.hasText(fieldIndex, "-1") {
		w.markUnknown(fieldIndex)
	}
	if err := r.parseBody(w, &e); err != nil {
		return err
	}
	for i := 0; i < len(w.extra) && (typ == typeInfo || typ == typeFail); i++ {
		w.extra[i].meaning = fieldIgnored // the invocation has the arguments, and there is no result
	}
	e.hasUnchecked = r.countRow(w)
	return r.add(&e)
}

// unknownOutcomeError returns the error for an event type or outcome that is not in the table, and
// suggests a meaning.
func (r *reader) unknownOutcomeError(v *value, likely string) error {
	return notUnderstood("unknown :type %.60s: want :invoke, :ok, :fail or :info\nif it means %s: %s",
		v, likely, r.command("-ops="+r.wordOf(v).f+"="+likely))
}

// hasError reports whether the row has an error, rather than a value such as "" or "OK".
func (w *row) hasError() bool {
	v := w.values[fieldError]
	if v == nil {
		return false
	}
	text := plainWord(v)
	noError := slices.Contains(nilWords, text) || slices.Contains([]string{"false", "0", typeOK}, text)
	return len(v.items) > 0 || !noError
}

var falseValue = &value{kind: kindAtom, text: "false"}

// isNotFound reports whether a field reports that the key was absent.
func (w *row) isNotFound(f field) bool {
	return w.values[f] != nil && slices.Contains(notFoundWords, plainWord(w.values[f]))
}

// parseBody reads the name of the operation, and its argument or result, into an event whose type
// is set.
func (r *reader) parseBody(w *row, e *event) error {
	e.word = w.word
	if e.f == "" {
		return r.missingFieldError(w, fieldKind, (*value).isName, "missing operation name, such as :f :read,")
	}
	e.value = orNilValue(w.values[fieldValue])
	e.noValue = w.values[fieldValue] == nil && w.values[fieldFound] == nil
	if w.values[fieldExpect] != nil || w.values[fieldNew] != nil {
		from := w.values[fieldExpect]
		to := cmp.Or(w.values[fieldNew], w.values[fieldValue])
		e.value = pairOf(orNilValue(from), orNilValue(to))
		e.noValue = from == nil || to == nil
	}
	if found := w.values[fieldRead]; found != nil && e.typ != typeInvoke {
		e.value, e.noValue = found, false
	}
	if w.hasText(fieldFound, "false") && w.kind != checker.CAS {
		e.value = nilValue
	}
	if at := w.values[fieldOffset]; at != nil && e.typ != typeInvoke {
		e.value = pairOf(at, e.value)
	}
	e.final = w.hasText(fieldFinal, "true")
	err := r.parseMicroOps(e)
	e.key = r.intern(w.values[fieldKey])
	e.value = r.intern(e.value)
	e.errValue = r.intern(w.values[fieldError])
	e.observed = r.intern(cmp.Or(w.values[fieldObserved], w.values[fieldFence]))
	if e.typ == typeFail && e.observed == nil && w.reportsMismatch() {
		e.observed = somethingElse
	}
	return err
}

// somethingElse is the observed value of a cas that only reports that it did not swap.
var somethingElse = &value{kind: kindKeyword, text: unknownWord}

// reportsMismatch reports whether a cas has the result false. Without a separate outcome or
// output, a field such as "success" may instead mean that the request failed.
func (w *row) reportsMismatch() bool {
	return w.kind == checker.CAS && w.hasText(fieldOk, "false") && !w.hasError() &&
		(w.values[fieldOutput] != nil || outcomeWords[plainWord(orNilValue(w.values[fieldOutcome]))] == typeOK)
}

func pairOf(a, b *value) *value { return &value{kind: kindList, items: []value{*a, *b}} }
