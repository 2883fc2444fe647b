package steps

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	"ordeal/harness"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/target"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/system/kvclient"
	"ordeal/system/recovery"
	"ordeal/system/store"
	"ordeal/world"
)

// This file holds the parts of a disaster that concern lost stores. The administrator removes them
// with package recovery, as an operator's command does. The parts do nothing if the disaster loses
// no store.

var (
	// CheckLiveStoreKept is violated if a recovery removes a store that has not failed.
	CheckLiveStoreKept = state.NewCheck("store is removed as failed although it is alive",
		"A store that either PD or the administrator can reach is not removed as failed.")
	// CheckStaysRemoved is violated by a failed store that takes part again after its removal.
	CheckStaysRemoved = state.NewCheck("removed store rejoins the cluster",
		"A store that was removed as failed takes no part in any region, and stops once it reaches PD.")
)

const (
	// removalTimeout bounds the time for all attempts to remove the failed stores.
	removalTimeout = 8 * pd.RecoveryTimeout
	// interruptAfterMax bounds the number of calls after which the administrator is interrupted.
	interruptAfterMax = 60
	// spreadVoters is the number of voters that spreadRegion ensures on each side of a disaster.
	spreadVoters = 2
	// spreadTime bounds the time for adding those voters. Repairs pause for twice as long.
	spreadTime = time.Second
)

// removalMessageSizes are the values of recovery.Removal.MessageBytes to choose from. Zero selects
// the default. A tiny size yields one replica per page, and one attempt for each region.
var removalMessageSizes = []int{0, 0, 1, 300}

// removal returns a removal of the failed stores that runs on p.
func (d *disaster) removal(p world.Proc) *recovery.Removal {
	opts := kvclient.Options{
		CallTimeout: checks.ObserveTimeout,
		OpTimeout:   d.Knobs.PD.StoreDisconnectAfter + 4*checks.ObserveTimeout,
	}
	members := xslices.Map(d.Cluster.PDs(), func(n world.NodeID) world.Addr { return world.Addr{Node: n} })
	return &recovery.Removal{
		Proc:         p,
		Client:       kvclient.NewCaller(d.newPlanMutator(p), members, opts),
		Failed:       xslices.Map(d.failed, func(n world.NodeID) uint64 { return uint64(n) }),
		MessageBytes: removalMessageSizes[p.Rand().IntN(len(removalMessageSizes))],
	}
}

// remove runs the removal on p, and records it through sc. when describes the circumstances.
func (d *disaster) remove(sc state.Script, p world.Proc, when string) error {
	what := phrase.Format("removes %s as failed%s", d.Mention(d.failed...), when)
	return sc.Request(state.NoVariant, what, func() error {
		_, err := d.removal(p).Run()
		return err
	})
}

// checkRefusesLiveStores tries to remove the stores before they have failed, while either PD or the
// administrator cannot reach them.
func (d *disaster) checkRefusesLiveStores() {
	sc, rng, occurs := d.Choose(refusalAction, refusalOdds)
	if len(d.failed) == 0 || !occurs {
		return
	}
	hiddenFromPD := rng.IntN(2) == 0
	for _, n := range d.failed {
		if hiddenFromPD {
			sc.Inject(catalog.SeparationFromPD(d.Cluster, n))
		} else {
			sc.Inject(catalog.SeparationFrom(d.Cluster, n, cluster.SetupNode, false /* oneWay */))
		}
	}
	d.CountChecks(CheckLiveStoreKept, 1)
	sc.Do(disasterProc, removalTimeout, func(p world.Proc) {
		if err := d.remove(sc, p, ", before any has failed"); err == nil {
			d.Violate(CheckLiveStoreKept, "the stores %v were removed (cut off from PD: %t)", d.failed, hiddenFromPD)
		}
	})
	d.Heal()
}

// spreadRegion gives the recovery a choice between replicas. A region with three voters that loses
// its majority has only one left. spreadRegion therefore adds voters to a region until it has two
// on the surviving stores and two on the others, and then lets one of the survivors lag.
func (d *disaster) spreadRegion() {
	survivors := d.storesInService()
	regions := d.Cluster.Regions()
	if d.losesPD || min(len(survivors), len(d.failed)) < spreadVoters || len(regions) == 0 {
		return
	}
	sc, rng, occurs := d.Choose(spreadAction, state.Certain)
	if !occurs || !sc.Act("conf-change/simple", "pauses PD's repairs of replicas for %v", 2*spreadTime) {
		return
	}
	g := regions[rng.IntN(len(regions))]
	hasPeer := func(n world.NodeID) bool {
		return slices.ContainsFunc(g.Peers, func(m target.Peer) bool { return m.Store == n })
	}
	missingOn := func(stores []world.NodeID) []world.NodeID {
		free := slices.DeleteFunc(slices.Clone(stores), hasPeer)
		return free[:max(0, spreadVoters-xslices.Count(stores, hasPeer))]
	}
	wait := sc.SpawnOverlapping(cluster.SetupNode, disasterProc, 1, func(p world.Proc, _ int) {
		// If a request fails, the disaster meets a region with fewer voters, which is valid too.
		pause := &ordealpb.SchedulerPause{
			Name:         string(schedule.KindReplica),
			Milliseconds: uint64(2 * spreadTime / time.Millisecond),
		}
		_, _ = d.Cluster.Client(p).Policy(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Pause{Pause: pause}})
		for _, n := range slices.Concat(missingOn(survivors), missingOn(d.failed)) {
			current := d.FindRegion(g.ID)
			sc.Step.Injector().Inject(p, sc.Action, catalog.AddOn(d.Cluster, current, n))
		}
	})
	wait(spreadTime)
	holders := append(xslices.Filter(survivors, hasPeer), missingOn(survivors)...)
	sc.Inject(catalog.Isolation(d.Cluster, xrand.Pick(rng, holders...)))
}

// interruptedProc is a proc whose process is killed after a number of calls.
type interruptedProc struct {
	world.Proc
	// callsLeft is the number of calls that still go out. All later calls fail without being sent.
	callsLeft int
}

// Call implements world.Proc.
func (p *interruptedProc) Call(to world.Addr, request []byte, timeout time.Duration) ([]byte, error) {
	if p.callsLeft == 0 {
		return nil, world.ErrRefused
	}
	p.callsLeft--
	return p.Proc.Call(to, request, timeout)
}

// removeFailedStores removes the failed stores. The first try may be interrupted, and nodes may
// lose power at each step of an attempt. The command is repeated until it succeeds.
func (d *disaster) removeFailedStores() {
	if len(d.failed) == 0 {
		return
	}
	stop := d.crashDuringRemoval()
	if sc, rng, occurs := d.Choose(interruptRemovalAction, interruptRemovalOdds); occurs {
		calls := rng.IntN(interruptAfterMax)
		when := fmt.Sprintf(", and gives up after %d calls", calls)
		wait := sc.SpawnOverlapping(cluster.SetupNode, disasterProc, 1, func(p world.Proc, _ int) {
			// If the proc is still giving up when the next try starts, the two must not disturb
			// each other.
			_ = d.remove(sc, &interruptedProc{Proc: p, callsLeft: calls}, when)
		})
		wait(d.Knobs.PD.StoreDisconnectAfter + time.Second)
	}
	err := d.Retry(disasterProc, removalTimeout, func(p world.Proc) error {
		return d.remove(d.Script, p, "" /* when */)
	})
	stop()
	if err != nil {
		d.Violate(checkRecovers, "%s cannot be recovered from within %v: %v", d.describe(), removalTimeout, err)
	}
}

// crashDuringRemoval makes a few nodes lose power soon after a store takes a step of an
// attempt. The node is that store or PD's leader. The returned function prevents further crashes.
func (d *disaster) crashDuringRemoval() (stop func()) {
	const (
		crashesMax = 2
		// One in crashOdds steps is followed by a crash, and one in pdCrashOdds crashes is PD's.
		crashOdds   = 4
		pdCrashOdds = 3
	)
	crashesLeft := d.rng.IntN(crashesMax + 1)
	inService := d.storesInService()
	onStep := func(victim world.NodeID) {
		if crashesLeft == 0 || d.rng.IntN(crashOdds) > 0 || !slices.Contains(inService, victim) {
			return
		}
		crashesLeft--
		sc, rng, occurs := d.Choose(removalCrashActions+crashesLeft, state.Certain)
		if !occurs {
			return
		}
		crashesPD := rng.IntN(pdCrashOdds) == 0
		delay := time.Duration(rng.Int64N(int64(10 * time.Millisecond)))
		// The event is published in the middle of the store's step, which must finish first.
		d.World.RunAfterStep(func() {
			d.World.After(delay, func() {
				if leader := d.Cluster.PDLeader(); crashesPD && leader != 0 {
					victim = leader
				}
				sc.PowerCycle(victim)
			})
		})
	}

	bus := d.Observer.Stores
	event.On(&bus.Suspended, func(e event.Suspended) { onStep(e.Store) })
	event.On(&bus.PlanPrepared, func(e event.PlanPrepared) { onStep(e.Store) })
	event.On(&bus.Resumed, func(e event.Resumed) { onStep(e.Store) })
	return func() { crashesLeft = 0 }
}

// reviveFailedStores starts the removed stores again, with their old disks. At first they cannot
// reach PD, so they campaign as if nothing had happened.
func (d *disaster) reviveFailedStores(sc state.Script) {
	d.CountChecks(CheckStaysRemoved, len(d.failed))
	for _, n := range d.failed {
		sc.Act(DisasterVariant, "starts the removed %s again, with its old disk", phrase.Store(n))
		err := d.Cluster.ReviveStore(n)
		d.Must(err, "start %s again", phrase.Store(n))
		// The target does not list a removed store.
		for _, member := range d.Cluster.PDs() {
			sc.Inject(catalog.SeparationFrom(d.Cluster, member, n, false /* oneWay */))
		}
	}

	// A removed replica that follows a surviving leader has been let back into its region.
	followsSurvivor := func(p event.Peer) bool {
		return slices.Contains(d.failed, p.Store) && p.LeaderStore != 0 && !slices.Contains(d.failed, p.LeaderStore)
	}
	rejoined := d.Poll(d.Knobs.Elections(3), state.ProgressInterval, func() bool {
		return slices.ContainsFunc(d.Cluster.Peers(nil), followsSurvivor)
	})
	if rejoined {
		p := xslices.Find(d.Cluster.Peers(nil), followsSurvivor)
		d.Violate(CheckStaysRemoved, "%s follows the leader of %s on %s",
			phrase.Store(p.Store), phrase.Region(p.Region.GetId()), phrase.Store(p.LeaderStore))
	}

	d.Heal()
	for _, n := range d.failed {
		learned := d.Poll(harness.RecoveryTimeout, state.ProgressInterval, func() bool {
			return d.Cluster.KnowsRemoval(n)
		})
		if !learned {
			d.Violate(CheckStaysRemoved, "%s has not learned of its removal in %v",
				phrase.Store(n), harness.RecoveryTimeout)
			return
		}
		// Wait until the knowledge of the removal is durable, so that it must survive a power loss.
		d.Poll(harness.RecoveryTimeout, state.ProgressInterval, func() bool {
			made, durable := d.World.Commits(n)
			return made == durable
		})
		sc.Act(DisasterVariant, "briefly cuts the power of the removed %s", phrase.Store(n))
		_, err := d.Cluster.Crash(n)
		d.Must(err, "power off %s", phrase.Store(n))
		err = d.Cluster.ReviveStore(n)
		if !errors.Is(err, store.ErrRemoved) {
			d.Violate(CheckStaysRemoved, "%s knew of its removal, but its next start returned %v", phrase.Store(n), err)
		}
	}
	d.reviveBlank(sc, d.failed[0])
}

// reviveBlank starts a removed store with an empty disk, as an operator might after repairing its
// machine. Only PD still knows of the removal, and must refuse the store.
func (d *disaster) reviveBlank(sc state.Script, n world.NodeID) {
	refused := false
	event.On(&d.Observer.Stores.RegistrationRefused, func(e event.RegistrationRefused) {
		refused = refused || e.Store == n
	})
	sc.Act(DisasterVariant, "starts the removed %s with an empty disk", phrase.Store(n))
	d.Must(d.Cluster.ReviveBlank(n), "start %s with an empty disk", phrase.Store(n))
	if !d.Poll(harness.RecoveryTimeout, state.ProgressInterval, func() bool { return refused }) {
		d.Violate(CheckStaysRemoved, "PD has not refused the removed %s in %v",
			phrase.Store(n), harness.RecoveryTimeout)
	}
	sc.Act(DisasterVariant, "cuts the power of the removed %s", phrase.Store(n))
	_, err := d.Cluster.Crash(n)
	d.Must(err, "power off %s", phrase.Store(n))
}
