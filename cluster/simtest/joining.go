package simtest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/nemesis"
	"ordeal/world"
)

var checkBalance = phaseCheck("PD does not balance new stores",
	"Stores become even, with few more moves than necessary.").countedAs(checkPDIdle)

// In some runs empty stores join while clients work and the other stores are full. PD then has much to do, and is
// judged by how it does it: stores must become even, with few moves and none back and forth.

// Random streams of a run's schedule and of its joining stores.
const (
	scheduleStream = 0x5c4ed01e
	joinStream     = 0x10117
)

const (
	// joinShare: stores join in the first part of the time under faults, one in so many.
	joinShare = 4
	// evenPercent and evenLeast are how far a store's number of peers, and of leaders, may be from the mean at the
	// end: in percent, and the least number that is always allowed.
	evenPercent, evenLeast = 10, 1
	// movesPercent bounds the moves for balance, in percent of the necessary ones: peers go one by one to the
	// emptiest store, so hardly any moves twice.
	movesPercent = 110
)

// Balance says how peers were moved in a run in which stores joined.
type Balance struct {
	// Moves counts the peers moved for balance since the first store joined, Allowed is their bound: movesPercent of
	// Necessary (the peers that the new stores have in the end), plus one for every operator that did not finish
	// (Unfinished), and one for every change of members or regions made by somebody else (Others), which may have
	// made stores uneven again.
	Moves      int `json:"moves"`
	Allowed    int `json:"allowed"`
	Necessary  int `json:"necessary"`
	Unfinished int `json:"unfinished"`
	Others     int `json:"others"`
	// Peers and Leaders are the numbers of each store at the end.
	Peers   []int `json:"peers"`
	Leaders []int `json:"leaders"`
}

// joinStores lets stores join, each at a random time.
func (r *run) joinStores() {
	if r.cfg.Join == 0 {
		return
	}
	rng := r.cfg.rand(joinStream)
	r.watch.placement.begin()
	for range r.cfg.Join {
		wait := time.Duration(rng.Int64N(int64(r.cfg.Duration) / joinShare))
		r.w.Go(cluster.SetupNode, "join", func(p world.Proc) {
			p.Sleep(wait)
			if id, err := r.cluster.Extend(); err != nil {
				r.Fail("store %d could not join: %v", id, err)
			}
		})
	}
}

// addPDFaults adds faults of PD alone to a light schedule: PD is at work all the time.
func (r *run) addPDFaults(rng *rand.Rand, families []nemesis.Family) {
	own := slices.DeleteFunc(slices.Clone(families), func(f nemesis.Family) bool {
		return f.Name != "pd-kill" && f.Name != "pd-leader-transfer"
	})
	opts := nemesis.Options{PDs: r.knobs.PDs}
	r.Schedule = append(r.Schedule, nemesis.Draw(rng, own, r.cfg.Duration, r.cfg.Stores, opts)...)
}

// judgePlacement checks how PD has balanced a cluster in which stores joined. The cluster is at rest.
func (r *run) judgePlacement() {
	p := r.watch.placement
	regions, stores := r.cluster.Regions(), r.cluster.Stores()
	b := &Balance{Moves: p.moves, Unfinished: p.unfinished, Others: p.others}
	b.Peers, b.Leaders = countPeers(regions, int(slices.Max(stores)))
	for _, n := range b.Peers[r.cfg.Stores-r.cfg.Join:] {
		b.Necessary += n
	}
	b.Allowed = b.Necessary*movesPercent/100 + b.Unfinished + b.Others
	r.balance = b
	if b.Moves > b.Allowed {
		r.violate(checkBalance, "PD moved %d peers for balance, more than the %d allowed: %d were necessary, %d "+
			"operators did not "+
			"finish, %d changes were made by others", b.Moves, b.Allowed, b.Necessary, b.Unfinished, b.Others)
	}
	r.verify(checkBalance, unevenStore(b.Peers, r.cluster.Decommissioning()), "stores are uneven in peers")
	r.verify(checkBalance, unevenStore(b.Leaders, r.cluster.Decommissioning()), "stores are uneven in leaders")
}

// countPeers counts the peers and the leaders of each store.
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

// unevenStore names a store that is too far from the mean of the stores that stay, "" for none. It multiplies by the
// number of stores instead of dividing, which would round.
func unevenStore(n []int, left []world.NodeID) string {
	sum, stores := 0, len(n)-len(left)
	for _, x := range n {
		sum += x
	}
	for i, x := range n {
		far := x*stores - sum
		if !slices.Contains(left, world.NodeID(i+1)) && max(far, -far) > max(sum*evenPercent/100, evenLeast*stores) {
			return fmt.Sprintf("store %d has %d of %d, of all %d stores: %v", i+1, x, sum, stores, n)
		}
	}
	return ""
}
