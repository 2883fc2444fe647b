package catalog

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var wipes = fault.Variant{
	Name:      "corrupt/wipe",
	About:     "a store loses its disk, and a new one joins",
	Weight:    lossWeight,
	Busy:      time.Second,
	StoresMin: 3,
	Traits:    fault.TakesStore | fault.LosesReplicas,
	Lasts:     true,
	Generate:  randomWipe,
	Forms: []fault.Form{
		{
			Text:      "wipe {Nodes} in-place",
			Prototype: DamageFile{How: target.WipeInPlace},
			Needs:     []fault.Requirement{needNodeWipes},
			About:     "restarts a real server with an empty directory",
			Step:      "restarts {Nodes} with an empty data directory",
		},
		{
			Text:      "wipe {Nodes} replace",
			Prototype: DamageFile{How: target.LoseDisk},
			Needs:     []fault.Requirement{needNodeWipes},
			About:     "kills a real server, then replaces it during other faults",
			Step:      "kills {Nodes}, deletes its data, and replaces it with a new member",
		},
		{
			Text:      "wipe {Nodes}",
			Prototype: Wipe{},
			Needs:     []fault.Requirement{needDiskDamage, needHealth, needDecommissions},
			Traits:    fault.NeedsSpareStore,
			About: "a store loses its disk, and a replacement joins. When the fault ends, the loss is " +
				"reported to PD",
			Step: "destroys the disk of {Nodes}, and adds a replacement",
		},
		{
			Text:      "wipe {Nodes} blank",
			Prototype: Wipe{Blank: true},
			Needs:     []fault.Requirement{needDiskDamage, needHealth, needDecommissions},
			Traits:    fault.NeedsSpareStore,
			About: "until the fault ends, the store runs with an empty disk under its old ID; the " +
				"cluster must reject it",
			Step: "restarts {Nodes} with an empty disk under its old ID",
		},
		{
			Text:      "wipe {Nodes} dead",
			Prototype: Wipe{Dead: true},
			Needs:     []fault.Requirement{needDiskDamage, needHealth, needDecommissions},
			Traits:    fault.NeedsSpareStore,
			About:     "the disk permanently fails all reads and writes: the store must exit and must not restart",
			Step:      "makes all reads and writes on the disk of {Nodes} fail permanently",
		},
	},
}

// Wipe destroys a store's disk, and with it one replica of each of the store's regions. The fault
// is injected only if each of those regions has enough other healthy replicas. The store is
// permanently lost, and a new store with a new ID replaces it. When the fault ends, the loss is
// reported to PD unless PD has already detected it.
type Wipe struct {
	// Nodes selects the store: the first selected one that is not being decommissioned.
	Nodes fault.Selector
	// If Blank is set, the machine first restarts with an empty disk under the old store ID. The
	// cluster must reject that store, even after another restart when its disk is no longer empty.
	// The store is destroyed when the fault ends.
	Blank bool
	// Dead leaves the disk in place but makes all reads and writes fail permanently. The store must
	// exit when it accesses the disk, and must not restart.
	Dead bool
}

// Inject destroys the disk, which counts as the effect.
func (f Wipe) Inject(s *fault.Scope) (fault.Evidence, error) {
	on := selectStoreToLose(s, f.Nodes)
	s.RiskData(on)
	s.AfterHeal(func(p world.Proc) (fault.Evidence, error) { return healWipes(p, s.Target) })
	if f.Dead {
		return failDiskOn(s, on)
	}

	evidence := fault.WithEffect("%s lost its disk with %s", s.Name(on),
		phrase.Plural(replicasOn(s.Target, on), "replica"))
	if f.Blank {
		if err := s.Capability[target.Losses]().WipeAndRestart(on); err != nil {
			return fault.Evidence{}, fmt.Errorf("start %s with an empty disk: %w", s.Name(on), err)
		}
		again, err := restartRejected(s, on)
		return evidence.Merge(again), err
	}

	if err := s.Capability[target.Losses]().DestroyStore(on); err != nil {
		return fault.Evidence{}, fmt.Errorf("destroy the disk of %s: %w", s.Name(on), err)
	}
	joined, err := addReplacementStores(s, s.Target)
	return evidence.Merge(joined), err
}

// restartRejected restarts a wiped store as soon as it has been rejected.
func restartRejected(s *fault.Scope, on world.NodeID) (fault.Evidence, error) {
	isRefused := func(w target.WipedStore) bool { return w.Store == on && w.Refused != "" }
	rejected := fault.WaitUntil(s, detectionTimeout, detectionPoll, func() bool {
		return slices.ContainsFunc(wipedStores(s.Target), isRefused)
	})
	if !rejected || !s.Target.Up(on) {
		return fault.Evidence{}, nil
	}

	_, err := s.PowerCycle(on)
	return fault.Evidence{Text: "the wiped store was rejected by the cluster and then restarted"}, err
}

const (
	// detectionTimeout is the time allowed for a store to notice a disk failure. A store whose
	// regions all hibernate may not access its disk at all.
	detectionTimeout = time.Second
	// detectionPoll is the polling interval meanwhile.
	detectionPoll = 10 * time.Millisecond
)

// failDiskOn makes a store's disk fail permanently, and then tries to restart the store.
func failDiskOn(s *fault.Scope, on world.NodeID) (fault.Evidence, error) {
	evidence := fault.WithEffect("the disk of %s failed permanently (%s)",
		s.Name(on), phrase.Plural(replicasOn(s.Target, on), "replica"))
	if err := s.Capability[target.Losses]().FailDisk(on); err != nil {
		return fault.Evidence{}, fmt.Errorf("fail the disk of %s: %w", s.Name(on), err)
	}
	s.Impair(world.DiskImpaired, []world.NodeID{on}, nil /* undo */)

	began := s.Now()
	exited := fault.WaitUntil(s, detectionTimeout, detectionPoll, func() bool { return !s.Target.Up(on) })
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
	return evidence.Merge(joined), err
}

// selectStoreToLose returns the first selected store that is in service. It skips the fault if the
// store's disk must not be lost now: a region may need the store's replica for a quorum, or for
// data that no other replica has.
func selectStoreToLose(s *fault.Scope, sel fault.Selector) world.NodeID {
	on := s.SelectInService(sel)
	requireAllReplicas(s)
	requireReplaceable(s, on)
	for _, r := range target.RegionsOf(s.Target) {
		fragile := r.Joint || len(r.Voters()) < corruptionVotersMin
		if fragile && slices.Contains(r.Stores(), on) {
			s.Skipf("region %d on %s does not have %d stable voters", r.ID, s.Name(on), corruptionVotersMin)
		}
	}
	s.SkipFor(s.Capability[target.Losses]().UnhealthyOn(on))
	return on
}

// requireAllReplicas skips the fault if some region may already be missing a replica.
func requireAllReplicas(s *fault.Scope) {
	if down := slices.DeleteFunc(target.StoresOf(s.Target), s.Target.Up); len(down) > 0 {
		s.Skipf("%s down, so a replica may already be missing", s.Names(down))
	}
	damages := UnrepairedDamages(s.Target)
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
func healWipes(p world.Proc, t target.Target) (fault.Evidence, error) {
	evidence, err := destroyWiped(t)
	reported, reportErr := decommissionLost(p, t, healTimeout)
	return evidence.Merge(reported), fault.JoinErrors(err, reportErr)
}

func destroyWiped(t target.Target) (evidence fault.Evidence, errs error) {
	for _, w := range wipedStores(t) {
		if err := target.Capability[target.Losses](t).DestroyStore(w.Store); err != nil {
			errs = fault.JoinErrors(errs, fmt.Errorf("destroy the disk of %s: %w", target.NameOf(t, w.Store), err))
			continue
		}
		outcome := fault.WithoutEffect("%s started with an empty disk and has not been accepted or rejected yet",
			target.NameOf(t, w.Store))
		if w.Refused != "" {
			outcome = fault.WithoutEffect("%s started with an empty disk and was rejected: %s",
				target.NameOf(t, w.Store), w.Refused)
		}
		evidence = evidence.Merge(outcome)
	}
	return evidence, errs
}

// decommissionLost decommissions the lost stores and adds replacements for them. Once the timeout
// has expired, it stops issuing commands at the first failure.
func decommissionLost(p world.Proc, t target.Target, within time.Duration) (evidence fault.Evidence, err error) {
	for end := p.Now().Add(within); ; p.Sleep(healPause) {
		// Count again on each attempt: an earlier removal with an unknown outcome may take effect
		// late.
		joined, joinErr := addReplacementStores(p, t)
		evidence = evidence.Merge(joined)

		var refused error // the failures of this attempt
		for _, n := range xslices.Difference(LostStores(t), target.DecommissionedStores(t)) {
			if refused != nil && p.Now() >= end {
				break
			}
			if err := target.Capability[target.Losses](t).Decommission(p, n); err != nil {
				refused = fault.JoinErrors(refused, fmt.Errorf("report lost store %s to the placement driver: %w",
					target.NameOf(t, n), err))
				continue
			}
			held := phrase.Plural(replicasOn(t, n), "replica")
			evidence = evidence.Merge(fault.WithoutEffect("decommissioning lost store %s with %s", target.NameOf(t, n),
				held))
		}
		if refused == nil || p.Now() >= end {
			return evidence, fault.JoinErrors(joinErr, refused)
		}
	}
}

// departedStores returns the stores that are lost or decommissioned. A store that is both is
// listed once.
func departedStores(t target.Target) []world.NodeID {
	decommissioned := target.DecommissionedStores(t)
	return append(xslices.Difference(LostStores(t), decommissioned), decommissioned...)
}

func randomWipe(d *fault.Dice) fault.Fault {
	if d.Options.Supports(needDataFaults) {
		return DamageFile{Nodes: d.LeaderOrStore(2), How: xrand.Pick(d.Rand, target.WipeInPlace, target.LoseDisk)}
	}

	store := d.Store()
	kind := d.Rand.IntN(3) // blank, dead or plain, with equal probability
	return Wipe{Nodes: d.MaybeLeader(3, store), Blank: kind == 0, Dead: kind == 1}
}

var pdWipes = fault.Variant{
	Name:             "corrupt/pd",
	About:            "a PD member loses its disk",
	Weight:           lossWeight,
	StoresMin:        1,
	Needs:            []fault.Requirement{fault.NeedPD},
	Generate:         randomPDWipe,
	Lasts:            true,
	Precondition:     hasSparePDMember,
	PreconditionText: sparePDMemberText,
	Forms: []fault.Form{
		{
			Text:      "wipe pd {Nodes:members}",
			Prototype: WipePD{},
			Traits:    fault.ChangesReplicas,
			Needs:     []fault.Requirement{needPDFaults},
			About:     "wipes the disk of the first of MEMBERS, which must not rejoin the group afterward",
			Step:      "wipes the disk of {Nodes}",
		},
	},
}

// WipePD restarts a PD member with an empty disk. The member has lost its votes, so it must no
// longer participate in the group. The others continue without it.
type WipePD struct {
	// Nodes selects the member. If it selects several, the first is used.
	Nodes fault.Selector
}

// Inject wipes the disk, which counts as the effect.
func (f WipePD) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(f.Nodes)
	s.RiskData(nodes[0])
	why, err := s.Capability[target.Losses]().WipePD(s.Narrow(f.Nodes, nodes[0]))
	s.SkipFor(why)
	return fault.Evidence{TookEffect: err == nil, Text: s.Name(nodes[0]) + " lost its disk"}, err
}

func randomPDWipe(d *fault.Dice) fault.Fault {
	return WipePD{Nodes: d.PDMember()}
}
