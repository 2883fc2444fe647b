package simtest

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/proto/region"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// Some runs end with a disaster: they lose any number of stores, PD's data, or both, while clients
// write and regions split, merge and move. The run then recovers as an operator would, and checks
// the regions and the data. The files disaster_*.go hold the two recoveries and the check of the
// data.

var (
	checkRecovers = phaseCheck("cluster does not recover from a disaster",
		"After failed stores are removed and PD is rebuilt, every key is served and every region regains its replicas.")
	checkRecoveredKeySpace = phaseCheck("gap or overlap after a disaster",
		"After a recovery, every key belongs to exactly one region.").countedAs(checkRecovers)
)

const (
	// disasterFamily names the step, and the fault family of the losses.
	disasterFamily = "disaster"
	// disasterProc is the name of the procs of the step.
	disasterProc = "disaster"
	// reshapers is the number of procs that change regions concurrently.
	reshapers = 3
	// reshapesMax bounds the changes of each of these procs.
	reshapesMax = 12
	// disasterDelayMax bounds the time for which regions change before the disaster.
	disasterDelayMax = 600 * ms
)

// disasterStates are the states of a region at which a disaster may strike.
var disasterStates = []string{
	"split", "merging", "merge-committed", "merge-rolled-back", "joint", "removal-applied", "peer-by-message",
	"snapshot-receiving",
}

// disaster is the state of the step.
type disaster struct {
	script
	// rng supplies the choices that belong to no numbered action; see disaster_actions.go.
	rng *rand.Rand
	// ledger tracks the writes that must survive.
	ledger *ledger
	// failed lists the stores that are lost.
	failed []world.NodeID
	// losesPD is true if PD's data is lost.
	losesPD bool
	// copyTime is the time for sending all replicas, computed while PD still knew their sizes.
	copyTime time.Duration
	// stopped tells the procs of the step to return.
	stopped bool
}

// runDisaster runs the step. The parts that concern only the stores or only PD do nothing if the
// disaster spares them.
func (r *run) runDisaster(step *harness.StepRun) {
	if r.realSize.load != nil {
		r.skip("the step real-size has left slow links behind")
		return
	}
	sc := r.script
	rng := step.Rand(0)
	d := &disaster{script: sc, rng: rng, copyTime: sc.snapshotTime()}
	d.ledger = newLedger(d)
	// A third of the disasters lose PD, and a third of those lose stores as well. All others lose
	// only stores.
	d.losesPD = rng.IntN(3) == 0
	if !d.losesPD || rng.IntN(3) == 0 {
		d.failed = d.chooseStores()
	}
	sc.countChecks(checkRecovers, 1)
	loss := &pdLoss{disaster: d}
	var awaitLoad func()
	sc.untilViolated(
		func() { sc.settle(nil, "before a disaster") },
		d.checkRefusesLiveStores,
		loss.prepare,
		d.spreadRegion,
		func() { awaitLoad = d.startLoad() },
		d.awaitMoment,
		// The disaster strikes PD and the stores at the same instant, while the load continues.
		loss.strike,
		d.failStores,
		// The operator recovers. PD comes first, because the removal of stores goes through PD.
		loss.restartMembers,
		d.removeFailedStores,
		loss.checkRebuild,
		func() { awaitLoad() },
		d.reviveFailedStores,
		// The remaining parts check the result.
		d.settleAfterDisaster,
		d.ledger.readAll,
	)
	d.stopped = true
}

// storesInService returns the stores that are neither lost nor decommissioned.
func (d *disaster) storesInService() []world.NodeID {
	leaving := d.cluster.Decommissioning()
	return xslices.Filter(d.cluster.Stores(), func(n world.NodeID) bool {
		return !slices.Contains(leaving, n) && !slices.Contains(d.failed, n)
	})
}

// chooseStores returns a random set of stores to lose. At least one store remains.
func (d *disaster) chooseStores() []world.NodeID {
	stores := d.storesInService()
	if len(stores) < 2 {
		return nil
	}
	d.rng.Shuffle(len(stores), func(i, j int) { stores[i], stores[j] = stores[j], stores[i] })
	// The higher of two numbers favors the sets that hold a majority of some region.
	count := 1 + max(d.rng.IntN(len(stores)-1), d.rng.IntN(len(stores)-1))
	chosen := stores[:count]
	slices.Sort(chosen)
	return chosen
}

// startLoad starts to write keys and to change regions. The returned function stops both.
func (d *disaster) startLoad() (stop func()) {
	d.note("starts %d clients that write new keys to all regions", ledgerWriters)
	awaitWriters := d.spawn(cluster.ProbeNode, disasterProc, ledgerWriters, d.ledger.write)
	awaitReshapers := d.spawn(cluster.SetupNode, disasterProc, reshapers, func(p world.Proc, reshaper int) {
		for i := 0; i < reshapesMax && !d.stopped; i++ {
			sc, rng, occurs := d.choose(reshapeActions+i*reshapers+reshaper, certain)
			p.Sleep(time.Duration(rng.Int64N(int64(disasterDelayMax / 4))))
			if occurs {
				d.reshape(sc, seededProc{Proc: p, rng: rng})
			}
		}
	})
	return func() {
		d.stopped = true
		awaitWriters(settleTimeout)
		awaitReshapers(settleTimeout)
	}
}

// reshape attempts one random split, merge or membership change. Many attempts fail, because they
// race with each other and with the disaster.
func (d *disaster) reshape(sc script, p world.Proc) {
	rng := p.Rand()
	regions := d.cluster.Regions()
	stores := d.storesInService()
	if d.ledger.beforeDisaster {
		stores = append(stores, d.failed...)
	}
	if len(regions) == 0 {
		return
	}
	index := rng.IntN(len(regions))
	g := regions[index]
	member := g.Peers[rng.IntN(len(g.Peers))].Store
	store := stores[rng.IntN(len(stores))]

	// Merges and splits are the most likely changes.
	switch rng.IntN(8) {
	case 0, 1:
		key := d.cluster.Boundary([]byte(d.ledger.newKey(rng)))
		right := rng.IntN(2) == 0
		what := phrase.Format("splits the region of the key %q there", phrase.Key(d.cluster.UserKey(key)))
		_ = sc.request("split", what, func() error { return d.cluster.BatchSplit(p, [][]byte{key}, right) })
	case 2, 3, 4:
		races := []nemesis.Race{nemesis.RaceNone, nemesis.RaceNone, nemesis.RaceSplit, nemesis.RaceTarget}
		merge := nemesis.Merge{
			Region: uint64(index),
			Right:  rng.IntN(2) == 0,
			Race:   races[rng.IntN(len(races))],
		}
		sc.merge(p, g, merge)
	case 5:
		move := nemesis.OperatorRequest{Kind: nemesis.OperatorMovePeer, Region: g.ID, From: member, To: store}
		what := phrase.Format("has PD move %s from %s to %s", phrase.Region(g.ID), phrase.Store(member), phrase.Store(store))
		_ = sc.request("replace", what, func() error {
			_, err := d.cluster.Order(p, move)
			return err
		})
	case 6:
		_ = sc.addPeer(p, g.ID, store)
	case 7:
		_ = sc.removePeer(p, g.ID, member)
	}
}

// awaitMoment lets the load run until a random time, or until a region reaches a random state.
// Meanwhile, some survivors are cut off from the other stores, so that they lag behind.
func (d *disaster) awaitMoment() {
	randomDelay := func(rng *rand.Rand) time.Duration { return time.Duration(rng.Int64N(int64(disasterDelayMax))) }
	for i, n := range d.storesInService() {
		sc, rng, occurs := d.choose(lagActions+i, survivorLagOdds)
		if !occurs {
			continue
		}
		d.w.After(randomDelay(rng), func() {
			if d.ledger.beforeDisaster {
				sc.partition(n, d.cluster.Stores()...)
			}
		})
	}
	d.advance(randomDelay(d.rng))

	reached := false
	state := disasterStates[d.rng.IntN(len(disasterStates))]
	cancel := d.onState(state, 0, func(world.Proc, nemesis.Match) { reached = true })
	d.w.RunWhile(func() bool { return !reached }, d.w.Now().Add(disasterDelayMax))
	cancel()
	d.ledger.beforeDisaster = false
}

// failStores loses the chosen stores. Some survivors lose power at the same moment, and with it the
// entries that they had applied but not synced.
func (d *disaster) failStores() {
	if len(d.failed) > 0 {
		d.observer.inv.AllowLostHistory()
		d.observer.placement.disabled = true
	}
	for _, n := range d.failed {
		d.act(disasterFamily, "permanently cuts the power of %s", phrase.Store(n))
		err := d.cluster.FailStore(n)
		d.must(err, "fail %s", phrase.Store(n))
	}
	for i, n := range d.storesInService() {
		if sc, _, occurs := d.choose(powerLossActions+i, powerLossOdds); occurs && sc.allows("restart") {
			d.ledger.recordBeforePowerLoss(n)
			sc.powerCycle(n)
		}
	}
	d.healNetwork()
}

// settleLimit returns the time within which the recovered cluster must become quiescent.
func (d *disaster) settleLimit() time.Duration {
	// With slow snapshots, the ledger's own writes may take longer to copy than all earlier data.
	copyTime := d.copyTime + d.sendTime(d.ledger.size())
	return settleTimeout + 2*copyTime // regions may have moved since, and streams may restart
}

// settleAfterDisaster adds stores in place of the lost ones, waits until the cluster is quiescent,
// and checks its regions.
func (d *disaster) settleAfterDisaster() {
	missing := max(d.cfg.Replicas-len(d.storesInService()), 0)
	for range missing {
		d.addEmptyStore(noFamily)
	}

	limit := d.settleLimit()
	blocker := ""
	d.poll(limit, idlePollInterval, func() bool {
		blocker = cmp.Or(d.cluster.QuiescenceBlocker(), d.cluster.PDViewDiff())
		return blocker == ""
	})

	d.verify(checkRecoveredKeySpace, gapOrOverlap(d.cluster.Regions()), "after the loss of %s", d.describe())
	d.verify(checkRecovers, blocker, "the cluster is not quiescent %v after the loss of %s", limit, d.describe())
	d.observer.inv.CheckHashes(d.cluster.Replicas())
	d.observer.comparePDMembers(d.cluster)
	d.cluster.CompareMemory(true /* all */)
}

// describe names what was lost.
func (d *disaster) describe() phrase.Text {
	lost := phrase.Join(xslices.Map(d.failed, phrase.Store), ", ")
	switch {
	case !d.losesPD:
		return lost
	case len(d.failed) == 0:
		return phrase.Format("PD")
	}
	return phrase.Format("%s and PD", lost)
}

// gapOrOverlap describes the first key that does not belong to exactly one of the regions, which
// are sorted by start key. It returns "" if there is none.
func gapOrOverlap(regions []nemesis.Region) string {
	var next []byte // the first key that is not covered yet
	for i, g := range regions {
		order := bytes.Compare(g.Start, next)
		followsUnbounded := i > 0 && len(next) == 0
		switch {
		case followsUnbounded || order < 0:
			return "two regions contain the key " + region.FormatKey(g.Start)
		case order > 0:
			return "no region contains the key " + region.FormatKey(next)
		}
		next = g.End
	}
	if len(regions) == 0 || len(next) > 0 {
		return "no region contains the key " + region.FormatKey(next)
	}
	return ""
}
