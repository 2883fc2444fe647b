package harness

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"ordeal/checker"
	"ordeal/checker/health"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// settlingDivisor divides the span of a change to give the time after its effect in which a request still
// meets it. A new region, for example, has no leader yet.
const settlingDivisor = 10

// Request is what a client has needed from one shard, with all its attempts.
type Request struct {
	Key      string
	From, To world.Time
}

// measureWaits returns runs.UnderLoad.Waits.
func (j *judge) measureWaits() map[world.ChangeKind]runs.Waits {
	rec := j.record
	changes := rec.changes(joinProposals(rec.changeLog.list(), nil /* violations */))
	if len(changes) == 0 {
		return nil
	}
	slices.SortStableFunc(changes, func(a, b datedChange) int { return cmp.Compare(a.to, b.to) })
	length := func(c datedChange) time.Duration { return c.to.Sub(c.from) }
	lengthMax := slices.Max(xslices.Map(changes, length))
	settling := changeWindow(rec.env.target) / settlingDivisor
	requests := j.declared().Requests
	if requests == nil {
		requests = j.undisturbedRequests
	}
	var u runs.UnderLoad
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
			u.AddWait(kind, r.To.Sub(r.From))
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
