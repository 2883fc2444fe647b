package objects

import (
	"slices"
	"sort"
	"strconv"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// A lock is checked as a semaphore with one permit. The releasing client need not be the one that
// acquired it.

// checkMutex checks mutual exclusion, and then the fencing tokens. Lowering the verdict to OK only
// adds a note, such as a hint that another model would fit.
func checkMutex(k *keyHistory) *violation {
	wrong, invoked := semaphoreModel(1).firstWrong(k, k.ops)
	if wrong != nil {
		if !wrong.Found && k.knows == nil { // a semaphore has no fencing tokens
			k.suggestSemaphore()
		}
		v := permitViolation(1, wrong, invoked)
		if isAcquire(wrong) {
			v.Named("lock held by two clients").Breaks(mutualExclusion)
		}
		return k.aboutHolder(v, wrong)
	}
	if v := k.checkFencingTokens(); v != nil {
		k.Lower(checker.OK,
			"if these numbers are not fencing tokens, use -model=semaphore -initial=1 to check only the lock")
		return v
	}
	if o := k.foreignRelease(); o != nil {
		k.Lower(checker.OK, "at %s, %s released a lock that it had not acquired; lock ownership is not checked",
			checker.Clock(o.Return), o.ClientName())
	}
	return nil
}

// suggestSemaphore adds a note if the history is valid for a semaphore with several permits.
func (k *keyHistory) suggestSemaphore() {
	if n := k.minPermits(); n > 1 {
		k.Lower(checker.OK, "the history is valid for a semaphore with %d permits: -model=semaphore -initial=%d", n, n)
	}
}

// checkFencingTokens checks the fencing tokens of a lock, if it returns any. They must increase
// with each holder, so that a resource can reject a previous holder. Tokens are compared only
// between acquisitions that did not overlap. If any token is not an integer, none is checked.
func (k *keyHistory) checkFencingTokens() *violation {
	fenced := xslices.Filter(k.ops, func(o *checker.Op) bool {
		return isAcquire(o) && o.Outcome == checker.Ok && o.Found
	})
	highest, o := firstNotIncreasing(fenced)
	notNumber := func(o *checker.Op) bool {
		_, valid := counterValue(o)
		return !valid
	}
	if o == nil || slices.ContainsFunc(fenced, notNumber) {
		return nil
	}
	v := checker.NewViolation(o, nil, ": the fencing token did not increase: %s had received %s by %s",
		highest, highest.Read, highest.Return)
	return k.aboutTokens(v.Named("non-increasing fencing token").Breaks(risingTokens), o)
}

// firstNotIncreasing returns the first operation o whose fencing token is not greater than the
// token of an operation that returned before o was invoked. That earlier operation is returned as
// highest. Both results are nil if the tokens increase.
//
// ops must be sorted by invocation. The token of an operation is its Read field, so the function
// also serves for the offsets of a stream.
func firstNotIncreasing(ops []*checker.Op) (highest, o *checker.Op) {
	byReturn := completed(ops)
	for _, o := range ops {
		for ; len(byReturn) > 0 && byReturn[0].Return < o.Invoke; byReturn = byReturn[1:] {
			if highest == nil || parseValidatedInt(byReturn[0].Read) > parseValidatedInt(highest.Read) {
				highest = byReturn[0]
			}
		}
		if highest != nil && parseValidatedInt(o.Read) <= parseValidatedInt(highest.Read) {
			return highest, o
		}
	}
	return nil, nil
}

// foreignRelease returns the first release by a client that cannot have held the lock, or nil. The
// model allows such a release, so it yields only a note.
func (k *keyHistory) foreignRelease() *checker.Op {
	held := map[int]int{} // possible acquisitions that each client has not released
	for _, o := range k.ops {
		switch {
		case isAcquire(o):
			held[o.Client]++
		case o.Outcome == checker.Ok && held[o.Client] == 0:
			return o
		case o.Outcome == checker.Ok:
			held[o.Client]--
		}
	}
	return nil
}

// checkSemaphore checks a semaphore with k.initial permits. If that number is not given, the
// verdict is at best INCONCLUSIVE, and its reason states the number that the history needs.
func checkSemaphore(k *keyHistory) *violation {
	n, err := strconv.Atoi(k.initial)
	known := err == nil && n > 0
	if !known {
		n = len(k.ops) + 1 // fails only if there are more releases than acquisitions
	}
	wrong, invoked := semaphoreModel(n).firstWrong(k, k.ops)
	if wrong != nil {
		return permitViolation(n, wrong, invoked)
	}
	if !known && k.Verdict == checker.OK {
		k.Lower(checker.INCONCLUSIVE,
			"the number of permits is unknown: the history requires at least %d; specify it with -initial=%[1]d",
			k.minPermits())
	}
	return nil
}

// minPermits returns the smallest number of permits for which the history is valid, or 0 if there
// is none or the search is undecided.
func (k *keyHistory) minPermits() int {
	// The searches run on a copy, so that one that gives up does not lower the verdict of k.
	all := k.truncateAt(checker.Never)
	allows := func(more int) bool { return semaphoreModel(1+more).search(all, all.ops) == nil }
	if !allows(len(k.ops)) || all.Verdict != checker.OK {
		return 0
	}
	// More permits never make a valid history invalid, so a binary search finds the minimum.
	return 1 + sort.Search(len(k.ops), allows)
}

// isAcquire reports whether o acquires a lock or a permit.
func isAcquire(o *checker.Op) bool { return o.Kind == checker.Acquire }

// semaphoreModel returns a model that counts the held permits. An operation of unknown outcome can
// always be delayed until another operation needs its effect. The model therefore applies such an
// acquire only if no permit is held, and such a release only if no permit is free.
func semaphoreModel(permits int) Model[int] {
	return Model[int]{clientIndependent: true, Step: func(held int, o *checker.Op) (int, bool) {
		certain := o.Outcome == checker.Ok
		if isAcquire(o) {
			return held + 1, held < permits && (certain || held == 0)
		}
		return held - 1, held > 0 && (certain || held == permits)
	}}
}

// permitViolation returns the violation of a semaphore with n permits, given the results of
// firstWrong. If the history shows which clients held the permits, it names those clients.
func permitViolation(n int, o *checker.Op, invoked []*checker.Op) *violation {
	released := checker.Beginning
	for _, b := range invoked {
		if !isAcquire(b) {
			released = max(released, b.Return)
		}
	}

	// A client certainly holds a permit if it was acquired after every release had returned.
	holders := xslices.Filter(completed(invoked), func(b *checker.Op) bool {
		return b != o && isAcquire(b) && b.Invoke > released && b.Return <= o.Return
	})
	switch {
	case !isAcquire(o):
		return checker.NewViolation(o, invoked, ": released a permit that was not held")
	case len(holders) == n && n == 1:
		return checker.NewViolation(o, holders,
			": %s had held the lock since %s at the latest, and no release had been invoked",
			holders[0].ClientName(), holders[0].Return)
	case len(holders) == n:
		return checker.NewViolation(o, holders, ": all %d permits were held, and no release had been invoked", n)
	}
	return noLinearization(o, invoked)
}
