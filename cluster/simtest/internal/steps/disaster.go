package steps

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/internal/view"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Some runs end with a disaster: they lose any number of stores, PD's data, or both, while clients
// write and regions split, merge and move. The run then recovers as an operator would, and checks
// the regions and the data. The files disaster_*.go hold the two recoveries and their checks.

var (
	checkRecovers = state.NewCheck("cluster does not recover from a disaster",
		"Failed stores can be removed and PD can be rebuilt, after which every region regains its replicas.")
	checkRecoveredKeySpace = state.NewCheck("gap or overlap after a disaster",
		"After a recovery, every key belongs to exactly one region.")
)

const (
	// DisasterVariant names the step, and the fault family of the losses.
	DisasterVariant = "disaster"
	// disasterProc is the name of the procs of the step.
	disasterProc = "disaster"
	// reshapers is the number of procs that change regions concurrently.
	reshapers = 3
	// reshapesMax bounds the changes of each of these procs.
	reshapesMax = 12
	// disasterDelayMax bounds the time for which regions change before the disaster.
	disasterDelayMax = 600 * time.Millisecond
)

// The losses of a disaster and the recovery from them depend on each other, and have no numbers. A
// plan can omit each of the circumstances below, which have their own random streams.
const (
	// jumpClocksAction sets the clocks of a PD that is about to be lost ahead.
	jumpClocksAction = iota + 1
	// hidePDAction sets the same clocks ahead once more, while the stores cannot reach PD.
	hidePDAction
	// refusalAction tries to remove stores that have not failed yet.
	refusalAction
	// spreadAction adds voters to a region, and lets one of them lag.
	spreadAction
	// rebuildCrashAction cuts the power of PD's leader during the rebuild.
	rebuildCrashAction
	// interruptRemovalAction starts a removal that its administrator abandons.
	interruptRemovalAction
	// reviveAction starts the removed stores again.
	reviveAction
)

// These are the first numbers of the actions that a disaster has several of.
const (
	// removalCrashActions has a number for each power loss during the removal of stores.
	removalCrashActions = 10
	// lagActions has a number for the partition of each surviving store before the disaster.
	lagActions = 100
	// powerLossActions has a number for the power loss of each surviving store at the disaster.
	powerLossActions = 200
	// reshapeActions has a number for each split, merge and membership change.
	reshapeActions = 300
)

// Each of these actions occurs in one of N disasters, or for one of N surviving stores.
const (
	hidePDOdds           = 2
	refusalOdds          = 4
	rebuildCrashOdds     = 2
	interruptRemovalOdds = 2
	reviveOdds           = 2
	survivorLagOdds      = 3
	powerLossOdds        = 2
)

// disasterStates are the states of a region at which a disaster may happen.
var disasterStates = []string{
	"split", "merging", "merge-committed", "merge-rolled-back", "joint", "removal-applied", "peer-by-message",
	"snapshot-receiving",
}

// disaster is the state of the step.
type disaster struct {
	state.Script
	// rng supplies the choices that belong to no numbered action.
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
func (r *Set) runDisaster(step *harness.StepRun) {
	if r.RealSize.load != nil {
		r.Skip("the step real-size has left slow links behind")
		return
	}
	sc := r.Script
	rng := step.Rand(0)
	d := &disaster{Script: sc, rng: rng, copyTime: sc.SnapshotTime()}
	d.ledger = newLedger(d)
	// A third of the disasters lose PD, and a third of those lose stores as well. All others lose
	// only stores.
	d.losesPD = rng.IntN(3) == 0
	if !d.losesPD || rng.IntN(3) == 0 {
		d.failed = d.chooseStores()
	}
	sc.CountChecks(checkRecovers, 1)
	loss := &pdLoss{disaster: d}
	var awaitLoad func()
	stopClients := func() {}
	sc.UntilViolated(
		func() { sc.Settle(checks.Settles, "before a disaster") },
		d.checkRefusesLiveStores,
		loss.prepare,
		func() { stopClients = sc.Handle.ResumeClients() },
		d.spreadRegion,
		func() { awaitLoad = d.startLoad() },
		d.awaitTrigger,
		// PD and the stores are lost at the same instant, while the load continues.
		loss.loseDisks,
		d.failStores,
		// No recorded request may see the recovery, which can lose its key's writes.
		func() { stopClients() },
		// The operator recovers. PD comes first, because the removal of stores goes through PD.
		loss.restartMembers,
		d.removeFailedStores,
		loss.checkRebuild,
		// The recorded clients accompany the repairs, with other keys.
		func() { stopClients = sc.Handle.ResumeClients() },
		func() { awaitLoad() },
		func() {
			if len(d.failed) == 0 {
				return
			}
			if revival, _, occurs := d.Choose(reviveAction, reviveOdds); occurs {
				// Removed stores that confirm each other, and cannot reach PD, serve clients with old routes.
				stopClients()
				d.reviveFailedStores(revival)
				stopClients = sc.Handle.ResumeClients()
			}
		},
		// The remaining parts check the result.
		d.awaitRepairs,
		func() { stopClients() },
		d.settleAfterDisaster,
		func() { d.ledger.readAll(r.Service) },
	)
	d.stopped = true
	stopClients() // not deferred, because it runs the world, which a panic has left inconsistent
}

// storesInService returns the stores that are neither lost nor decommissioned.
func (d *disaster) storesInService() []world.NodeID {
	leaving := d.Cluster.Decommissioning()
	return xslices.Filter(d.Cluster.Stores(), func(n world.NodeID) bool {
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
	d.Note("starts %d clients that write new keys to all regions", ledgerWriters)
	awaitWriters := d.Spawn(cluster.ProbeNode, disasterProc, ledgerWriters, d.ledger.write)
	awaitReshapers := d.Spawn(cluster.SetupNode, disasterProc, reshapers, func(p world.Proc, reshaper int) {
		for i := 0; i < reshapesMax && !d.stopped; i++ {
			sc, rng, occurs := d.Choose(reshapeActions+i*reshapers+reshaper, state.Certain)
			p.Sleep(time.Duration(rng.Int64N(int64(disasterDelayMax / 4))))
			if occurs {
				d.reshape(sc, state.SeededProc{Proc: p, Rng: rng})
			}
		}
	})
	return func() {
		d.stopped = true
		awaitWriters(state.SettleTimeout)
		awaitReshapers(state.SettleTimeout)
	}
}

// reshape attempts one random split, merge or membership change. Many attempts fail, because they
// race with each other and with the disaster.
func (d *disaster) reshape(sc state.Script, p world.Proc) {
	rng := p.Rand()
	regions := d.Cluster.Regions()
	stores := d.storesInService()
	if d.ledger.beforeDisaster {
		stores = append(stores, d.failed...)
	}
	if len(regions) == 0 {
		return
	}
	in := sc.Step.Injector()
	index := rng.IntN(len(regions))
	g := regions[index]
	member := g.Peers[rng.IntN(len(g.Peers))].Store
	store := stores[rng.IntN(len(stores))]
	inject := func(f fault.Fault) { in.Inject(p, sc.Action, f) }

	// Merges and splits are the most likely changes.
	switch rng.IntN(8) {
	case 0, 1:
		key := d.Cluster.Boundary([]byte(d.ledger.newKey(rng)))
		right := rng.IntN(2) == 0
		what := phrase.Format("splits the region of the key %q there", phrase.Key(d.Cluster.UserKey(key)))
		_ = sc.Request("split/single", what, func() error { return d.Cluster.BatchSplit(p, [][]byte{key}, right) })
	case 2, 3, 4:
		races := []catalog.Race{catalog.RaceNone, catalog.RaceNone, catalog.RaceSplit, catalog.RaceTarget}
		inject(catalog.Merge{Region: uint64(index), Right: rng.IntN(2) == 0, Race: races[rng.IntN(len(races))]})
	case 5:
		move := target.OperatorRequest{Kind: target.OperatorMovePeer, Region: g.ID, From: member, To: store}
		what := phrase.Format("has PD move %s from %s to %s",
			phrase.Region(g.ID), phrase.Store(member), phrase.Store(store))
		_ = sc.Request("conf-change/replace", what, func() error {
			_, err := d.Cluster.Order(p, move)
			return err
		})
	case 6:
		inject(catalog.AddOn(d.Cluster, g, store))
	case 7:
		inject(catalog.RemoveFrom(d.Cluster, g, member))
	}
}

// awaitTrigger lets the load run until a random time, or until a region reaches a random state.
// Meanwhile, some survivors are cut off from the other stores, so that they lag behind.
func (d *disaster) awaitTrigger() {
	randomDelay := func(rng *rand.Rand) time.Duration { return time.Duration(rng.Int64N(int64(disasterDelayMax))) }
	for i, n := range d.storesInService() {
		sc, rng, occurs := d.Choose(lagActions+i, survivorLagOdds)
		if !occurs {
			continue
		}
		d.World.After(randomDelay(rng), func() {
			if d.ledger.beforeDisaster {
				sc.Inject(catalog.Isolation(d.Cluster, n))
			}
		})
	}
	d.Advance(randomDelay(d.rng))

	reached := false
	awaited := disasterStates[d.rng.IntN(len(disasterStates))]
	cancel := d.OnState(awaited, 0 /* region */, func(world.Proc, target.Match) { reached = true })
	d.World.RunWhile(func() bool { return !reached }, d.World.Now().Add(disasterDelayMax))
	cancel()
	d.ledger.beforeDisaster = false
}

// failStores loses the chosen stores. Some survivors lose power at the same time, and with it the
// entries that they had applied but not synced.
func (d *disaster) failStores() {
	if len(d.failed) > 0 {
		d.Observer.Invariants.AllowLostHistory()
		d.Observer.Placement.Disabled = true
	}
	for _, n := range d.failed {
		what := phrase.Format("permanently cuts the power of %s", phrase.Store(n))
		d.Step.RecordStop(state.NewAction(DisasterVariant, d.Action, what), n)
		err := d.Cluster.FailStore(n)
		d.Must(err, "fail %s", phrase.Store(n))
	}
	for i, n := range d.storesInService() {
		if sc, _, occurs := d.Choose(powerLossActions+i, powerLossOdds); occurs && sc.Allows("kill/store") {
			d.ledger.recordBeforePowerLoss(n)
			sc.PowerCycle(n)
		}
	}
	d.Heal()
}

// settleLimit returns the time within which the recovered cluster must become quiescent.
func (d *disaster) settleLimit() time.Duration {
	// With slow snapshots, the ledger's own writes may take longer to copy than all earlier data.
	copyTime := d.copyTime + d.SendTime(d.ledger.size())
	return state.SettleTimeout + 2*copyTime // regions may have moved since, and streams may restart
}

// awaitRepairs adds stores in place of the lost ones, and gives the regions time to regain their
// replicas.
func (d *disaster) awaitRepairs() {
	missing := max(d.Config.Replicas-len(d.storesInService()), 0)
	for range missing {
		d.AddEmptyStore(state.NoVariant)
	}

	d.Poll(harness.RecoveryTimeout, state.IdlePollInterval, func() bool { return d.Cluster.QuiescenceBlocker() == "" })
}

// settleAfterDisaster waits until the cluster is quiescent, and checks its regions.
func (d *disaster) settleAfterDisaster() {
	limit := d.settleLimit()
	var blocker phrase.Text
	d.Poll(limit, state.IdlePollInterval, func() bool {
		if blocker = d.Cluster.ExplainQuiescence(); blocker.IsEmpty() {
			blocker = d.Cluster.PDViewDiff()
		}
		return blocker.IsEmpty()
	})

	d.CountChecks(checkRecoveredKeySpace, 1)
	d.Verify(checkRecoveredKeySpace, view.GapOrOverlap(d.Cluster.Regions()), "after the loss of %s", d.describe())
	d.VerifyText(checkRecovers, blocker, "the cluster is not quiescent %v after the loss of %s", limit, d.describe())
	d.Observer.Invariants.CheckHashes(d.Cluster.Replicas())
	d.Observer.ComparePDMembers(d.Cluster)
	d.Cluster.CompareMemory(true /* all */)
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
