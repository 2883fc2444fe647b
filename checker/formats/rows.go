package formats

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"ordeal/checker"
)

// row is one map of a file, indexed by the meanings of its fields. Its values are valid until the
// next map is read; see scalarCache.intern.
type row struct {
	// of holds the value for each meaning, or nil. fieldNames holds the field's name in the file.
	of [fieldCount]*value
	as [fieldCount]*fieldName
	// extra are the fields that no model checks.
	extra []extraField
	// f is the name of the operation after applying -ops, and kind is its meaning.
	f    string
	kind checker.OpKind
	// request is set while the fields of the input are read.
	request bool
	// all is the map that the row was parsed from.
	all *value
	mark
}

type extraField struct {
	name  string
	means field
	*value
}

// markUnknown marks a field as unknown because it has no meaning for this operation.
func (w *row) markUnknown(f field) {
	if v := w.of[f]; v != nil && (v.kind != kindString || v.text != "") {
		w.extra = append(w.extra, extraField{w.as[f].name, fieldUnknown, v})
	}
	w.of[f] = nil
}

// is reports whether the row has a field with the given text.
func (w *row) is(f field, text string) bool { return w.of[f] != nil && w.of[f].text == text }

func orNothing(v *value) *value { return cmp.Or(v, nilValue) }

// readRow reads a map through the table of fields.
func (r *reader) readRow(v *value, line int) *row {
	w := &r.row
	*w = row{all: v, extra: w.extra[:0], mark: mark{time: none, line: int32(line), index: none, file: r.file}}
	r.put(w, v)
	w.of[fieldClient] = cmp.Or(w.of[fieldClient], w.of[fieldThread])
	if in := w.of[fieldInput]; in != nil && isEtcd(in) {
		return w
	} else if in != nil && in.kind == kindMap {
		w.request = true
		r.put(w, in)
		w.request = false
	} else if w.of[fieldValue] == nil {
		w.of[fieldValue], w.as[fieldValue] = in, w.as[fieldInput]
	} else {
		w.markUnknown(fieldInput)
	}
	w.f = r.word(w.of[fieldKind])
	w.kind = verbs[w.f]
	if val := w.of[fieldValue]; val != nil && val.kind == kindMap && r.nests(w, val) {
		w.of[fieldValue] = nil
		r.put(w, val)
	}
	r.output(w)
	_, isNumber := orNothing(w.of[fieldValue]).number() // the value of an acquire may be its fence
	if w.of[fieldRead] != nil && (slices.Contains(observers, w.kind) || w.kind == checker.Acquire && isNumber) ||
		w.kind == checker.CAS && w.of[fieldNew] != nil {
		w.markUnknown(fieldValue)
	}
	for f := range fieldTable {
		if only := fieldTable[f].only; w.of[f] != nil && only != nil && !slices.Contains(only, w.kind) {
			w.markUnknown(field(f))
		}
	}
	return w
}

// nests reports whether a map in the value field holds more fields rather than data: it belongs to
// a lock, which stores no data, or it has a key, an expiry or a revision.
func (r *reader) nests(w *row, val *value) bool {
	for i := 0; i < len(val.items); i += 2 {
		if f := r.field(&val.items[i]).field; f == fieldExpiry || f == fieldKey && w.of[fieldKey] == nil ||
			fieldRevision <= f && f <= fieldIfVersion && (f != fieldVersion || val.at("value") != nilValue || val.at(":value") != nilValue) {
			return true
		}
	}
	return w.kind == checker.Acquire || w.kind == checker.Release
}

// output reads the output field: a map of more fields, the outcome, or the result.
func (r *reader) output(w *row) {
	out, as := w.of[fieldOutput], fieldRead
	switch {
	case out == nil:
		return
	case out.kind == kindMap:
		value, name, ok := w.of[fieldValue], w.as[fieldValue], w.of[fieldOk]
		w.of[fieldValue], w.of[fieldOk] = nil, nil
		r.put(w, out)
		if w.of[fieldRead] == nil {
			w.of[fieldRead], w.of[fieldValue] = w.of[fieldValue], nil
		}
		w.markUnknown(fieldValue)
		if w.of[fieldValue], w.as[fieldValue] = value, name; w.kind == checker.Get { // ok means found
			w.of[fieldFound], w.of[fieldOk] = cmp.Or(w.of[fieldFound], w.of[fieldOk]), nil
		}
		w.of[fieldOk] = cmp.Or(w.of[fieldOk], ok)
		return
	case out.isBool() && w.kind != checker.Get:
		as = fieldOk
	case w.of[fieldOutcome] == nil && outcomeWords[plainWord(out)] != "" && (r.endsInOutput || w.of[fieldValue] != nil || w.kind != checker.Get):
		r.endsInOutput, as = true, fieldOutcome
	}
	w.set(as, w.as[fieldOutput], out)
}

// put adds the fields of a map to the row.
func (r *reader) put(w *row, fields *value) {
	for i := 0; i+1 < len(fields.items); i += 2 {
		as, v := r.field(&fields.items[i]), &fields.items[i+1]
		f := as.field
		// Some names have two meanings, which their values distinguish.
		switch {
		case f == fieldOutcome && v.isBool():
			f = fieldOk
		case f == fieldOutcome && verbs[r.word(v)] != "":
			f = fieldKind
		case f == fieldKind && w.of[fieldOutcome] == nil && slices.Contains(eventWords, r.word(v)):
			f = fieldOutcome
		case f == fieldCall && v.isBool():
			f = fieldStart
		case w.request:
			f = cmp.Or(requested[f], f)
		}
		if v.kind != kindNil || fieldValue <= f && f <= fieldNew || f == fieldOutput {
			w.set(f, as, v)
		}
	}
}

// set stores a field. Of two different values with the same meaning, the second is unknown.
func (w *row) set(f field, as *fieldName, v *value) {
	switch {
	case f <= fieldExpiry:
		w.extra = append(w.extra, extraField{as.name, f, v})
	case w.of[f] == nil:
		w.of[f], w.as[f] = v, as
	case !w.of[f].equal(v):
		w.extra = append(w.extra, extraField{as.name, fieldUnknown, v})
	}
}

// account counts a row and its unchecked fields, and reports whether any of them can matter.
func (r *reader) account(w *row) (doubtful bool) {
	r.rows++
	for _, x := range w.extra {
		if w.of[fieldKey] == nil && w.kind != "" && strings.EqualFold(x.name, "id") && r.Fields[x.name] == fieldUnknown {
			x.means = fieldUnknown // it may name the object rather than the request
		}
		doubtful = r.skipField(x.name, x.means, x.value, int(w.line), func() string { return r.show(w.all) }) || doubtful
	}
	return doubtful
}

// show prints a value in the syntax of the file.
func (r *reader) show(v *value) string {
	if r.Format == JSON {
		return v.JSON()
	}
	return v.String()
}

// missingField returns the error for a row without a required field. If the row has an unknown field whose
// value fits, the message ends in the command that maps it.
func (r *reader) missingField(w *row, f field, fits func(*value) bool, problem string) error {
	err, means := errors.New(problem), fieldTable[f].name
	for _, x := range w.extra {
		if x.means == fieldUnknown && fits(x.value) {
			err = &NotUnderstoodError{fmt.Sprintf("%v\nif field %q is the %s: %s", err, x.name, means, r.command("-fields="+means+"="+x.name))}
		}
	}
	return err
}

func isTime(v *value) bool { return new(mark).readTime(v, 1) == nil }

// take parses one map: an event, or a whole operation with call and return times.
func (r *reader) take(v *value, line int) error {
	if v.kind != kindMap {
		return fmt.Errorf("invalid event: want a map, got %.60s", v)
	}
	w := r.readRow(v, line)
	typ := outcomeWords[r.word(w.of[fieldOutcome])]
	switch {
	case w.of[fieldCall] != nil && typ != typeInvoke:
		return r.operation(w)
	case w.of[fieldReturn] != nil && w.of[fieldOutcome] == nil:
		return r.missingField(w, fieldCall, isTime, "missing call time in operation "+r.show(v))
	case w.of[fieldStart] != nil && (orNothing(w.of[fieldValue]).absent() || w.of[fieldValue].item(1).kind == kindWord):
		return nil // WriteEDN emits this for other checkers, to mark a register as initially empty
	}
	return r.event(w, typ)
}

// event reads the invocation or the completion of an operation.
func (r *reader) event(w *row, typ string) error {
	if w.of[fieldClient] == nil {
		return r.missingField(w, fieldClient, (*value).isName, fmt.Sprintf("missing :process in event %.200s", r.show(w.all)))
	}
	client, isClient := r.client(w.of[fieldClient], typ, w.f, int(w.line))
	switch outcome := w.of[fieldOutcome]; {
	case !isClient:
		return nil
	case outcome == nil:
		return r.missingField(w, fieldOutcome, (*value).isName, "missing :type: want :invoke, :ok, :fail or :info")
	case typ == "":
		return r.unknownEnding(outcome, map[bool]string{false: typeInvoke, true: typeOK}[r.pairs.events > 0])
	}
	w.markUnknown(fieldCall)
	w.markUnknown(fieldReturn)
	if typ == typeOK && w.is(fieldOk, "false") && (w.kind == checker.CAS || w.kind == checker.Acquire) {
		typ = typeFail
	} else if typ == typeOK && w.is(fieldOk, "false") {
		w.markUnknown(fieldOk)
	}
	if typ == typeOK && w.hasError() {
		w.markUnknown(fieldError)
	}
	e := event{mark: w.mark, client: client, typ: typ, revisions: w.revisions()}
	if at := w.of[fieldTime]; at != nil && at.text != "-1" { // jepsen.history's value for no time
		if err := e.readTime(at, w.as[fieldTime].unit); err != nil {
			return fmt.Errorf("invalid :time %.60s: %w", at, err)
		}
	}
	if n, ok := orNothing(w.of[fieldIndex]).number(); ok && n >= 0 && n <= math.MaxInt32 {
		e.index = int32(n)
	} else if !w.is(fieldIndex, "-1") {
		w.markUnknown(fieldIndex)
	}
	if err := r.body(w, &e); err != nil {
		return err
	}
	e.doubtful = r.account(w)
	return r.add(&e)
}

// unknownEnding returns the error for an event type or outcome that is not in the table, and
// suggests a meaning.
func (r *reader) unknownEnding(v *value, likely string) error {
	return &NotUnderstoodError{fmt.Sprintf("unknown :type %.60s: want :invoke, :ok, :fail or :info\nif it means %s: %s",
		v, likely, r.command("-ops="+r.word(v)+"="+likely))}
}

// hasError reports whether the row has an error.
func (w *row) hasError() bool {
	return !orNothing(w.of[fieldError]).empty() && !w.is(fieldError, "false")
}

// body reads the name of the operation, and its argument or result, into an event whose type is
// set.
func (r *reader) body(w *row, e *event) error {
	if e.f = w.f; e.f == "" {
		return r.missingField(w, fieldKind, (*value).isName, fmt.Sprintf("missing operation name, such as :f :read, in %.200s", r.show(w.all)))
	}
	e.value = orNothing(w.of[fieldValue])
	e.bare = w.of[fieldValue] == nil && w.of[fieldFound] == nil
	if w.of[fieldExpect] != nil || w.of[fieldNew] != nil {
		from, to := w.of[fieldExpect], cmp.Or(w.of[fieldNew], w.of[fieldValue])
		e.value, e.bare = pairOf(orNothing(from), orNothing(to)), from == nil || to == nil
	}
	if found := w.of[fieldRead]; found != nil && e.typ != typeInvoke {
		e.value, e.bare = found, false
	}
	if w.is(fieldFound, "false") && w.kind != checker.CAS {
		e.value = nilValue
	}
	if at := w.of[fieldOffset]; at != nil && e.typ != typeInvoke {
		e.value = pairOf(at, e.value)
	}
	e.final = w.is(fieldFinal, "true")
	err := r.transaction(e)
	e.key, e.value, e.note = r.keep(w.of[fieldKey]), r.keep(e.value), r.keep(w.of[fieldError])
	e.saw = r.keep(cmp.Or(w.of[fieldSaw], w.of[fieldFence]))
	return err
}

func pairOf(a, b *value) *value { return &value{kind: kindList, items: []value{*a, *b}} }

// anonymous is the client of whole operations that have no client field.
var anonymous = &value{kind: kindAtom, text: "0"}

// operation parses a whole operation, as in porcupine's format.
func (r *reader) operation(w *row) error {
	c := call{in: nilValue, out: nilValue, outcome: checker.Unknown, began: w.mark}
	var isClient bool
	if c.client, isClient = r.client(cmp.Or(w.of[fieldClient], anonymous), typeOK, w.f, int(w.line)); !isClient {
		return nil
	}
	if err := c.times(w); err != nil {
		return err
	}
	if at := w.of[fieldTime]; at != nil && (!isTime(at) || w.of[fieldReturn] == nil) {
		// the field may be the return time under another name
		w.markUnknown(fieldTime)
	}
	revisions := w.revisions()
	c.doubtful = r.account(w)
	if in := w.of[fieldInput]; in != nil && isEtcd(in) {
		request := c
		r.etcd = append(r.etcd, etcdRecord{&request, r.keep(in), r.keep(w.of[fieldOutput])})
		return nil
	}
	typ, err := r.ended(w, c.ended.line != 0)
	began, end := event{mark: c.began, typ: typeInvoke}, event{mark: c.ended, typ: typ, revisions: revisions}
	if began.value = nilValue; err == nil && w.kind != checker.Get {
		err = r.body(w, &began)
	}
	if err = cmp.Or(err, r.body(w, &end)); err != nil {
		return err
	}
	began.f, began.saw = end.f, nil
	c.begin(&began)
	c.end(&end)
	r.pairs.record(&c)
	return nil
}

// times reads the times of the call and the return.
func (c *call) times(w *row) error {
	if err := c.began.readTime(w.of[fieldCall], w.as[fieldCall].unit); err != nil {
		return fmt.Errorf("invalid call time %.60s: %w", w.of[fieldCall], err)
	}
	ret := w.of[fieldReturn]
	if ret == nil {
		return nil
	}
	ended := w.mark
	switch err := ended.readTime(ret, w.as[fieldReturn].unit); {
	case errors.Is(err, errNoTime):
		return fmt.Errorf("invalid return time %.60s: %w", ret, err)
	case err != nil || ended.time <= 0 && ended.compare(&c.began) < 0:
		// tools write the maximum time, zero or a negative time for an operation that never
		// returned
		return nil
	case ended.compare(&c.began) < 0:
		return fmt.Errorf("return time %s precedes call time %s", ret, w.of[fieldCall])
	}
	c.ended, c.outcome = ended, checker.Ok
	return nil
}

// ended returns the type of the completion of a whole operation. An operation that did not succeed
// may have taken effect, except for a compare-and-set that reports that it did not swap.
func (r *reader) ended(w *row, returned bool) (string, error) {
	typ, status := typeOK, w.of[fieldOutcome]
	if status != nil {
		typ = ending(r.word(status))
	}
	switch {
	case w.hasError():
		return typeInfo, nil
	case typ == "":
		return "", r.unknownEnding(status, typeInfo)
	case !returned && typ == typeOK && (status != nil || w.kind == checker.Get && !orNothing(cmp.Or(w.of[fieldRead], w.of[fieldValue])).empty()):
		r.skip(int(w.line), Unchecked{What: "successful operations without a return time", Reason: "checked as if they had not returned", Hides: true})
		return typeInfo, nil
	case !returned:
		return typeInfo, nil
	case w.kind == checker.CAS && (w.is(fieldOk, "false") || w.of[fieldOk] == nil && w.of[fieldFound] != nil):
		return typeFail, nil
	case typ == typeFail || w.is(fieldOk, "false"):
		return typeInfo, nil
	}
	return typ, nil
}
