package nemesis

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var wipes = Variant{
	Name:      "corrupt/wipe",
	About:     "a store loses its disk, and a new one joins",
	weight:    lossWeight,
	busy:      time.Second,
	storesMin: 3,
	traits:    takesStore | losesReplicas,
	lasts:     true,
	generate:  randomWipe,
	forms: []form{
		{
			text:      "wipe {Nodes} in-place",
			prototype: wipeNode{How: target.WipeInPlace},
			needs:     []requirement{needNodeWipes},
			about:     "restarts a real server with an empty directory",
			step:      "restarts {Nodes} with an empty data directory",
		},
		{
			text:      "wipe {Nodes} replace",
			prototype: wipeNode{How: target.LoseDisk},
			needs:     []requirement{needNodeWipes},
			about:     "kills a real server, then replaces it during other faults",
			step:      "kills {Nodes}, deletes its data, and replaces it with a new member",
		},
		{
			text:      "wipe {Nodes}",
			prototype: Wipe{},
			needs:     []requirement{needDiskDamage, needHealth, needDecommissions},
			traits:    needsSpareStore,
			about: "a store loses its disk, and a replacement joins. When the fault ends, the loss is " +
				"reported to PD",
			step: "destroys the disk of {Nodes}, and adds a replacement",
		},
		{
			text:      "wipe {Nodes} blank",
			prototype: Wipe{Blank: true},
			needs:     []requirement{needDiskDamage, needHealth, needDecommissions},
			traits:    needsSpareStore,
			about: "until the fault ends, the store runs with an empty disk under its old ID; the " +
				"cluster must reject it",
			step: "restarts {Nodes} with an empty disk under its old ID",
		},
		{
			text:      "wipe {Nodes} dead",
			prototype: Wipe{Dead: true},
			needs:     []requirement{needDiskDamage, needHealth, needDecommissions},
			traits:    needsSpareStore,
			about:     "the disk permanently fails all reads and writes: the store must exit and must not restart",
			step:      "makes all reads and writes on the disk of {Nodes} fail permanently",
		},
	},
}

// Wipe destroys a store's disk, and with it one replica of each of the store's regions. The fault
// is injected only if each of those regions has enough other healthy replicas. The store is
// permanently lost, and a new store with a new ID replaces it. When the fault ends, the loss is
// reported to PD unless PD has already detected it.
type Wipe struct {
	// Nodes selects the store: the first selected one that is not being decommissioned.
	Nodes Selector
	// If Blank is set, the machine first restarts with an empty disk under the old store ID. The
	// cluster must reject that store, even after another restart when its disk is no longer empty.
	// The store is destroyed when the fault ends.
	Blank bool
	// Dead leaves the disk in place but makes all reads and writes fail permanently. The store must
	// exit when it accesses the disk, and must not restart.
	Dead bool
}

// apply destroys the disk, which counts as the effect.
func (f Wipe) apply(p world.Proc, t target.Target) (Evidence, error) {
	on := selectStoreToLose(t, f.Nodes)
	riskData(t, on)
	afterHeal(t, func(p world.Proc) (Evidence, error) { return healWipes(p, t) })
	if f.Dead {
		return failDiskOn(p, t, on)
	}

	evidence := withEffect("%s lost its disk with %s", NameOf(t, on), phrase.Plural(replicasOn(t, on), "replica"))
	if f.Blank {
		if err := capability[target.Losses](t).WipeAndRestart(on); err != nil {
			return Evidence{}, fmt.Errorf("start %s with an empty disk: %w", NameOf(t, on), err)
		}
		again, err := restartRejected(p, t, on)
		return evidence.merge(again), err
	}

	if err := capability[target.Losses](t).DestroyStore(on); err != nil {
		return Evidence{}, fmt.Errorf("destroy the disk of %s: %w", NameOf(t, on), err)
	}
	joined, err := addReplacementStores(p, t)
	return evidence.merge(joined), err
}

// restartRejected restarts a wiped store as soon as it has been rejected.
func restartRejected(p world.Proc, t target.Target, on world.NodeID) (Evidence, error) {
	isRefused := func(w target.WipedStore) bool { return w.Store == on && w.Refused != "" }
	rejected := waitUntil(p, detectionTimeout, detectionPoll, func() bool {
		return slices.ContainsFunc(wipedStores(t), isRefused)
	})
	if !rejected || !t.Up(on) {
		return Evidence{}, nil
	}

	_, err := powerCycle(t, on)
	return Evidence{Text: "the wiped store was rejected by the cluster and then restarted"}, err
}

const (
	// detectionTimeout is the time allowed for a store to notice a disk failure. A store whose
	// regions all hibernate may not access its disk at all.
	detectionTimeout = time.Second
	// detectionPoll is the polling interval meanwhile.
	detectionPoll = 10 * time.Millisecond
)

// failDiskOn makes a store's disk fail permanently, and then tries to restart the store.
func failDiskOn(p world.Proc, t target.Target, on world.NodeID) (Evidence, error) {
	evidence := withEffect("the disk of %s failed permanently (%s)",
		NameOf(t, on), phrase.Plural(replicasOn(t, on), "replica"))
	if err := capability[target.Losses](t).FailDisk(on); err != nil {
		return Evidence{}, fmt.Errorf("fail the disk of %s: %w", NameOf(t, on), err)
	}
	impair(t, world.DiskImpaired, []world.NodeID{on}, nil /* undo */)

	began := p.Now()
	exited := waitUntil(p, detectionTimeout, detectionPoll, func() bool { return !t.Up(on) })
	if exited {
		evidence.Text += fmt.Sprintf(", and the store exited within %v", p.Now().Sub(began))
	} else {
		evidence.Text += fmt.Sprintf(", but was not accessed for %v", detectionTimeout)
	}

	refused, err := capability[target.Losses](t).RestartFailed(on)
	if err != nil {
		return evidence, fmt.Errorf("start %s with its failed disk: %w", NameOf(t, on), err)
	}
	if refused == "" {
		evidence.Text += ", and the store is still running"
		return evidence, nil
	}
	joined, err := addReplacementStores(p, t)
	return evidence.merge(joined), err
}

// selectStoreToLose returns the first selected store that is in service. It skips the fault if the
// store's disk must not be lost now: a region may need the store's replica for a quorum, or for
// data that no other replica has.
func selectStoreToLose(t target.Target, sel Selector) world.NodeID {
	on := sel.resolveInService(t)
	requireAllReplicas(t)
	requireReplaceable(t, on)
	for _, r := range regionsOf(t) {
		fragile := r.Joint || len(r.Voters()) < corruptionVotersMin
		if fragile && slices.Contains(r.Stores(), on) {
			skipf("region %d on %s does not have %d stable voters", r.ID, NameOf(t, on), corruptionVotersMin)
		}
	}
	skipFor(capability[target.Losses](t).UnhealthyOn(on))
	return on
}

// requireAllReplicas skips the fault if some region may already be missing a replica.
func requireAllReplicas(t target.Target) {
	if down := slices.DeleteFunc(storesOf(t), t.Up); len(down) > 0 {
		skipf("%s down, so a replica may already be missing", formatNodes(t, down))
	}
	damages := unrepairedDamages(t)
	if len(damages) == 0 {
		return
	}
	first := damages[0]
	if first.Lost {
		skipf("%s was lost, and some of its replicas have not been replaced yet", NameOf(t, first.Store))
	}
	skipf("the corruption on %s has not been repaired yet", NameOf(t, first.Store))
}

// healWipes destroys the stores that run with an empty disk, and reports all lost stores to PD.
func healWipes(p world.Proc, t target.Target) (Evidence, error) {
	evidence, err := destroyWiped(t)
	reported, reportErr := decommissionLost(p, t, healTimeout)
	return evidence.merge(reported), joinErrors(err, reportErr)
}

func destroyWiped(t target.Target) (evidence Evidence, errs error) {
	for _, w := range wipedStores(t) {
		if err := capability[target.Losses](t).DestroyStore(w.Store); err != nil {
			errs = joinErrors(errs, fmt.Errorf("destroy the disk of %s: %w", NameOf(t, w.Store), err))
			continue
		}
		outcome := withoutEffect("%s started with an empty disk and has not been accepted or rejected yet",
			NameOf(t, w.Store))
		if w.Refused != "" {
			outcome = withoutEffect("%s started with an empty disk and was rejected: %s",
				NameOf(t, w.Store), w.Refused)
		}
		evidence = evidence.merge(outcome)
	}
	return evidence, errs
}

// decommissionLost decommissions the lost stores and adds replacements for them. Once the timeout
// has expired, it stops issuing commands at the first failure.
func decommissionLost(p world.Proc, t target.Target, within time.Duration) (evidence Evidence, err error) {
	for end := p.Now().Add(within); ; p.Sleep(healPause) {
		// Count again on each attempt: an earlier removal with an unknown outcome may take effect
		// late.
		joined, joinErr := addReplacementStores(p, t)
		evidence = evidence.merge(joined)

		var refused error // the failures of this attempt
		for _, n := range without(lostStores(t), decommissionedStores(t)) {
			if refused != nil && p.Now() >= end {
				break
			}
			if err := capability[target.Losses](t).Decommission(p, n); err != nil {
				refused = joinErrors(refused, fmt.Errorf("report lost store %s to the placement driver: %w",
					NameOf(t, n), err))
				continue
			}
			held := phrase.Plural(replicasOn(t, n), "replica")
			evidence = evidence.merge(withoutEffect("decommissioning lost store %s with %s", NameOf(t, n), held))
		}
		if refused == nil || p.Now() >= end {
			return evidence, joinErrors(joinErr, refused)
		}
	}
}

// departedStores returns the stores that are lost or decommissioned. A store that is both is
// listed once.
func departedStores(t target.Target) []world.NodeID {
	decommissioned := decommissionedStores(t)
	onlyLost := without(lostStores(t), decommissioned)
	return append(onlyLost, decommissioned...)
}

func randomWipe(g *generator) Fault {
	if g.opts.supports(needDataFaults) {
		return wipeNode{Nodes: g.leaderOrStore(2), How: xrand.Pick(g.rng, target.WipeInPlace, target.LoseDisk)}
	}

	store := g.store()
	kind := g.rng.IntN(3) // blank, dead or plain, with equal probability
	return Wipe{Nodes: g.maybeLeader(3, store), Blank: kind == 0, Dead: kind == 1}
}

var pdWipes = Variant{
	Name:             "corrupt/pd",
	About:            "a PD member loses its disk",
	weight:           lossWeight,
	storesMin:        1,
	needs:            []requirement{needPD},
	generate:         randomPDWipe,
	lasts:            true,
	precondition:     hasSparePDMember,
	preconditionText: sparePDMemberText,
	forms: []form{
		{
			text:      "wipe pd {Nodes:members}",
			prototype: wipePD{},
			traits:    changesReplicas,
			needs:     []requirement{needPDFaults},
			about:     "wipes the disk of the first of MEMBERS, which must not rejoin the group afterward",
			step:      "wipes the disk of {Nodes}",
		},
	},
}

// wipePD restarts a PD member with an empty disk. The member has lost its votes, so it must no
// longer participate in the group. The others continue without it.
type wipePD struct {
	// Nodes selects the member. If it selects several, the first is used.
	Nodes Selector
}

// apply wipes the disk, which counts as the effect.
func (f wipePD) apply(_ world.Proc, t target.Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	riskData(t, nodes[0])
	why, err := capability[target.Losses](t).WipePD(f.Nodes.narrow(t, nodes[0]))
	skipFor(why)
	return Evidence{TookEffect: err == nil, Text: NameOf(t, nodes[0]) + " lost its disk"}, err
}

func randomPDWipe(g *generator) Fault {
	return wipePD{Nodes: g.pdMember()}
}
