package formats

import (
	"cmp"
	"slices"

	"ordeal/checker"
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

// isData reports whether the result v cannot be a way of saying that nothing was found.
func (v *value) isData() bool {
	if v.isZero() || v.isAbsentMarker() || v.integer() < 0 {
		return false
	}
	isKeyWithoutValue := v.isPair() && v.item(1).isZero()
	return !isKeyWithoutValue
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
	if (resultless && w.kind != checker.Delete) || w.kind == checker.Send || w.kind == checker.Acquire {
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
		if v == nil || v == falseValue || w.asksExistence { // absent, inferred by the reader, or no padding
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
	for _, c := range r.calls {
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
		returnsData := func(c *call) bool { return c.kind == kind && c.denied != nil && c.denied.isData() }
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

// zeroResult is one spelling of zero, such as 0 or false, as the result of one kind of operation.
type zeroResult struct {
	kind checker.OpKind
	text string
}

// dropUnwrittenZero returns nil for a result of zero that may stand for an empty queue or a deleted
// key, because no operation writes a zero. It returns any other result unchanged.
func (cv *converter) dropUnwrittenZero(c *call, out *value) *value {
	f := cv.f
	isRead := c.kind == checker.Get && cv.model == Registers && out.kind == kindAtom && f.Initial == ""
	isTake := c.kind == checker.Dequeue || c.kind == checker.Pop
	returnsZero := c.outcome == checker.Ok && out.isName() && out.isZero()
	if !(isRead || isTake) || !returnsZero || f.exported {
		return out
	}
	zero := zeroResult{kind: c.kind, text: out.text}
	mayBeAbsent, isCached := cv.zeroMayBeAbsent[zero]
	if !isCached {
		writesZero := func(c *call) bool { return c.needsArgument() && c.lastArgument().text == out.text }
		deletes := func(c *call) bool { return c.kind == checker.Delete }
		hasFlag := f.usage[kindField{kind: c.kind, field: fieldFound}].nonzero
		canBeAbsent := isTake || slices.ContainsFunc(f.calls, deletes)
		mayBeAbsent = canBeAbsent && !hasFlag && !slices.ContainsFunc(f.calls, writesZero)
		cv.zeroMayBeAbsent[zero] = mayBeAbsent
	}
	if !mayBeAbsent || f.applyDeclared(c.f+".zero", fieldValue) {
		return out
	}
	f.skipPart(c, "zero", Unchecked{Reason: "no operation wrote it, so it is checked as absent", CouldHide: true})
	return nilValue
}
