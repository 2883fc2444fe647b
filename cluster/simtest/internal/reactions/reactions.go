// Package reactions decides whether the automatic reactions of a cluster come to rest.
//
// The record of faults divides a run into periods in which the faults stay the same. Within one
// period, the reactions of one kind in one region form a series. Its bound is the sum of
//
//   - a few reactions for each replica, which respond to the start of the period;
//   - a few for each other reaction in the cluster that can cause this kind; and
//   - one for each interval after which a correct node tries again.
//
// No kind is among its own causes, not even indirectly. Some kind of every endless cycle therefore
// exceeds its bound, unless the cycle is slower than the retries.
//
// Some kinds follow the load, which is never the same. For them, each request of a client begins
// another period.
//
// The check thus misses a cycle that needs load. It exists because two stores that pass a
// leadership back and forth violate no invariant, serve most requests, and stop once their faults
// are healed.
package reactions

import (
	"slices"
	"sort"
	"time"

	"ordeal/checker/health"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Kind is a kind of reaction. Its value is a plural noun.
type Kind string

// The kinds of reactions.
const (
	// Request is an operator that an administrator has asked for. It is only a cause.
	Request Kind = "requested operators"
	// Reshaping is a split or a merge.
	Reshaping Kind = "splits or merges"
	// Rebalancing is an operator that responds to sizes or to load.
	Rebalancing Kind = "operators for its size or load"
	// Repair is an operator that restores the number, the roles or the isolation of replicas.
	Repair Kind = "operators that repair it"
	// Snapshot is a snapshot that a replica has applied.
	Snapshot Kind = "snapshots"
	// Election is the election of a leader without a transfer.
	Election Kind = "elections"
	// LeaderOperator is an operator that only moves a leader, whether or not it succeeds.
	LeaderOperator Kind = "operators that move its leader"
	// Transfer is a completed leader transfer, whoever has started it.
	Transfer Kind = "leader transfers"
)

// rule describes what can make a correct cluster repeat a kind of reaction.
type rule struct {
	// causes lists other kinds of reactions.
	causes []Kind
	// followsLoad is set if the requests of clients can.
	followsLoad bool
	// followsDisks is set if an impaired disk can, since each of its syncs may outlast a timeout.
	followsDisks bool
}

// isExcusedIn reports whether the faults of a period explain any number of the reactions.
func (r rule) isExcusedIn(p *health.Period) bool {
	if r.followsDisks {
		return !p.IsSteady()
	}
	return !p.IsSteady(world.DiskImpaired)
}

// rules has a rule for each kind that is judged.
var rules = map[Kind]rule{
	Reshaping:      {causes: []Kind{Request}, followsLoad: true},
	Election:       {causes: []Kind{Request}, followsDisks: true},
	Rebalancing:    {causes: []Kind{Request, Reshaping, Election}, followsLoad: true},
	Repair:         {causes: []Kind{Request, Reshaping, Election, Rebalancing}},
	Snapshot:       {causes: []Kind{Request, Reshaping, Election, Rebalancing, Repair}, followsLoad: true},
	LeaderOperator: {causes: []Kind{Request, Reshaping, Election, Rebalancing, Repair}},
	Transfer:       {causes: []Kind{Request, Reshaping, Election, Rebalancing, Repair}},
}

const (
	// reactionsPerReplica and reactionsPerCause are the first two terms of a bound.
	reactionsPerReplica = 6
	reactionsPerCause   = 2
	// repetitionsMin is the length from which a series counts for Result.RepeatedAt.
	repetitionsMin = 3
)

// Reaction is something that the cluster has done.
type Reaction struct {
	Kind Kind
	At   world.Time
	// UsedAt is the time of the latest request of a client before At, or 0.
	UsedAt world.Time
	// Region is 0 for PD's own group.
	Region uint64
	// Keys is set for a Reshaping. It identifies the series, because each split makes a new ID.
	Keys world.KeyRange
	// Nodes lists the nodes involved, as far as they are known.
	Nodes []world.NodeID
}

// subject is equal for the reactions of a series.
type subject struct {
	kind   Kind
	region uint64
	keys   world.KeyRange
}

func (r Reaction) subject() subject {
	if r.Kind == Reshaping {
		return subject{kind: r.Kind, keys: r.Keys}
	}
	return subject{kind: r.Kind, region: r.Region}
}

// Limits holds the settings from which the bounds follow.
type Limits struct {
	// Replicas is the number of replicas of a region.
	Replicas int
	// Retry is the least mean interval at which a correct cluster repeats a reaction. It must be
	// positive.
	Retry time.Duration
	// OperatorRetry replaces Retry for a LeaderOperator, which PD repeats after its own pause. It must be
	// positive.
	OperatorRetry time.Duration
}

// Series describes the reactions of one kind in one region and period.
type Series struct {
	// Since is the start of the period.
	Since world.Time
	// Last is the latest reaction.
	Last Reaction
	// Count is the number of reactions, and Bound is the highest number that passes.
	Count, Bound int
}

// Describe returns a sentence about a series that exceeds its bound.
func (s Series) Describe() phrase.Text {
	group := phrase.Format("PD's group")
	if s.Last.Region != 0 {
		group = phrase.Region(s.Last.Region)
	}
	unchanged := "no fault has begun or ended"
	if rules[s.Last.Kind].followsLoad {
		unchanged += ", and no client has sent a request"
	}
	return phrase.Format("%s has had %d %s within %v in which %s; the bound is %d",
		group, s.Count, string(s.Last.Kind), s.Last.At.Sub(s.Since).Round(time.Millisecond), unchanged, s.Bound)
}

// Result is the result of Judge.
type Result struct {
	// Worst is the first series that has exceeded its bound, or else the one that has come closest.
	Worst Series
	// Judged counts the reactions that were compared with a bound. The faults excuse the others.
	Judged int
	// RepeatedAt is the last time at which a series grew that its causes do not explain, or 0.
	RepeatedAt world.Time
}

// Judge compares the reactions of a run, which are sorted by time, with their bounds.
func Judge(log []Reaction, model *health.Model, limits Limits) (result Result) {
	timeline, faults := model.Timeline(health.Injected), timesOf(model.Faults)
	byKind, bySubject := map[Kind]times{}, map[subject]times{}
	for _, r := range log {
		byKind[r.Kind] = append(byKind[r.Kind], r.At)
		rule, isJudged := rules[r.Kind]
		period := timeline.At(r.At)
		if !isJudged || rule.isExcusedIn(period) {
			continue
		}
		bySubject[r.subject()] = append(bySubject[r.subject()], r.At)
		result.Judged++

		s := Series{Since: max(period.From, faults.lastUntil(r.At)), Last: r}
		if rule.followsLoad {
			s.Since = max(s.Since, r.UsedAt)
		}
		s.Count = bySubject[r.subject()].countAfter(s.Since)
		causes := xslices.Sum(rule.causes, func(cause Kind) int { return byKind[cause].countAfter(s.Since) })
		retry := limits.Retry
		if r.Kind == LeaderOperator {
			retry = limits.OperatorRetry
		}
		retries := int(r.At.Sub(s.Since) / retry)
		s.Bound = reactionsPerReplica*limits.Replicas + reactionsPerCause*causes + retries

		if s.Count >= repetitionsMin+causes {
			result.RepeatedAt = r.At
		}
		if s.Count*result.Worst.Bound >= result.Worst.Count*s.Bound {
			result.Worst = s
		}
		if s.Count > s.Bound {
			break
		}
	}
	return result
}

// times is a list of times in ascending order.
type times []world.Time

// countAfter returns the number of the times that are later than t.
func (all times) countAfter(t world.Time) int {
	return len(all) - sort.Search(len(all), func(i int) bool { return all[i] > t })
}

// lastUntil returns the last time that is not later than t, or 0.
func (all times) lastUntil(t world.Time) world.Time {
	if n := len(all) - all.countAfter(t); n > 0 {
		return all[n-1]
	}
	return 0
}

// timesOf returns the times at which the faults have begun or ended, including those that only send requests.
func timesOf(faults []world.FaultRecord) (all times) {
	for _, f := range faults {
		if f.Skipped == "" {
			all = append(all, f.From(), f.To())
		}
	}
	slices.Sort(all)
	return all
}
