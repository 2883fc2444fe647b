package formats

import (
	"cmp"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/checker/revision"
	"ordeal/internal/xslices"
)

// A recorder that serializes one struct for all operations writes 0, "", false or null in the
// fields that an operation does not use. This file distinguishes such padding from values. A zero
// is padding if the operation cannot have the field, or if no operation of its kind has another
// value there. If both readings remain plausible and their verdicts differ, the verdict is
// INCONCLUSIVE.

// isZero reports whether v is nil, 0, false, empty, or a map of such values.
func (v *value) isZero() bool {
	if v.kind == kindMap {
		for i := 1; i < len(v.items); i += 2 {
			if !v.items[i].isZero() {
				return false
			}
		}
		return true
	}
	return v.isEmpty() || (v.kind == kindAtom && (v.text == "0" || v.text == "false"))
}

// paddingReason is the reason why padding is not checked.
const paddingReason = "the operation does not use the field"

// dropZero removes a field that the operation does not use from the row, if the field is zero.
func (w *row) dropZero(f field) {
	v := w.values[f]
	if v == nil || !v.isZero() {
		return
	}
	if v.kind != kindString {
		w.padding = append(w.padding, extraField{name: w.fieldNames[f].name, meaning: f, value: v})
	}
	w.values[f] = nil
}

// dropSwapped removes "swapped": false from an operation other than a compare-and-set. A put with
// that field may be conditional, and keeps it if it has a condition.
func (w *row) dropSwapped() {
	if w.kind == checker.CAS || w.values[fieldOk] == nil || !w.fieldNames[fieldOk].isSwapped() {
		return
	}
	if orNilValue(w.values[fieldIfVersion]).isZero() && orNilValue(w.values[fieldAsOf]).isZero() {
		w.dropZero(fieldOk)
	}
}

// dropPadding removes the zeros from the results and arguments that only other operations have.
func (w *row) dropPadding() {
	if w.kind == "" {
		return
	}
	w.dropSwapped()
	resultless := slices.Contains(resultlessKinds, w.kind) || w.kind == checker.Release
	if resultless || w.kind == checker.Send || w.kind == checker.Acquire {
		w.dropZero(fieldFound)
	}
	// A bare result of 0 may be a count or a refusal, unlike the value among the fields of a
	// result.
	structured := orNilValue(w.values[fieldOutput]).kind == kindMap
	if structured && (resultless || (w.kind == checker.CAS && w.values[fieldOk] != nil)) {
		w.dropZero(fieldRead)
	}
	val := orNilValue(cmp.Or(w.values[fieldRead], w.values[fieldValue]))
	if w.kind == checker.Delete && w.values[fieldKey] != nil && w.values[fieldCall] != nil {
		w.dropZero(fieldValue)
	}
	if w.kind == checker.Poll && (val.isEmpty() || val.kind == kindList || w.hasText(fieldFound, "false")) {
		w.dropZero(fieldOffset)
	}
}

// skipPadding counts the padding of a row. An expected value of zero may be the condition of a
// write, unless reads have it too.
func (r *reader) skipPadding(w *row) {
	for _, x := range w.padding {
		u := Unchecked{Text: `zeros in field "` + x.name + `"`, Reason: paddingReason}
		if x.meaning == fieldExpect {
			u.CouldHide = true
			u.Flag = "-fields=ignore=" + x.name
		}
		total := r.skip(int(w.line), u)
		if !w.kind.Writes() && total.sameKind(u) {
			total.CouldHide = false
		}
	}
}

// kindField is a field of one kind of operation.
type kindField struct {
	kind  checker.OpKind
	field field
}

// fieldUsage summarizes the values of a kindField in successful completions.
type fieldUsage struct {
	// name is the field's name in the file.
	name    string
	zeros   int
	nonzero bool
}

// tallyResults adds the fields of a successful completion to r.usage.
func (r *reader) tallyResults(w *row) {
	for _, f := range [...]field{fieldFound, fieldFence, fieldOffset} {
		v := w.values[f]
		if f == fieldFound && w.kind == checker.Delete && v == nil {
			v = xslices.Find(w.padding, func(x extraField) bool { return x.meaning == fieldFound }).value
		}
		if v == nil || v == falseValue {
			continue
		}
		at := kindField{kind: w.kind, field: f}
		usage := r.usage[at]
		usage.name = w.fieldNames[f].name
		if v.isZero() {
			usage.zeros++
		} else {
			usage.nonzero = true
		}
		r.usage[at] = usage
	}
}

// resolveZeroResults handles the results that are zero in all operations of a kind. It must run
// after all calls have been read.
func (r *reader) resolveZeroResults() {
	if len(r.usage) == 0 {
		return
	}
	r.restoreDeniedResults()
	deletes := r.usage[kindField{kind: checker.Delete, field: fieldFound}]
	for _, c := range r.calls {
		if c.kind == checker.Delete && deletes.nonzero && deletes.zeros > 0 { // it varies, so it is a result
			r.skipPart(c, deletes.name, Unchecked{Reason: skipUnused.Reason, CouldHide: true})
		}
		f := fieldOffset
		if c.kind == checker.Acquire {
			f = fieldFence
		}
		usage := r.usage[kindField{kind: c.kind, field: f}]
		if usage.nonzero || usage.zeros < 2 || r.declared[usage.name] == f {
			continue
		}
		// A lock can be checked without its tokens, but the records of a stream keep their offsets.
		c.observed = nil
		r.skip(c.line(), Unchecked{
			Text:         c.f + "." + usage.name,
			CouldHide:    f == fieldFence,
			CouldExplain: f == fieldOffset,
			Flag:         "-fields=ignore=" + usage.name,
			Reason: "it is always 0, so it may be unused; to check it: " +
				r.command("-fields="+fieldTable[f].name+"="+usage.name),
		})
	}
}

// restoreDeniedResults ignores "found": false if it is never true for a kind of operation, not even
// for one that returned data.
func (r *reader) restoreDeniedResults() {
	for _, kind := range observerKinds {
		usage := r.usage[kindField{kind: kind, field: fieldFound}]
		if usage.nonzero || usage.zeros == 0 {
			continue
		}
		returnsData := func(c *call) bool {
			return c.kind == kind && c.denied != nil && !c.denied.isZero() && !c.denied.isAbsentMarker() &&
				c.denied.integer() >= 0 && !(c.denied.isPair() && c.denied.item(1).isZero())
		}
		if !slices.ContainsFunc(r.calls, returnsData) {
			continue
		}
		for _, c := range r.calls {
			if c.kind == kind && c.denied != nil {
				c.out = c.denied
				r.skip(c.line(), Unchecked{Text: c.f + "." + usage.name, Reason: "always false, even with a result"})
			}
		}
	}
}

// dropUnwrittenZero returns nil for a result of zero that may stand for an empty queue or a deleted
// key, because no operation writes a zero. It returns any other result unchanged.
func (cv *converter) dropUnwrittenZero(c *call, out *value) *value {
	f := cv.f
	isRead := c.kind == checker.Get && cv.model == Registers && out.kind == kindAtom && f.Initial == ""
	isTake := c.kind == checker.Dequeue || c.kind == checker.Pop
	if !(isRead || isTake) || c.outcome != checker.Ok || !out.isName() || !out.isZero() || f.exported {
		return out
	}
	if cv.zeroMayBeAbsent == nil {
		writesZero := func(c *call) bool { return c.needsArgument() && c.lastArgument().text == out.text }
		deletes := func(c *call) bool { return c.kind == checker.Delete }
		hasFlag := f.usage[kindField{kind: c.kind, field: fieldFound}].nonzero
		canBeAbsent := isTake || slices.ContainsFunc(f.calls, deletes)
		cv.zeroMayBeAbsent = new(canBeAbsent && !hasFlag && !slices.ContainsFunc(f.calls, writesZero))
	}
	if !*cv.zeroMayBeAbsent || f.applyDeclared(c.f+".zero", fieldValue) {
		return out
	}
	f.skipPart(c, "zero", Unchecked{Reason: "no operation wrote it, so it is checked as absent", CouldHide: true})
	return nilValue
}

// returnsVersionZero reports whether c succeeded with a version of 0.
func (c *call) returnsVersionZero() bool {
	n, has := c.responseRevisions[fieldVersion]
	return has && n == 0 && c.outcome == checker.Ok
}

// hasNonzeroCondition reports whether c requests a revision or a version other than 0.
func (c *call) hasNonzeroCondition() bool {
	numbers := c.mergeRevisions()
	return numbers[fieldAsOf] > 0 || numbers[fieldIfVersion] > 0
}

// dropZeroRevisions removes the revisions and versions that are padding, and marks the conditions
// that may be.
func (r *reader) dropZeroRevisions() {
	used := map[kindField]bool{}
	// padded is set if a read has a condition of zero, or if the conditions belong to the cas.
	padded := false
	comparesValues := false
	writesZero := false
	// refusesZero is set if a condition of zero has failed, so that it cannot mean "no condition".
	refusesZero := false
	for _, c := range r.calls {
		numbers := c.mergeRevisions()
		for f := fieldRevision; f <= fieldIfVersion; f++ {
			n, has := numbers[f]
			if n > 0 || c.responseRevisions[f] > 0 {
				used[kindField{kind: c.kind, field: f}] = true
			}
			if has && f >= fieldAsOf {
				padded = padded || (n == 0 && c.kind == checker.Get) || (n > 0 && c.kind == checker.CAS)
			}
		}
		refusesZero = refusesZero || (c.failure.cause == causeMismatch && !c.hasNonzeroCondition())
		writesZero = writesZero || (c.kind == checker.Put && c.returnsVersionZero())
		comparesValues = comparesValues || (c.kind == checker.CAS && !c.in.item(0).isZero())
	}

	writesVersions := used[kindField{kind: checker.Put, field: fieldVersion}]
	if writesVersions && writesZero { // versions count from 0
		used[kindField{kind: checker.Get, field: fieldVersion}] = true
	}

	for _, c := range r.calls {
		uses := func(f field) bool { return used[kindField{kind: c.kind, field: f}] }
		if c.returnsVersionZero() && !uses(fieldVersion) {
			mayBeWrong := writesVersions && c.kind == checker.Get && !c.out.isEmpty()
			r.skipPart(c, "version", Unchecked{Reason: "always 0, so it is taken for unused", CouldHide: mayBeWrong})
		}
		conditional := uses(fieldAsOf) || uses(fieldIfVersion)
		maps.DeleteFunc(c.responseRevisions, func(f field, n int64) bool {
			if f >= fieldAsOf {
				return conditional && !uses(f)
			}
			return n == 0 && (!uses(f) || c.outcome != checker.Ok || (c.kind == checker.Get && c.out.isEmpty()))
		})
		maps.DeleteFunc(c.requestRevisions, func(f field, n int64) bool {
			return n == 0 && conditional && !uses(cmp.Or(requestFields[f], f))
		})
		// Only some puts may be conditional.
		optional := c.kind == checker.Put && !refusesZero && !c.hasNonzeroCondition()
		c.zeroCondition = padded && (!conditional || optional) && (c.kind != checker.CAS || c.in.isPair())
		if c.zeroCondition && c.kind.Writes() {
			r.applyDeclared(c.f+".condition", fieldIgnored)
			c.zeroCondition = !r.applyDeclared(c.f+".condition", fieldIfVersion)
		}
		if c.kind == checker.CAS && conditional && !comparesValues && c.key != nil && c.in.isPair() {
			r.skip(c.line(), Unchecked{Text: c.f + ".expect", Reason: "always zero, so " + paddingReason})
			if c.out.equal(c.in) {
				c.out = nilValue
			}
			c.in = c.in.item(1)
			c.observed = nil
		}
	}
}

// checkConditions checks ops. A condition of 0 either requires an absent key or is
// padding, so a violation that depends on it counts as unchecked input, unless -fields decides.
// Such conditions may be removed from ops.
func (f *File) checkConditions(ops []revision.Op, scope revision.Scope, opts checker.Options) checker.Result {
	r := revision.Check(ops, scope, opts)
	var doubtful []*call
	for i := range ops {
		if f.native != nil || ops[i].If == nil {
			continue
		}
		c := f.calls[ops[i].ID-1]
		if c.zeroCondition {
			ops[i].If = nil
			doubtful = append(doubtful, c)
		}
	}
	if r.Verdict != checker.FAIL || doubtful == nil {
		return r
	}
	for _, c := range doubtful {
		u := Unchecked{CouldHide: true}
		if name := c.f + ".condition"; f.declared[name] != fieldIgnored {
			u.Reason = "it is 0, so it may be unused; to check it: " + f.command("-fields=ifversion="+name)
		}
		f.skipPart(c, "condition", u)
	}
	return revision.Check(ops, scope, opts)
}
