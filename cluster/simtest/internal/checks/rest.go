package checks

import (
	"cmp"
	"time"

	"ordeal/cluster/simtest/internal/reactions"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/kv/event"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/world"
)

var checkRest = state.NewCheck("reactions do not come to rest",
	"While the faults stay the same, transfers, elections, moves of replicas, splits, merges, snapshots "+
		"and operators end.")

// A correct node pauses before it repeats what has failed. The pause is its own choice, so a reaction
// counts as restless only if it repeats faster than any sensible pause: retryElections election
// timeouts for a store, and retryPauseMin for PD.
const (
	retryElections = 3
	retryPauseMin  = time.Second
)

// Rest records the cluster's reactions, and checks that they end; see package reactions.
type Rest struct {
	state.Script
	log []reactions.Reaction
	// usedAt is the time of the latest request that a store has received.
	usedAt world.Time
}

// Watch starts to record the reactions.
func (r *Rest) Watch() {
	pds := r.Observer.PDs
	event.On(&r.Observer.Stores.RequestStarted, func(event.RequestStarted) { r.usedAt = r.World.Now() })
	r.Cluster.WatchChanges(r.onChange)
	event.On(&pds.OperatorStarted, func(e pd.OperatorStarted) {
		kind := cmp.Or(reactionOfOperator[e.Operator.Kind], reactions.Request)
		r.add(reactions.Reaction{Kind: kind, Region: e.Operator.Region})
	})
	var transferredTerm uint64 // the term that the latest transfer in PD's group is to begin
	event.On(&pds.LeaderTransferStarted, func(e event.LeaderTransferStarted) { transferredTerm = e.Term + 1 })
	event.On(&pds.Elected, func(e event.Elected) {
		kind := reactions.Election
		if e.Term == transferredTerm {
			kind = reactions.Transfer
		}
		r.add(reactions.Reaction{Kind: kind, Nodes: []world.NodeID{e.Store}})
	})
}

// reactionOfOperator classifies the operators that PD starts of its own accord. An administrator
// has requested all others.
var reactionOfOperator = map[schedule.Kind]reactions.Kind{
	schedule.KindReplica:       reactions.Repair,
	schedule.KindIsolation:     reactions.Repair,
	schedule.KindJointState:    reactions.Repair,
	schedule.KindLowSpace:      reactions.Repair,
	schedule.KindSplit:         reactions.Rebalancing,
	schedule.KindMerge:         reactions.Rebalancing,
	schedule.KindBalanceRegion: reactions.Rebalancing,
	schedule.KindHotRegion:     reactions.Rebalancing,
	schedule.KindBalanceLeader: reactions.LeaderOperator,
	schedule.KindEvictLeader:   reactions.LeaderOperator,
}

// onChange records a change of a region, once it has taken effect.
func (r *Rest) onChange(c target.Change) {
	reaction := reactions.Reaction{Region: c.Region, Nodes: c.Nodes}
	switch {
	case c.Kind == world.SnapshotInstall:
		reaction.Kind = reactions.Snapshot
	case !c.Done:
		return
	case c.Kind == world.Election:
		reaction.Kind = reactions.Election
	case c.Kind == world.LeaderTransfer:
		reaction.Kind = reactions.Transfer
	case c.Kind == world.RegionSplit || c.Kind == world.RegionMerge:
		reaction.Kind, reaction.Keys = reactions.Reshaping, c.Keys
	default:
		return // a conf change is a step of an operator, or a fault
	}
	r.add(reaction)
}

// add records a reaction that happens now.
func (r *Rest) add(reaction reactions.Reaction) {
	reaction.At, reaction.UsedAt = r.World.Now(), r.usedAt
	r.log = append(r.log, reaction)
}

// limits returns the bounds that follow from the settings.
func (r *Rest) limits() reactions.Limits {
	return reactions.Limits{
		OperatorRetry: min(retryPauseMin, r.Knobs.Elections(retryElections)),
		Replicas:      r.Config.Replicas,
		Retry:         r.Knobs.Elections(retryElections),
	}
}

// Check judges the reactions so far, unless the run has a violation, which may have caused them. No
// fault may be in the middle of its injection. The result reports whether some reaction has
// repeated within the given time, so that a longer wait may yield a violation.
func (r *Rest) Check(recent time.Duration) (isRestless bool) {
	if r.HasViolation() {
		return false
	}
	result := reactions.Judge(r.log, r.Handle.Health(), r.limits())
	r.CheckCounts[checkRest] = uint64(result.Judged) // each call judges the whole run
	if worst := result.Worst; worst.Count > worst.Bound {
		v := checkRest.Violation("%s", worst.Describe())
		v.Since, v.At = worst.Since, worst.Last.At
		v.Concerns.Nodes = worst.Last.Nodes
		r.Handle.Violate(v)
		return false
	}
	return result.RepeatedAt != 0 && r.World.Now().Sub(result.RepeatedAt) < recent
}
