package nemesis

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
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
			prototype: damageFile{How: target.WipeInPlace},
			needs:     []requirement{needNodeWipes},
			about:     "restarts a real server with an empty directory",
			step:      "restarts {Nodes} with an empty data directory",
		},
		{
			text:      "wipe {Nodes} replace",
			prototype: damageFile{How: target.LoseDisk},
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

// Inject destroys the disk, which counts as the effect.
func (f Wipe) Inject(s *Scope) (Evidence, error) {
	on := selectStoreToLose(s, f.Nodes)
	s.RiskData(on)
	s.AfterHeal(func(p world.Proc) (Evidence, error) { return healWipes(p, s.Target) })
	if f.Dead {
		return failDiskOn(s, on)
	}

	evidence := withEffect("%s lost its disk with %s", s.Name(on), phrase.Plural(replicasOn(s.Target, on), "replica"))
	if f.Blank {
		if err := s.Capability[target.Losses]().WipeAndRestart(on); err != nil {
			return Evidence{}, fmt.Errorf("start %s with an empty disk: %w", s.Name(on), err)
		}
		again, err := restartRejected(s, on)
		return evidence.merge(again), err
	}

	if err := s.Capability[target.Losses]().DestroyStore(on); err != nil {
		return Evidence{}, fmt.Errorf("destroy the disk of %s: %w", s.Name(on), err)
	}
	joined, err := addReplacementStores(s, s.Target)
	return evidence.merge(joined), err
}

// restartRejected restarts a wiped store as soon as it has been rejected.
func restartRejected(s *Scope, on world.NodeID) (Evidence, error) {
	isRefused := func(w target.WipedStore) bool { return w.Store == on && w.Refused != "" }
	rejected := waitUntil(s, detectionTimeout, detectionPoll, func() bool {
		return slices.ContainsFunc(wipedStores(s.Target), isRefused)
	})
	if !rejected || !s.Target.Up(on) {
		return Evidence{}, nil
	}

	_, err := s.PowerCycle(on)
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
func failDiskOn(s *Scope, on world.NodeID) (Evidence, error) {
	evidence := withEffect("the disk of %s failed permanently (%s)",
		s.Name(on), phrase.Plural(replicasOn(s.Target, on), "replica"))
	if err := s.Capability[target.Losses]().FailDisk(on); err != nil {
		return Evidence{}, fmt.Errorf("fail the disk of %s: %w", s.Name(on), err)
	}
	s.Impair(world.DiskImpaired, []world.NodeID{on}, nil /* undo */)

	began := s.Now()
	exited := waitUntil(s, detectionTimeout, detectionPoll, func() bool { return !s.Target.Up(on) })
	if exited {
		evidence.Text += fmt.Sprintf(", and the store exited within %v", s.Now().Sub(began))
	} else {
		evidence.Text += fmt.Sprintf(", but was not accessed for %v", detectionTimeout)
	}

	refused, err := s.Capability[target.Losses]().RestartFailed(on)
	if err != nil {
		return evidence, fmt.Errorf("start %s with its failed disk: %w", s.Name(on), err)
	}
	if refused == "" {
		evidence.Text += ", and the store is still running"
		return evidence, nil
	}
	joined, err := addReplacementStores(s, s.Target)
	return evidence.merge(joined), err
}

// selectStoreToLose returns the first selected store that is in service. It skips the fault if the
// store's disk must not be lost now: a region may need the store's replica for a quorum, or for
// data that no other replica has.
func selectStoreToLose(s *Scope, sel Selector) world.NodeID {
	on := s.SelectInService(sel)
	requireAllReplicas(s)
	requireReplaceable(s, on)
	for _, r := range regionsOf(s.Target) {
		fragile := r.Joint || len(r.Voters()) < corruptionVotersMin
		if fragile && slices.Contains(r.Stores(), on) {
			s.Skipf("region %d on %s does not have %d stable voters", r.ID, s.Name(on), corruptionVotersMin)
		}
	}
	s.SkipFor(s.Capability[target.Losses]().UnhealthyOn(on))
	return on
}

// requireAllReplicas skips the fault if some region may already be missing a replica.
func requireAllReplicas(s *Scope) {
	if down := slices.DeleteFunc(storesOf(s.Target), s.Target.Up); len(down) > 0 {
		s.Skipf("%s down, so a replica may already be missing", s.Names(down))
	}
	damages := unrepairedDamages(s.Target)
	if len(damages) == 0 {
		return
	}
	first := damages[0]
	if first.Lost {
		s.Skipf("%s was lost, and some of its replicas have not been replaced yet", s.Name(first.Store))
	}
	s.Skipf("the corruption on %s has not been repaired yet", s.Name(first.Store))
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
		for _, n := range xslices.Difference(lostStores(t), decommissionedStores(t)) {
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
	onlyLost := xslices.Difference(lostStores(t), decommissioned)
	return append(onlyLost, decommissioned...)
}

func randomWipe(d *Dice) Fault {
	if d.opts.supports(needDataFaults) {
		return damageFile{Nodes: d.leaderOrStore(2), How: xrand.Pick(d.rng, target.WipeInPlace, target.LoseDisk)}
	}

	store := d.store()
	kind := d.rng.IntN(3) // blank, dead or plain, with equal probability
	return Wipe{Nodes: d.maybeLeader(3, store), Blank: kind == 0, Dead: kind == 1}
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

// Inject wipes the disk, which counts as the effect.
func (f wipePD) Inject(s *Scope) (Evidence, error) {
	nodes := s.Select(f.Nodes)
	s.RiskData(nodes[0])
	why, err := s.Capability[target.Losses]().WipePD(s.Narrow(f.Nodes, nodes[0]))
	s.SkipFor(why)
	return Evidence{TookEffect: err == nil, Text: s.Name(nodes[0]) + " lost its disk"}, err
}

func randomPDWipe(d *Dice) Fault {
	return wipePD{Nodes: d.pdMember()}
}
