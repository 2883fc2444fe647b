package formats

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"ordeal/checker"
)

// This file turns a row (rows.go) into an event. records.go does the same for whole operations.

// parseRow parses one map: an event, or a whole operation with call and return times. source is the
// text of the map and line is its position. Both are used only for messages.
func (r *reader) parseRow(v *value, source string, line int) error {
	if v.kind != kindMap {
		return fmt.Errorf("invalid event: want a map, got %.60s; a file holds one list of events", v)
	}
	if isEtcdWatch(v) {
		return r.readEtcdWatch(v, source, line)
	}
	w := r.readRow(v, source, line)
	if isNemesis(orNilValue(w.values[fieldClient]), w.word) {
		r.readNemesis(v, w)
		return nil
	}
	typ := r.wordOf(w.values[fieldOutcome]).eventType

	// A read that reports "not found" as its status or error has succeeded, and found the key
	// absent.
	whole := w.values[fieldCall] != nil && typ != typeInvoke
	completed := typ == typeOK || whole
	absent := completed && (r.meansNotFound(w.values[fieldOutcome]) || r.meansNotFound(w.values[fieldError]))
	if absent && (w.kind != checker.Get || r.mapsFailures(w)) && slices.Contains(observingKinds[notFound], w.kind) {
		// interpretFailure decides what the operation observed.
		typ = typeInfo
		w.values[fieldError] = new(stringOf("not found"))
		w.values[fieldOutcome] = new(stringOf("error"))
	} else if absent && w.kind == checker.Get {
		w.values[fieldFound] = falseValue
		w.values[fieldError] = nil
		w.values[fieldOk] = nil
		w.values[fieldOutcome] = new(stringOf(typeOK))
	}

	switch {
	case whole:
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

// parseEvent reads the invocation or the completion of an operation. typ is the event type, or ""
// if the row has none that is known. An event that does not belong to a client counts as unchecked.
func (r *reader) parseEvent(w *row, typ string) error {
	process, err := r.processOf(w)
	if err != nil {
		return err
	}
	client := r.clientOf(process, typ, w.word, int(w.line))
	outcome := w.values[fieldOutcome]
	switch {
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

	// Fields that belong to whole operations, or that contradict the type, are not understood.
	w.markUnknown(fieldCall)
	w.markUnknown(fieldReturn)
	var fail failure
	if typ != typeInvoke {
		fail = r.failureOf(w)
	}
	// For a cas or an acquire, "ok": false means that the operation was refused.
	if typ == typeOK && w.hasText(fieldOk, "false") && (w.kind == checker.CAS || w.kind == checker.Acquire) {
		typ = typeFail
	} else if typ == typeOK && fail.stated && r.mapsFailures(w) {
		typ = typeInfo
	} else if typ == typeOK && w.hasText(fieldOk, "false") {
		w.markUnknown(fieldOk)
	}
	if typ == typeOK && w.hasError() {
		w.markUnknown(fieldError)
	}

	e := event{eventPos: w.eventPos, client: client, typ: typ, revisions: w.revisions(), failure: fail}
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
	if typ == typeInfo || typ == typeFail {
		// The invocation has the arguments, and there is no result.
		for i := range w.extra {
			w.extra[i].meaning = fieldIgnored
		}
	}
	e.hasUnchecked = r.countRow(w) || e.hasUnchecked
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
	if v == nil || v.isZero() {
		return false
	}
	text := plainWord(v)
	noError := slices.Contains(nilWords, text) || slices.Contains([]string{"false", "0", typeOK}, text)
	return len(v.items) > 0 || !noError
}

// falseValue is the shared value false, which the reader substitutes for fields that it infers. It
// must not be modified.
var falseValue = &value{kind: kindAtom, text: "false"}

// mapsFailures reports whether -ops gives a meaning to the failures of the row's operation.
func (r *reader) mapsFailures(w *row) bool {
	_, means := r.failureMapping(w.word)
	return means != ""
}

// parseBody reads the name of the operation, and its argument or result, into an event whose type
// is set.
//
// It normalizes the separate fields that some tools use to Jepsen's forms: [expected new] for a
// cas, [offset value] for a record, and nil for a key that was not found.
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
		if slices.Contains(argumentKinds, w.kind) && !e.noValue {
			e.echo = r.intern(e.value)
		}
		e.value = found
		e.noValue = false
	}
	if e.typ == typeOK {
		e.found = r.intern(w.values[fieldFound])
		r.tallyResults(w)
	}
	canBeAbsent := w.kind != checker.CAS && w.kind != checker.Generate && !e.value.isMicroOps() && !w.asksExistence
	if w.hasText(fieldFound, "false") && canBeAbsent && e.typ != typeInvoke {
		if e.typ == typeOK && w.values[fieldFound] != falseValue {
			e.denied = r.intern(e.value)
		}
		e.value = nilValue
	}
	if at := w.values[fieldOffset]; at != nil && e.typ != typeInvoke {
		e.value = pairOf(at, e.value)
	}

	e.final = w.hasText(fieldFinal, "true")
	e.rewinds = w.hasText(fieldRewind, "true")
	e.rebalanced = !orNilValue(w.values[fieldRebalance]).isZero()
	e.node = r.nodeOf(w.values[fieldNode], int(w.line))
	if e.typ == typeInvoke || e.typ == typeOK { // the value of a failure may be an error
		e.hasUnchecked = r.skipOutside(w.valueLayout(), e.value, int(w.line), w.source) || e.hasUnchecked
	}

	// The values point into the input buffer, so those that the event keeps are cloned.
	err := r.parseMicroOps(e)
	e.key = r.intern(w.values[fieldKey])
	if e.typ == typeInvoke && w.asksExistence && e.key == nil && e.value.isName() {
		e.value = pairOf(e.value, nilValue) // its only argument is the key
	}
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
	if w.kind != checker.CAS {
		return false
	}
	hasOutcome := w.values[fieldOutput] != nil || outcomeWords[plainWord(orNilValue(w.values[fieldOutcome]))] == typeOK
	return w.hasText(fieldOk, "false") && !w.hasError() && hasOutcome
}
