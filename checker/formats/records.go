package formats

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"ordeal/checker"
)

// anonymousClient is the client of operations that have no client field.
var anonymousClient = &value{kind: kindAtom, text: "0"}

// parseOperation parses a whole operation, as in porcupine's format:
//
//	{"ClientId": 0, "Input": {"op": "put", "key": "x", "value": 1}, "Call": 10, "Return": 25}
//
// It builds an invocation and a completion from the same row. The requests of etcd's tests are set
// aside until all files have been read.
func (r *reader) parseOperation(w *row) error {
	client := r.clientOf(cmp.Or(w.values[fieldClient], anonymousClient), typeOK, w.word, int(w.line))
	if client == nil {
		return nil
	}
	began := event{eventPos: w.eventPos, word: w.word, client: client, typ: typeInvoke, value: nilValue}
	end := event{}
	if err := w.parseTimes(&began.eventPos, &end.eventPos); err != nil {
		return err
	}
	if at := w.values[fieldTime]; at != nil && (!isTime(at) || w.values[fieldReturn] == nil) {
		w.markUnknown(fieldTime) // the field may be the return time under another name
	}

	end.revisions = w.revisions()
	end.hasUnchecked = r.countRow(w)
	if w.ofEtcd {
		c := newCall(&began)
		c.returnPos = end.eventPos
		c.hasUnchecked = end.hasUnchecked
		r.keepEtcdRequest(c, w)
		return nil
	}

	end.failure = r.failureOf(w)
	var typeErr, beginErr error
	end.typ, typeErr = r.completionType(w, began.eventPos, &end)
	if end.typ == typeOK && !r.mapsFailures(w) {
		end.failure = failure{} // already checked as a result
	}
	if typeErr == nil && w.kind != checker.Get { // the value of a read is its result
		beginErr = r.parseBody(w, &began)
	}
	endErr := r.parseBody(w, &end)
	if err := cmp.Or(typeErr, beginErr, endErr); err != nil {
		return err
	}

	// Both events come from one row, and call.complete discards an observed value that they share.
	began.observed = nil
	c := newCall(&began)
	if len(c.ops) > 0 { // only a transaction has its request in both the input and the output
		r.complete(c, &end)
	} else {
		c.complete(&end)
	}
	r.record(c)
	return nil
}

// parseTimes reads the times of the call and the return. It leaves returned unchanged if the
// operation never returned. It returns an error if a time is malformed, or if a positive return
// time precedes the call.
func (w *row) parseTimes(called, returned *eventPos) error {
	if err := called.parseTime(w.values[fieldCall], w.fieldNames[fieldCall].unit); err != nil {
		return fmt.Errorf("invalid call time %.60s: %w", w.values[fieldCall], err)
	}
	ret := w.values[fieldReturn]
	if ret == nil {
		return nil
	}

	ended := w.eventPos
	err := ended.parseTime(ret, w.fieldNames[fieldReturn].unit)
	switch {
	case errors.Is(err, errNoTime):
		return fmt.Errorf("invalid return time %.60s: %w", ret, err)
	case err != nil: // a time that is out of range, such as the maximum, means never
	case ended.compare(called) >= 0:
		*returned = ended
	case ended.time > 0: // zero or a negative time also means never
		return fmt.Errorf("return time %s precedes call time %s", ret, w.values[fieldCall])
	}
	return nil
}

// completionType returns the type of the completion of a whole operation. An operation with an
// error may have taken effect.
//
// It may also change the row and end to match the type. The error is for a status that is not in
// the table of outcomes.
func (r *reader) completionType(w *row, called eventPos, end *event) (string, error) {
	typ := typeOK
	status := w.values[fieldOutcome]
	returned := end.isSet()
	if status != nil {
		typ = r.wordOf(status).completionType()
	}

	// A negative response has "ok": false and no error. Depending on the operation, it may mean
	// "did not swap", "not found" or "failed".
	negative := typ == typeOK && w.hasText(fieldOk, "false") && !w.hasError()
	// A cas that reports only whether it found the key did not swap either.
	notSwapped := w.hasText(fieldOk, "false") || (w.values[fieldOk] == nil && w.values[fieldFound] != nil)
	// An error such as a timeout overrides the status "failed".
	failed := typ == typeFail && outcomeWords[plainWord(orNilValue(w.values[fieldError]))] != typeInfo
	observed := orNilValue(cmp.Or(w.values[fieldRead], w.values[fieldValue]))
	hasResult := slices.Contains(observerKinds, w.kind) && !observed.isEmpty()
	// Other kinds have results too, such as the token of a lock. A zero may be padding.
	hasResult = hasResult || (w.values[fieldRead] != nil && !w.values[fieldRead].isZero())

	completed := returned && typ != "" && !w.hasError()

	switch {
	case w.kind == checker.CAS && completed && notSwapped:
		// Only Ordeal's own format is known to omit "swapped". Elsewhere, "found" may be padding.
		if w.values[fieldOk] == nil && typ == typeOK && w.fieldNames[fieldCall].name != "invoke_ns" {
			return r.failureType(w, end, typeFail), nil
		}
		return typeFail, nil
	case negative && returned && slices.Contains(observerKinds, w.kind):
		if !orNilValue(w.values[fieldValue]).isPair() { // a pair also has the key
			w.values[fieldFound] = falseValue
		}
		return r.failureType(w, end, notFound), nil
	case w.kind != checker.Get && (negative || failed):
		if !returned { // a failure may be recorded without a return time
			end.eventPos = called
		}
		return r.failureType(w, end, typeFail), nil
	case w.hasError():
		return typeInfo, nil
	case typ == "":
		return "", r.unknownOutcomeError(status, typeInfo)
	case !returned && typ == typeOK && (status != nil || hasResult):
		r.skip(int(w.line), Unchecked{
			Text:      "successful operations without a return time",
			Reason:    "checked as if they had not returned",
			CouldHide: true,
		})
		return typeInfo, nil
	// A read that failed, like an operation that never returned, has no result to check.
	case !returned || typ == typeFail:
		return typeInfo, nil
	}
	return typ, nil
}

// failureType returns the type of a completion that reports either a definite result or an unknown
// outcome. Unless -ops decides, as in put.failed=info, it is checked as the definite result. That
// hides no violation, since an unknown outcome allows the same result, but it may cause one.
func (r *reader) failureType(w *row, end *event, definite string) string {
	end.failure.stated = true
	if name, means := r.failureMapping(w.word); means == "" {
		end.hasUnchecked = true
		r.skip(int(w.line), Unchecked{
			Text:         name,
			CouldExplain: true,
			keyLocal:     true,
			Flag:         "-ops=" + name + "=" + typeInfo,
			Reason:       "the outcome may be unknown; if it is definite: " + r.command("-ops="+name+"="+definite),
		})
	}
	if definite == notFound && end.failure.cause == causeUnavailable {
		return typeInfo
	}
	return outcomeWords[definite] // interpretFailures applies -ops
}
