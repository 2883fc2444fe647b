package formats

import (
	"cmp"
	"maps"

	"ordeal/checker"
	"ordeal/checker/revision"
)

// A revision or version of 0 may be padding, like the other zeros (see zeros.go). It may also be a
// first version, or the condition that a key is absent. The other operations of the file decide.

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

// revisionUsage describes how the operations of a file use revisions and versions.
type revisionUsage struct {
	// used holds the fields that are not merely padding.
	used map[kindField]bool
	// padsConditions is set if a read has a condition of zero, or if the conditions belong to the cas.
	padsConditions bool
	// comparesValues is set if a cas expects a value other than zero.
	comparesValues bool
	// refusesZero is set if a condition of zero has failed, so that it cannot mean "no condition".
	refusesZero bool
}

// inferRevisionUsage returns the usage of revisions and versions by all calls of a file.
func inferRevisionUsage(calls []*call) revisionUsage {
	u := revisionUsage{used: map[kindField]bool{}}
	writesZero := false
	for _, c := range calls {
		numbers := c.mergeRevisions()
		for f := fieldRevision; f <= fieldIfVersion; f++ {
			n, has := numbers[f]
			if n > 0 || c.responseRevisions[f] > 0 {
				u.used[kindField{kind: c.kind, field: f}] = true
			}
			isPadded := (n == 0 && c.kind == checker.Get) || (n > 0 && c.kind == checker.CAS)
			if has && f.isCondition() && isPadded {
				u.padsConditions = true
			}
		}
		u.refusesZero = u.refusesZero || (c.failure.cause == causeMismatch && !c.hasNonzeroCondition())
		u.comparesValues = u.comparesValues || (c.kind == checker.CAS && !c.in.item(0).isZero())
		writesZero = writesZero || (c.kind == checker.Put && c.returnsVersionZero())
	}
	if writesZero && u.uses(checker.Put, fieldVersion) { // versions count from 0
		u.used[kindField{kind: checker.Get, field: fieldVersion}] = true
	}
	return u
}

// uses reports whether f is more than padding in the operations of a kind.
func (u revisionUsage) uses(kind checker.OpKind, f field) bool {
	return u.used[kindField{kind: kind, field: f}]
}

// isConditional reports whether any operation of a kind has a condition other than 0.
func (u revisionUsage) isConditional(kind checker.OpKind) bool {
	return u.uses(kind, fieldAsOf) || u.uses(kind, fieldIfVersion)
}

// dropPadding removes the numbers of c that are padding.
func (u revisionUsage) dropPadding(c *call) {
	// Operations that use one of the two conditions do not use the other.
	isOtherCondition := func(f field) bool { return u.isConditional(c.kind) && !u.uses(c.kind, f) }
	hasNoResult := c.outcome != checker.Ok || (c.kind == checker.Get && c.out.isEmpty())
	maps.DeleteFunc(c.responseRevisions, func(f field, n int64) bool {
		if f.isCondition() {
			return isOtherCondition(f)
		}
		return n == 0 && (hasNoResult || !u.uses(c.kind, f))
	})
	maps.DeleteFunc(c.requestRevisions, func(f field, n int64) bool {
		return n == 0 && isOtherCondition(cmp.Or(requestFields[f], f))
	})
}

// mayPadCondition reports whether a condition of 0 in c may be padding.
func (u revisionUsage) mayPadCondition(c *call) bool {
	// A cas without an expected value has nothing else to compare.
	if !u.padsConditions || (c.kind == checker.CAS && !c.in.isPair()) {
		return false
	}
	// Only some puts may be conditional.
	optional := c.kind == checker.Put && !u.refusesZero && !c.hasNonzeroCondition()
	return optional || !u.isConditional(c.kind)
}

// dropZeroRevisions removes the revisions and versions that are padding, and marks the conditions
// that may be.
func (r *reader) dropZeroRevisions() {
	u := inferRevisionUsage(r.calls)
	for _, c := range r.calls {
		if c.returnsVersionZero() && !u.uses(c.kind, fieldVersion) {
			mayBeWrong := u.uses(checker.Put, fieldVersion) && c.kind == checker.Get && !c.out.isEmpty()
			r.skipPart(c, "version", Unchecked{Reason: "always 0, so it is taken for unused", CouldHide: mayBeWrong})
		}
		u.dropPadding(c)
		c.zeroCondition = u.mayPadCondition(c)
		if c.zeroCondition && c.kind.Writes() {
			r.applyDeclared(c.f+".condition", fieldIgnored)
			c.zeroCondition = !r.applyDeclared(c.f+".condition", fieldIfVersion)
		}

		// A cas that compares revisions has no use for an expected value.
		comparesRevisions := c.kind == checker.CAS && u.isConditional(c.kind) && !u.comparesValues
		if comparesRevisions && c.key != nil && c.in.isPair() {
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
