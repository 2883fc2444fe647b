package harness

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"
	"time"

	"ordeal/checker"
	"ordeal/checker/health"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// settlingDivisor divides the span of a change to give the time after its effect in which a request still
// meets it. A new region, for example, has no leader yet.
const settlingDivisor = 10

// Waits counts requests by the time for which their clients have waited, in milliseconds. Times are
// rounded up, so the counts of many runs stay few.
type Waits map[int64]int

// add counts a wait.
func (w Waits) add(d time.Duration) {
	const significantMax = 100 // a rounded time has two significant digits
	unit := time.Millisecond
	for d > significantMax*unit {
		unit *= 10
	}
	w[(d+unit-1).Truncate(unit).Milliseconds()]++
}

// times returns the rounded times in ascending order.
func (w Waits) times() []int64 { return slices.Sorted(maps.Keys(w)) }

// Median returns the median wait. w must not be empty.
func (w Waits) Median() time.Duration {
	remaining := (xslices.Sum(w.times(), func(millis int64) int { return w[millis] }) + 1) / 2
	for _, millis := range w.times() {
		if remaining -= w[millis]; remaining <= 0 {
			return time.Duration(millis) * time.Millisecond
		}
	}
	return 0
}

// Longest returns the longest wait. w must not be empty.
func (w Waits) Longest() time.Duration {
	return time.Duration(slices.Max(w.times())) * time.Millisecond
}

// addWaits adds other to the waits of u.
func (u *UnderLoad) addWaits(other map[world.ChangeKind]Waits) {
	for _, kind := range slices.Sorted(maps.Keys(other)) {
		for _, millis := range other[kind].times() {
			u.waitsOf(kind)[millis] += other[kind][millis]
		}
	}
}

// waitsOf returns the waits of a kind, which it creates if necessary.
func (u *UnderLoad) waitsOf(kind world.ChangeKind) Waits {
	if u.Waits == nil {
		u.Waits = map[world.ChangeKind]Waits{}
	}
	if u.Waits[kind] == nil {
		u.Waits[kind] = Waits{}
	}
	return u.Waits[kind]
}

// WaitsTitle names the result of DescribeWaits.
const WaitsTitle = "waits in ms (median/longest)"

// DescribeWaits returns the median and the longest wait for each kind of change, or "" if no request has
// met one.
func (u UnderLoad) DescribeWaits() string {
	kinds := xslices.Filter(countedKinds, func(kind world.ChangeKind) bool { return len(u.Waits[kind]) > 0 })
	return xslices.Join(kinds, ", ", func(kind world.ChangeKind) string {
		waits := u.Waits[kind]
		return fmt.Sprintf("%s %d/%d", kind, waits.Median().Milliseconds(), waits.Longest().Milliseconds())
	})
}

// Request is what a client has needed from one shard, with all its attempts.
type Request struct {
	Key      string
	From, To world.Time
}

// measureWaits returns UnderLoad.Waits.
func (j *judge) measureWaits() map[world.ChangeKind]Waits {
	rec := j.record
	changes := rec.changes(joinProposals(rec.changeLog.list(), nil /* violations */))
	if len(changes) == 0 {
		return nil
	}
	slices.SortStableFunc(changes, func(a, b datedChange) int { return cmp.Compare(a.to, b.to) })
	length := func(c datedChange) time.Duration { return c.to.Sub(c.from) }
	lengthMax := slices.Max(xslices.Map(changes, length))
	settling := spanOf(rec.env.target) / settlingDivisor
	requests := j.declared().Requests
	if requests == nil {
		requests = j.undisturbedRequests
	}
	var u UnderLoad
	for _, r := range requests() {
		first := sort.Search(len(changes), func(i int) bool { return changes[i].to.Add(settling) >= r.From })
		var kinds []world.ChangeKind
		for _, c := range changes[first:] {
			if c.to > r.To.Add(lengthMax) {
				break
			}
			if c.from <= r.To && !slices.Contains(kinds, c.Kind) && c.Affects(r.Key) {
				kinds = append(kinds, c.Kind)
			}
		}
		for _, kind := range kinds {
			u.waitsOf(kind).add(r.To.Sub(r.From))
		}
	}
	return u.Waits
}

// undisturbedRequests returns the calls of all workloads that have ended while no node was disturbed, other
// than transactions and those that wait for another client by design.
func (j *judge) undisturbedRequests() (all []Request) {
	prompt := j.health().Timeline(health.Prompt)
	isDisturbed := func(p *health.Period) bool { return p.AnyEffect() != nil }
	for _, t := range j.record.traffic {
		for _, recorder := range t.recs {
			previous := checker.Beginning
			for _, op := range recorder.Since(0) {
				isSingle := op.Txn == 0 && op.Kind != checker.Commit && op.Invoke != previous
				hasEnded := op.Return != checker.Never && op.ErrKind == ""
				if isSingle && hasEnded && !op.Kind.MayBlock() && prompt.LastMatch(op.Invoke, op.Return, isDisturbed) == 0 {
					all = append(all, Request{Key: cmp.Or(op.Key, op.Start), From: op.Invoke, To: op.Return})
				}
				previous = op.Invoke
			}
		}
	}
	return all
}
