package simtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
	"ordeal/world/phrase"
)

var checkBalance = phaseCheck("PD does not balance new stores",
	"PD balances the stores with close to the minimum number of moves.").countedAs(checkPDIdle)

// In some runs, empty stores join a loaded cluster while clients are running. This tests PD's
// balancing: the stores must become balanced with few moves, and no peer may move back and forth.

// These are the random streams for a run's fault schedule and for its joining stores.
const (
	scheduleStream = 0x5c4ed01e
	joinStream     = 0x10117
)

const (
	// Stores join within the first 1/joinShare of the fault period.
	joinShare = 4
	// At the end, a store's peer and leader counts may differ from the mean by balancePercent
	// percent, or by balanceSlackMin if that is more.
	balancePercent, balanceSlackMin = 10, 1
	// movesPercent bounds the number of balancing moves, as a percentage of the necessary moves.
	// Peers move one at a time to the emptiest store, so few peers move twice.
	movesPercent = 110
)

// Balance summarizes the peer moves of a run in which stores joined.
type Balance struct {
	// Moves counts the peers moved for balance since the first store joined. Allowed is the bound
	// on Moves. It is the sum of:
	//   - 110% of Necessary, the number of peers that the new stores end up with.
	//   - Unfinished, the number of operators that did not finish.
	//   - Others, the number of membership or range changes that the balancer did not make. Each of
	//     these may have unbalanced the stores again.
	Moves      int `json:"moves"`
	Allowed    int `json:"allowed"`
	Necessary  int `json:"necessary"`
	Unfinished int `json:"unfinished"`
	Others     int `json:"others"`
	// Peers and Leaders hold the final counts for each store.
	Peers   []int `json:"peers"`
	Leaders []int `json:"leaders"`
}

// joinStores schedules each new store to join at a random time.
func (r *run) joinStores() {
	if r.cfg.Join == 0 {
		return
	}
	rng := r.cfg.rand(joinStream)
	r.observer.placement.startCounting()
	for range r.cfg.Join {
		wait := time.Duration(rng.Int64N(int64(r.cfg.Duration) / joinShare))
		r.w.Go(cluster.SetupNode, "join", func(p world.Proc) {
			p.Sleep(wait)
			if id, err := r.cluster.AddEmptyStore(); err != nil {
				r.Fail("%s could not join: %v", phrase.Store(id), err)
			}
		})
	}
}

// addPDFaults adds PD-only faults to a light schedule, because PD is busy throughout such a run.
func (r *run) addPDFaults(rng *rand.Rand, families []nemesis.Family) {
	own := slices.DeleteFunc(slices.Clone(families), func(f nemesis.Family) bool {
		return f.Name != "pd-kill" && f.Name != "pd-leader-transfer"
	})
	opts := nemesis.Options{PDs: r.knobs.PDs}
	r.Schedule = append(r.Schedule, nemesis.Generate(rng, own, r.cfg.Duration, r.cfg.Stores, opts)...)
}

// checkPlacement checks how PD balanced a cluster in which stores joined. The cluster must be
// quiescent.
func (r *run) checkPlacement() {
	p := r.observer.placement
	regions, stores := r.cluster.Regions(), r.cluster.Stores()
	b := &Balance{Moves: p.moves, Unfinished: p.unfinished, Others: p.others}
	b.Peers, b.Leaders = countPeers(regions, int(slices.Max(stores)))
	b.Necessary = total(b.Peers[r.cfg.Stores-r.cfg.Join:])
	b.Allowed = b.Necessary*movesPercent/100 + b.Unfinished + b.Others
	r.balance = b
	if b.Moves > b.Allowed {
		r.violate(checkBalance, "PD moved %d peers for balance, more than the %d allowed: %d were necessary, %d "+
			"operators did not "+
			"finish, and %d changes had other causes", b.Moves, b.Allowed, b.Necessary, b.Unfinished, b.Others)
	}
	r.verify(checkBalance, describeImbalance(b.Peers, r.cluster.Decommissioning()), "peer counts are unbalanced")
	r.verify(checkBalance, describeImbalance(b.Leaders, r.cluster.Decommissioning()), "leader counts are unbalanced")
}

// countPeers returns the number of peers and of leaders on each store.
func countPeers(regions []nemesis.Region, stores int) (peers, leaders []int) {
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
func describeImbalance(n []int, left []world.NodeID) string {
	sum, stores := total(n), len(n)-len(left)
	for i, x := range n {
		far := x*stores - sum
		if !slices.Contains(left, world.NodeID(i+1)) && max(far, -far) > max(sum*balancePercent/100, balanceSlackMin*stores) {
			return fmt.Sprintf("store %d has %d of %d; counts of all %d stores: %v", i+1, x, sum, stores, n)
		}
	}
	return ""
}

func total(counts []int) int { return xslices.Sum(counts, func(n int) int { return n }) }
