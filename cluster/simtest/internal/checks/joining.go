package checks

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/diskhealth"
	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
	"ordeal/world"
)

var checkBalance = state.NewCheck("PD does not balance new stores",
	"PD balances the stores roughly, with at most twice the necessary moves.")

// In some runs, empty stores join a loaded cluster while clients are running. This tests PD's
// balancing: the stores must become balanced with few moves, and no peer may move back and forth.

const (
	// Stores join within the first 1/joinShare of the fault period.
	joinShare = 4
	// balancePercent is how far a store's final peer and leader counts may differ from the mean.
	// The bounds are loose, since the tests of pd/schedule check how evenly PD balances.
	balancePercent = 25
	// balanceSlackMin is the difference that is allowed even if it exceeds balancePercent.
	balanceSlackMin = 3
	// movesPercent bounds the number of balancing moves, as a percentage of the necessary moves.
	movesPercent = 200
	// SlowVerdictElections bounds the time for which a healed disk counts as slow, in election
	// timeouts. It covers the window of the measurement, the probation after a relapse, and the
	// reports to PD.
	SlowVerdictElections = 3 * diskhealth.WindowPeriods
)

// Balance summarizes the peer moves of a run in which stores joined.
type Balance struct {
	// Moves counts the peers moved for balance since the first store joined.
	Moves int `json:"moves"`
	// Allowed is the bound on Moves: movesPercent percent of Necessary, plus Unfinished, plus
	// Others.
	Allowed int `json:"allowed"`
	// Necessary is the number of peers that the new stores end up with, or that one of them rightly
	// held before the last had joined, if that is more.
	Necessary int `json:"necessary"`
	// Unfinished is the number of balancing operators that did not finish.
	Unfinished int `json:"unfinished"`
	// Others is the number of membership or range changes that the balancer did not make. Each of
	// these may have unbalanced the stores again.
	Others int `json:"others"`
	// Peers holds the final number of peers on each store, starting with store 1.
	Peers []int `json:"peers"`
	// Leaders holds the final number of leaders on each store, in the same order.
	Leaders []int `json:"leaders"`
}

// Joining adds the stores of Config.Join to the cluster, and checks how PD balances them.
type Joining struct {
	state.Script
	// Balance is the result for the summary. It is nil until CheckPlacement has run.
	Balance *Balance
	// earlyMoves counts, by target store, the balancing moves that PD started before all new stores
	// were up.
	earlyMoves map[uint64]int
}

// JoinStores schedules each new store to join at a random time.
func (j *Joining) JoinStores(step *harness.StepRun) {
	rng := step.Rand(0)
	j.Observer.Placement.StartCounting()
	j.countEarlyMoves()
	for range j.Config.Join {
		wait := time.Duration(rng.Int64N(int64(j.Config.Duration) / joinShare))
		j.World.Go(cluster.SetupNode, "join", func(p world.Proc) {
			p.Sleep(wait)
			id, err := j.Cluster.AddEmptyStore()
			what := phrase.Format("adds the empty %s", phrase.Store(id))
			step.Record(state.NewAction(state.NoVariant, 0 /* number */, what))
			if err != nil {
				j.Fail("%s could not join: %v", phrase.Store(id), err)
			}
		})
	}
}

// countEarlyMoves maintains earlyMoves. PD cannot foresee a store, so it may fill the first new
// store beyond its final share before the next one joins.
func (j *Joining) countEarlyMoves() {
	j.earlyMoves = map[uint64]int{}
	joined := map[uint64]bool{}
	event.On(&j.Observer.PDs.OperatorStarted, func(e pd.OperatorStarted) {
		for _, s := range e.Input.Snapshot.Stores() {
			if s.State == core.StoreUp && s.ID() > uint64(j.Config.Stores-j.Config.Join) {
				joined[s.ID()] = true
			}
		}
		add, isMove := e.Operator.Steps[0].(schedule.AddPeer)
		if isMove && e.Operator.Kind == schedule.KindBalanceRegion && len(joined) < j.Config.Join {
			j.earlyMoves[add.Store]++
		}
	})
}

// PDFaults returns PD-only faults for a light schedule, because PD is busy throughout such a run.
func (j *Joining) PDFaults(rng *rand.Rand, selection nemesis.Selection) nemesis.Schedule {
	own := selection.Intersect(nemesis.Selection{"kill/pd", "corrupt/pd", "transfer-leader/pd", "member/pd"})
	opts := nemesis.Options{PDs: j.Knobs.PDs}
	return nemesis.Generate(rng, own, j.Config.Duration, j.Config.Stores, opts)
}

// AwaitCalm waits until PD considers no store slow and no region hot. A slow store receives neither
// peers nor leaders, and PD places hot regions by their load instead of their number. Both verdicts
// outlast their causes. If one never ends, CheckPlacement reports the imbalance.
//
// PD also moves no region back to a store that it has just left, and in a small cluster that can apply
// to every region that a store lacks. AwaitCalm therefore lets an imbalance outlast that cooldown.
func (j *Joining) AwaitCalm() {
	isHot := func(r *core.RegionInfo) bool {
		hotBytes := j.Cluster.PD().Settings().Rules.HotBytes
		return hotBytes > 0 && r.Load.Total() >= hotBytes
	}
	// The load of the last request is reported at the end of its interval, and replaced one interval later.
	limit := j.Knobs.Elections(SlowVerdictElections) + 2*j.Knobs.Store.TrafficInterval
	j.Poll(limit, state.IdlePollInterval, func() bool {
		return !j.hasSlowStore() && !slices.ContainsFunc(j.Cluster.PD().Regions(), isHot)
	})
	j.Poll(schedule.MoveBackCooldown, state.IdlePollInterval, func() bool {
		peers, _ := countPeers(j.Cluster.Regions(), int(slices.Max(j.Cluster.Stores())))
		return describeImbalance(peers, j.Cluster.Decommissioning()) == ""
	})
}

// AwaitLateVerdicts repeats AwaitCalm and settle if a store has come to count as slow since AwaitCalm
// returned. That can happen after its disk was healed: disks that were all slow keep those delays in their
// windows, and stand out only once a fast store is back.
func (j *Joining) AwaitLateVerdicts(settle func()) {
	if j.hasSlowStore() {
		j.AwaitCalm()
		settle()
	}
}

// hasSlowStore reports whether PD considers a store slow.
func (j *Joining) hasSlowStore() bool {
	return slices.ContainsFunc(j.Cluster.PD().Stores(), func(s core.StoreInfo) bool {
		return s.State == core.StoreUp && s.SlowScore >= core.SlowScoreThreshold
	})
}

// CheckPlacement checks how PD balanced a cluster in which stores joined. The cluster must be
// quiescent.
func (j *Joining) CheckPlacement() {
	p := j.Observer.Placement
	if !p.IsCounting() {
		j.Skip("the plan lacks the step join")
		return
	}
	regions := j.Cluster.Regions()
	stores := j.Cluster.Stores()
	b := &Balance{Moves: p.Moves, Unfinished: p.Unfinished, Others: p.Others}
	b.Peers, b.Leaders = countPeers(regions, int(slices.Max(stores)))
	// The stores that joined have the highest IDs.
	for i := j.Config.Stores - j.Config.Join; i < len(b.Peers); i++ {
		b.Necessary += max(b.Peers[i], j.earlyMoves[uint64(i+1)])
	}
	b.Allowed = b.Necessary*movesPercent/100 + b.Unfinished + b.Others
	j.Balance = b
	j.CountChecks(checkBalance, 1)
	if b.Moves > b.Allowed {
		j.Violate(checkBalance, "PD moved %d peers for balance, more than the %d allowed: %d were necessary, "+
			"%d operators did not finish, and %d changes had other causes",
			b.Moves, b.Allowed, b.Necessary, b.Unfinished, b.Others)
	}
	j.Verify(checkBalance, describeImbalance(b.Peers, j.Cluster.Decommissioning()), "peer counts are unbalanced")
	j.Verify(checkBalance, describeImbalance(b.Leaders, j.Cluster.Decommissioning()), "leader counts are unbalanced")
}

// countPeers returns the number of peers and of leaders on each store.
// Store n has index n-1, and stores is the highest store ID.
func countPeers(regions []target.Region, stores int) (peers, leaders []int) {
	peers, leaders = make([]int, stores), make([]int, stores)
	for _, g := range regions {
		for _, m := range g.Peers {
			peers[m.Store-1]++
		}
		if g.Leader != 0 {
			leaders[g.Leader-1]++
		}
	}
	return peers, leaders
}

// describeImbalance describes a store whose count is too far from the mean, or returns "". Stores
// that have left the cluster are ignored. To avoid rounding, it multiplies each count by the number
// of stores instead of dividing the sum.
// counts starts with store 1, and removed lists the stores to ignore.
func describeImbalance(counts []int, removed []world.NodeID) string {
	sum := total(counts)
	stores := len(counts) - len(removed)
	allowed := max(sum*balancePercent/100, balanceSlackMin*stores)
	for i, count := range counts {
		deviation := count*stores - sum
		if !slices.Contains(removed, world.NodeID(i+1)) && max(deviation, -deviation) > allowed {
			return fmt.Sprintf("s%d has %d of %d; counts of all %d stores: %v", i+1, count, sum, stores, counts)
		}
	}
	return ""
}

func total(counts []int) int { return xslices.Sum(counts, func(n int) int { return n }) }
