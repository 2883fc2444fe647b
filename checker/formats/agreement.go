package formats

import (
	"slices"

	"ordeal/checker"
	"ordeal/checker/txn"
)

// A completion often repeats the request, and a faulty server may repeat it wrongly. The invocation
// therefore decides what was requested, and the completion contributes only results. A completion
// that describes another request is counted as input that could hide a violation.

// skipDisagreement counts a completion of c that does not fit the invocation.
func (f *File) skipDisagreement(c *call) {
	f.skipPartAt(int(c.lastPos().line), c, "completion", Unchecked{
		Reason:    "it differs from its invocation, which was checked instead",
		CouldHide: true,
		// A failure of another request does not show that this one had no effect.
		CouldExplain: c.outcome == checker.Failed,
	})
}

// complete adds the completion e to c, and counts it if it describes another request. The values of
// successful completions depend on the model, so the converter compares those.
func (r *reader) complete(c *call, e *event) {
	agrees := true
	switch {
	case len(c.ops) > 0 && e.ops != nil:
		e.ops, agrees = mergeMicroOps(c.ops, e.ops, e.typ == typeOK)
	case len(e.ops) > 0:
		r.skipPart(c, "invocation", Unchecked{
			Reason:    "it has no micro-operations, so those of the completion were checked",
			CouldHide: c.ops != nil, // it has requested none, as opposed to omitting them
		})
	case e.echo != nil && c.needsArgument() && !c.noValue:
		agrees = e.echo.isZero() || e.echo.String() == c.in.String()
	case c.kind == checker.Scan:
		agrees = !slices.ContainsFunc([]string{"start", "end", "limit"}, func(name string) bool {
			return !e.value.at(name).isZero() && !e.value.at(name).equal(c.in.at(name))
		})
	case e.typ != typeOK && (c.needsArgument() || c.in.isPair()):
		mayBeError := e.value.isName() && e.value.kind != kindAtom
		repeatsRequest := !mayBeError && !e.value.isZero() && haveSameForm(c.in, e.value)
		agrees = !repeatsRequest || c.in.equal(e.value) || c.in.String() == e.value.String()
	}
	c.complete(e)
	if !agrees {
		r.skipDisagreement(c)
	}
}

// haveSameForm reports whether two values differ at most in the texts of their scalars.
func haveSameForm(a, b *value) bool {
	return a.kind == b.kind && a.isBool() == b.isBool() &&
		slices.EqualFunc(a.items, b.items, func(x, y value) bool { return haveSameForm(&x, &y) })
}

// mergeMicroOps returns the invoked micro-operations with the results of the completed ones, up to
// the first difference. A transaction that has not committed may list only those that it executed.
// The result shares the memory of invoked.
func mergeMicroOps(invoked, completed []txn.Op, committed bool) (_ []txn.Op, agree bool) {
	for i, o := range completed {
		if i == len(invoked) || o.Kind != invoked[i].Kind || o.Key != invoked[i].Key || o.Value != invoked[i].Value {
			return invoked, false
		}
		invoked[i] = o
	}
	return invoked, !committed || len(completed) == len(invoked)
}

// answersStep reports whether out is a result of in, which is a step such as [:send key value].
func answersStep(in, out value) bool {
	kind := opKindsByName[plainWord(in.item(0))]
	if kind != opKindsByName[plainWord(out.item(0))] {
		return false
	}
	return kind != checker.Send || (in.item(1).text == out.item(1).text && answersSend(in.item(2), out.item(2)))
}

// answersSend reports whether out is a result of sending the value in: an offset, the value, both,
// or a mere confirmation.
func answersSend(in, out *value) bool {
	if out.isPair() && !out.equal(in) {
		sent := out.item(1)
		hasOffset := out.item(0).isNumber() || out.item(0).kind == kindNil
		sameValue := sent.equal(in) || (in.isName() && sent.text == in.text)
		return hasOffset && (sameValue || sent.isZero() || sent.isConfirmation())
	}
	return out.isNumber() || out.equal(in) || out.isConfirmation()
}

// isConfirmation reports whether a result states nothing but success.
func (v *value) isConfirmation() bool {
	return v.isEmpty() || v.text == "true" || outcomeWords[plainWord(v)] == typeOK
}

// namesOtherLock reports whether the result of an acquire or a release looks like its argument,
// which is known to differ. A number that an acquire returns is a fencing token instead.
func namesOtherLock(kind checker.OpKind, in, out *value) bool {
	isLock := kind == checker.Release || (kind == checker.Acquire && !out.isNumber())
	return isLock && in.isName() && !in.isZero() && haveSameForm(in, out)
}
