package formats

import (
	"cmp"
	"errors"
	"fmt"

	"ordeal/checker"
)

// anonymousClient is the client of whole operations that have no client field.
var anonymousClient = &value{kind: kindAtom, text: "0"}

// parseOperation parses a whole operation, as in porcupine's format.
func (r *reader) parseOperation(w *row) error {
	client := r.clientOf(cmp.Or(w.values[fieldClient], anonymousClient), typeOK, w.word, int(w.line))
	if client == nil {
		return nil
	}
	began, end := event{eventPos: w.eventPos, word: w.word, client: client, typ: typeInvoke, value: nilValue}, event{}
	if err := w.parseTimes(&began.eventPos, &end.eventPos); err != nil {
		return err
	}
	if at := w.values[fieldTime]; at != nil && (!isTime(at) || w.values[fieldReturn] == nil) {
		w.markUnknown(fieldTime) // the field may be the return time under another name
	}
	end.revisions = w.revisions()
	end.hasUnchecked = r.countRow(w)
	if in := w.values[fieldInput]; in != nil && isEtcd(in) {
		c := newCall(&began)
		c.returnPos, c.hasUnchecked = end.eventPos, end.hasUnchecked
		r.etcd = append(r.etcd, &etcdRecord{c, r.intern(in), r.intern(orNilValue(w.values[fieldOutput]))})
		return nil
	}
	var err error
	if end.typ, err = r.completionType(w, end.line != 0); err == nil && w.kind != checker.Get {
		err = r.parseBody(w, &began)
	}
	if err = cmp.Or(err, r.parseBody(w, &end)); err != nil {
		return err
	}
	began.observed = nil
	c := newCall(&began)
	c.complete(&end)
	r.record(c)
	return nil
}

// parseTimes reads the times of the call and the return. It leaves returned unchanged if the
// operation never returned.
func (w *row) parseTimes(called, returned *eventPos) error {
	if err := called.parseTime(w.values[fieldCall], w.fieldNames[fieldCall].unit); err != nil {
		return fmt.Errorf("invalid call time %.60s: %w", w.values[fieldCall], err)
	}
	ret, ended := w.values[fieldReturn], w.eventPos
	if ret == nil {
		return nil
	}
	switch err := ended.parseTime(ret, w.fieldNames[fieldReturn].unit); {
	case errors.Is(err, errNoTime):
		return fmt.Errorf("invalid return time %.60s: %w", ret, err)
	case err == nil && ended.compare(called) >= 0:
		*returned = ended
	case err == nil && ended.time > 0: // the maximum, zero or a negative time means never
		return fmt.Errorf("return time %s precedes call time %s", ret, w.values[fieldCall])
	}
	return nil
}

// completionType returns the type of the completion of a whole operation. An operation that did not succeed
// may have taken effect, except for a compare-and-set that reports that it did not swap.
func (r *reader) completionType(w *row, returned bool) (string, error) {
	typ, status := typeOK, w.values[fieldOutcome]
	if status != nil {
		typ = r.wordOf(status).completionType()
	}
	switch {
	case w.hasError():
		return typeInfo, nil
	case typ == "":
		return "", r.unknownOutcomeError(status, typeInfo)
	case !returned && typ == typeOK && (status != nil || w.kind == checker.Get && !orNilValue(cmp.Or(w.values[fieldRead], w.values[fieldValue])).isEmpty()):
		r.skip(int(w.line), Unchecked{What: "successful operations without a return time", Reason: "checked as if they had not returned", CouldHide: true})
		return typeInfo, nil
	case !returned:
		return typeInfo, nil
	case w.kind == checker.CAS && (w.hasText(fieldOk, "false") || w.values[fieldOk] == nil && w.values[fieldFound] != nil):
		return typeFail, nil
	case typ == typeFail || w.hasText(fieldOk, "false"):
		return typeInfo, nil
	}
	return typ, nil
}
