package objects

import (
	"fmt"
	"slices"
	"sort"
	"strconv"

	"ordeal/checker"
)

// A lock is checked as a semaphore with one permit. The releasing client need not be the one that
// acquired it.

func checkMutex(k *keyed) finding {
	f := k.checkPermits(1)
	if f.Message != "" {
		if isAcquire(f.Wrong) {
			f.Anomaly = "lock held by two clients"
		}
		if n := k.minPermits(); n > 1 && !f.Wrong.Found { // a semaphore has no fencing tokens
			f.Note = fmt.Sprintf("the history is valid for a semaphore with %d permits: -model=semaphore -initial=%d", n, n)
		}
		return f
	}
	if f := k.checkFencingTokens(); f.Message != "" {
		return f
	}
	if o := k.foreignRelease(); o != nil {
		f.Note = fmt.Sprintf("at %s, %s released a lock that it had not acquired; lock ownership is not checked",
			checker.Clock(o.Return), o.ClientName())
	}
	return f
}

// checkFencingTokens checks the fencing tokens of a lock, if it returns any. They must increase with each
// holder, so that a resource can reject a previous holder.
func (k *keyed) checkFencingTokens() finding {
	var fenced []*checker.Op
	for _, o := range k.ops {
		if !isAcquire(o) || o.Outcome != checker.Ok || !o.Found {
			continue
		}
		if _, err := strconv.ParseInt(o.Read, 10, 64); err != nil {
			return finding{}
		}
		fenced = append(fenced, o)
	}
	highest, o := firstNotIncreasing(fenced)
	if o == nil {
		return finding{}
	}
	return finding{Anomaly: "non-increasing fencing token", Wrong: o, Ops: []*checker.Op{highest, o},
		Message: fmt.Sprintf("%s: the fencing token did not increase: %s had received %s by %s", describe(o), highest.ClientName(), highest.Read, checker.Clock(highest.Return)),
		Note:    "if these numbers are not fencing tokens, use -model=semaphore -initial=1 to check only the lock"}
}

// firstNotIncreasing returns the first operation o whose fencing token is not greater than the
// token of an operation that returned before o was invoked. That earlier operation is returned as
// highest. Both results are nil if the tokens increase.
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

// foreignRelease returns the first release by a client that cannot have held the lock, or nil.
func (k *keyed) foreignRelease() *checker.Op {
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

func checkSemaphore(k *keyed) finding {
	if n, err := strconv.Atoi(k.initial); err == nil && n > 0 {
		return k.checkPermits(n)
	}
	if f := k.checkPermits(len(k.ops) + 1); f.Message != "" || f.UndecidedReason != "" {
		return f // more releases than acquisitions, for any number of permits
	}
	n := k.minPermits()
	return finding{Inconclusive: true, UndecidedReason: fmt.Sprintf("the number of permits is unknown: the history requires at least %d; specify it with -initial=%d", n, n)}
}

// minPermits returns the smallest number of permits for which the history is valid, or 0 if there is
// none or the search is undecided.
func (k *keyed) minPermits() int {
	if f := k.checkPermits(len(k.ops) + 1); f.Message != "" || f.UndecidedReason != "" {
		return 0
	}
	return 1 + sort.Search(len(k.ops), func(n int) bool { return k.checkPermits(n+1).Message == "" })
}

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

// checkPermits checks a semaphore with n permits. If the history shows which clients held the
// permits, the violation names those clients.
func (k *keyed) checkPermits(n int) finding {
	f := semaphoreModel(n).search(k.ops, k.limits)
	o := f.Wrong
	if o == nil {
		return f
	}
	released := checker.Beginning
	for _, b := range f.Ops {
		if !isAcquire(b) {
			released = max(released, b.Return)
		}
	}
	holders := slices.DeleteFunc(completed(f.Ops), func(b *checker.Op) bool {
		return b == o || !isAcquire(b) || b.Invoke <= released || b.Return > o.Return
	})
	switch {
	case !isAcquire(o):
		f.Message = describe(o) + ": released a permit that was not held"
	case len(holders) == n && n == 1:
		f.Ops, f.Message = append(holders, o), fmt.Sprintf("%s: %s had held the lock since %s at the latest, and no release had been invoked",
			describe(o), holders[0].ClientName(), checker.Clock(holders[0].Return))
	case len(holders) == n:
		f.Ops, f.Message = append(holders, o), fmt.Sprintf("%s: all %d permits were held, and no release had been invoked", describe(o), n)
	}
	return f
}
