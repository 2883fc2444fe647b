package formats

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/objects"
)

// Some results tell only whether a key existed: those of Redis's EXISTS and DEL, of HTTP's HEAD, or of
// a read with etcd's count_only. "No" is a read of an absent key. "Yes" admits any value.

// metadataOps lists the reads that succeed only if their key exists.
var metadataOps = []string{"head", "headobject", "stat"}

// existenceOps lists the reads that report only whether their key exists.
var existenceOps = append([]string{
	string(checker.Exists), "exist", "keyexists", "has", "haskey", "contains", "containskey",
}, metadataOps...)

// withExistenceOps adds existenceOps to a table of operations, and returns it.
func withExistenceOps(kinds map[string]checker.OpKind) map[string]checker.OpKind {
	for _, name := range existenceOps {
		kinds[name] = checker.Get
	}
	return kinds
}

// existenceAnswers maps the spellings of an answer, besides notFoundWords, to whether the key existed.
var existenceAnswers = map[string]bool{
	"true": true, "1": true, "yes": true, "found": true, "exists": true, "present": true, "200": true, "204": true,
	"false": false, "0": false, "no": false, "absent": false, "missing": false,
}

// existence returns whether v says that a key existed, and whether v is such an answer at all.
func (v *value) existence() (existed, isAnswer bool) {
	if v == nil || !v.isName() || v.integer() < 0 {
		return false, false
	}
	plain := plainWord(v)
	existed, isAnswer = existenceAnswers[plain]
	return existed, isAnswer || slices.Contains(notFoundWords, plain)
}

// readExistence interprets the fields that only a request for the existence of a key has: the option
// that makes a get such a request, and a count or a status as the answer.
func (w *row) readExistence() {
	if w.kind != checker.Get {
		return
	}
	w.extra = slices.DeleteFunc(w.extra, func(x extraField) bool {
		isOption := x.isBool() && x.isNamed("countonly", "keysonly")
		if isOption && x.text == "true" {
			w.word = &word{f: w.f, kind: checker.Get, asksExistence: true}
		}
		return isOption
	})
	for i, x := range w.extra {
		if x.meaning != fieldUnknown || w.values[fieldFound] != nil {
			continue
		}
		_, isAnswer := x.existence()
		// A completion need not repeat the option, so a count is the answer of any get without a value.
		isCount := x.isNamed("count") && orNilValue(cmp.Or(w.values[fieldRead], w.values[fieldValue])).kind == kindNil
		if isAnswer && (isCount || (w.asksExistence && x.isNamed("count", "status", "statuscode", "code"))) {
			w.set(fieldFound, &fieldName{field: fieldFound, name: x.name}, x.value)
			w.extra = slices.Delete(w.extra, i, i+1)
			return
		}
	}
}

// isNamed reports whether x is an unknown field with one of the names, in the form of fieldTable.
func (x extraField) isNamed(names ...string) bool {
	return x.meaning == fieldUnknown && slices.Contains(names, plainWord(new(stringOf(x.name))))
}

// noteExistenceResults prepares parseExistence. A delete that always returns true may only confirm
// its success, and one that always returns zero may have an unused field.
func (cv *converter) noteExistenceResults() {
	var someExisted, someExplicit bool
	for _, c := range cv.f.calls {
		cv.zeroWritten = cv.zeroWritten || (c.needsArgument() && c.lastArgument().isZero())
		if c.kind != checker.Delete || c.outcome != checker.Ok {
			continue
		}
		answer := cmp.Or(c.found, c.out)
		if answer.isPair() {
			answer = answer.item(1)
		}
		existed, isAnswer := answer.existence()
		if c.found != nil || (isAnswer && answer.kind == kindAtom && !c.out.equal(c.in)) {
			someExisted = someExisted || (existed && answer.integer() <= 1) // not a status
			someExplicit = someExplicit || c.found != nil || answer.text != "true"
		}
	}
	cv.f.deletesReport = someExisted && someExplicit && cv.model == Registers
}

// reportsExistence reports whether the result out of c tells only whether the key existed.
func (cv *converter) reportsExistence(c *call, op *checker.Op, out *value) bool {
	switch {
	case op.Outcome != checker.Ok:
		return false
	case op.Kind == checker.Delete:
		_, isAnswer := cmp.Or(c.found, out).existence()
		return isAnswer && cv.f.deletesReport
	}
	found, _ := c.found.existence()
	// An empty collection may be found and have no value, but a count must not be taken for that.
	lacksValue := op.Kind == checker.Get && found && out.kind == kindNil
	return c.asksExistence || (lacksValue && (cv.model == Registers || c.found.isNumber()))
}

// parseExistence fills in the result of an operation for which reportsExistence holds. A delete of
// an absent key changes nothing, so it becomes a read.
func (cv *converter) parseExistence(c *call, in, out *value, op *checker.Op) error {
	if cv.model != Registers {
		return fmt.Errorf("unsupported by model %s: only the existence of a register can be checked", cv.model.Name)
	}
	if cv.hasUnusedArgument(c, op.Kind, in, out) {
		cv.f.skipPart(c, "argument", skipUnused)
	}
	// If there are two answers, a "no" may be the zero of an unused field.
	inField, hasField := c.found.existence()
	inResult, hasResult := out.existence()
	op.Found = inField || inResult
	switch {
	case hasField, hasResult:
	case slices.Contains(metadataOps, c.f), out.kind == kindMap: // such as the Stat of ZooKeeper
		op.Found = true
	case c.noValue:
		cv.f.skipPart(c, "value", Unchecked{Reason: skipMissing.Reason, CouldHide: true, CouldExplain: true})
	case !out.isEmpty():
		return fmt.Errorf("invalid result %.60s: want true or false", out)
	}
	if op.Kind == checker.Get && !c.asksExistence && cv.zeroWritten {
		cv.f.skipPart(c, "value", Unchecked{Reason: "missing, but it may be a zero that was omitted", CouldHide: true})
	}
	switch {
	case op.Kind == checker.Delete && op.Found: // see checkValues
	case op.Kind == checker.Delete && c.revision != nil:
		cv.f.skipPart(c, "result", skipUnused)
	default:
		op.Kind = checker.Exists
		op.ResolveExists()
	}
	return nil
}

// checkValues checks the values of registers. Package checker ignores the result of a delete, so
// those results need a second, slower check.
func (f *File) checkValues(h checker.Operations, opts checker.Options) checker.Result {
	r := checker.Check(h, opts)
	if !f.deletesReport || r.Verdict != checker.OK {
		return r
	}
	type register struct {
		found bool
		value string
	}
	step := func(now register, o *checker.Op) (register, bool) {
		matches := now.found == (o.Expect != nil) && (!now.found || now.value == *o.Expect)
		switch {
		case o.Kind == checker.Get && opts.Reads == "":
			return now, now.found == o.Found && (o.ReadUnknown || now.value == o.Read)
		case o.Kind == checker.Delete:
			return register{}, now.found || !o.Found
		case o.Refused():
			return now, !matches
		case o.Kind == checker.Put, o.Kind == checker.CAS && matches:
			return register{found: true, value: o.Value}, true
		case o.Kind == checker.CAD && matches:
			return register{}, true
		}
		return now, !o.Swapped
	}
	if exact := (objects.Model[register]{Step: step}).Check(h, opts); exact.Verdict != checker.OK {
		return exact
	}
	return r
}
