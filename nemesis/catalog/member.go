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

var memberReplacements = fault.Variant{
	Name:      "member/replace",
	About:     "a member is removed, wiped, and added back as a new member",
	Change:    world.MembershipChange,
	Weight:    lossWeight,
	StoresMin: replaceMemberMin,
	Needs:     []fault.Requirement{needMemberReplacements},
	Generate:  randomReplaceMember,
	Traits:    fault.ChangesReplicas,
	Forms: []fault.Form{{
		Text:      "replace-member {Nodes}",
		Prototype: ReplaceMember{},
		About:     "replaces the first of STORES that is up",
		Step:      "removes {Nodes} from the cluster, and adds it again without its data",
	}},
}

// ReplaceMember removes a member, wipes its disk, and adds it back as a new member. No system
// guarantees to survive this while another copy of its data is missing, so the fault is injected
// only when all other members are serving.
type ReplaceMember struct {
	// Nodes selects the member: the first selected one that is up.
	Nodes fault.Selector
}

// replaceMemberMin is the minimum cluster size for a member replacement. In a smaller cluster, the
// remaining stores have no majority without the new member.
const replaceMemberMin = 3

// A system may refuse to change its members for a while after any disturbance. A replacement is
// therefore attempted for replaceElections election times, replaceTriesPerElection times in each.
const (
	replaceElections        = 5
	replaceTriesPerElection = 4
)

// Inject replaces the member and waits until it is serving.
func (f ReplaceMember) Inject(s *fault.Scope) (e fault.Evidence, err error) {
	fault.WaitUntil(s, s.Patience(replaceElections), target.ElectionOf(s.Target)/replaceTriesPerElection, func() bool {
		latest, latestErr := s.Attempt(f.replace)
		// A request that has failed may yet take effect, so the fault no longer counts as skipped.
		if err == nil || latest.Skipped == "" {
			e, err = latest, latestErr
		}
		return e.TookEffect
	})
	return e, err
}

// replace makes one attempt. Each checks anew that it is safe.
func (f ReplaceMember) replace(s *fault.Scope) (fault.Evidence, error) {
	n := s.Narrow(f.Nodes, selectNodeToImpair(s, f.Nodes))
	s.RiskData(n)
	if err := s.Capability[target.MemberReplacements]().ReplaceMember(s, n); err != nil {
		return fault.Evidence{}, fmt.Errorf("replace %s with an empty member: %w", s.Name(n), err)
	}
	evidence := fault.WithEffect("%s was wiped and added back as a new member", s.Name(n))
	serving := awaitServing(s, n)
	if !serving {
		evidence.Text += fmt.Sprintf(", but is not serving after %v", ServingTimeout)
	}
	return evidence, nil
}

func randomReplaceMember(d *fault.Dice) fault.Fault {
	return ReplaceMember{Nodes: d.LeaderOrStore(2)}
}

var needResizes = fault.ProcessOnly(fault.Requires[target.Resizes]("adding and removing nodes"))

var resizes = fault.Variant{
	Name:      "member/resize",
	About:     "a new store joins the cluster, or a store leaves it permanently",
	Change:    world.MembershipChange,
	Busy:      300 * time.Millisecond,
	StoresMin: 1,
	Traits:    fault.ChangesReplicas,
	Needs:     []fault.Requirement{needResizes},
	Generate:  randomResize,
	Forms: []fault.Form{
		{
			Text:      "resize grow",
			Prototype: Resize{Grow: true},
			About:     "adds a spare node to the cluster",
			Step:      "adds an empty node to the cluster",
		},
		{
			Text:      "resize shrink {Nodes}",
			Prototype: Resize{},
			About: "removes the first of STORES that is up, and deletes its data. If the cluster has only " +
				"its initial size, it adds a spare node first",
			Step: "permanently removes {Nodes} from the cluster",
		},
	},
}

// grow adds a store. It does not wait for that to serve, so that other faults can meet its first start.
func grow(s *fault.Scope) (fault.Evidence, error) {
	resizer := s.Capability[target.Resizes]()
	if change, err := resizer.FinishResize(); change != "" {
		return resumedResize(change, err)
	}
	spares := resizer.Spares()
	if len(spares) == 0 {
		s.Skipf("all nodes are members already")
	}
	s.WatchData(spares[0].ID) // it may count as a voter before it can vote
	if err := retryResize(s, func() error { return resizer.Grow(spares[0].ID) }); err != nil {
		return fault.Evidence{}, err
	}
	s.NoteNodes("Nodes", spares[0].ID)
	return fault.WithEffect("%s joined, which makes %d nodes", spares[0].Name, len(target.StoresOf(s.Target))), nil
}

// retryResize calls change until it succeeds, for as long as a replacement of a member is attempted. It
// returns the last result.
func retryResize(s *fault.Scope, change func() error) (err error) {
	fault.WaitUntil(s, s.Patience(replaceElections), target.ElectionOf(s.Target)/replaceTriesPerElection, func() bool {
		err = change()
		return err == nil
	})
	return err
}

// resumedResize returns the result of a fault that has only retried the change of an earlier one.
func resumedResize(change string, err error) (fault.Evidence, error) {
	return fault.WithEffect("completed %s", change).OnlyIf(err == nil), fault.Wrapf(err, "complete %s", change)
}

// Resize adds a store to the cluster, or removes one. No system guarantees to survive a removal while
// another copy of its data is missing, so that happens only when all stores are serving.
type Resize struct {
	// Grow adds a store, instead of removing one.
	Grow bool
	// Nodes selects the store: the first selected one that is up.
	Nodes fault.Selector
}

// Inject adds another store before a removal if too few would remain.
func (f Resize) Inject(s *fault.Scope) (e fault.Evidence, err error) {
	if f.Grow {
		return grow(s)
	}
	resizer := s.Capability[target.Resizes]()
	if change, err := resizer.FinishResize(); change != "" {
		return resumedResize(change, err)
	}
	n := s.Narrow(f.Nodes, s.SelectUp(f.Nodes)[0])
	name := s.Name(n)
	if len(target.StoresOf(s.Target)) <= resizer.StoresMin() {
		if e, err = grow(s); err != nil {
			return e, err
		}
	}

	// A store that has just joined is impaired until it is a full member.
	if unfit := retryResize(s, func() error { return checkStoresIntact(s) }); unfit != nil {
		if !e.TookEffect {
			s.Skipf("cannot remove %s: %v", name, unfit)
		}
		return e.Merge(fault.WithoutEffect("%s stays, because %v", name, unfit)), nil
	}
	s.RiskData(n)
	if err := resizer.Shrink(n); err != nil {
		return e, err
	}
	return e.Merge(fault.WithEffect("%s left, which makes %d nodes", name, len(target.StoresOf(s.Target)))), nil
}

// checkStoresIntact returns an error unless all stores have their data and are serving.
func checkStoresIntact(s *fault.Scope) error {
	if impaired := target.Optional(s.Target, target.Processes.Impaired); len(impaired) > 0 {
		return fmt.Errorf("%s may lack data", s.Name(impaired[0]))
	}
	if n := FirstNotServing(s, s.Target); n != 0 {
		return fmt.Errorf("%s is not serving", s.Name(n))
	}
	return nil
}

// randomResize selects a store by its position among the running ones, because an ID could not
// select one that joins during the run.
func randomResize(d *fault.Dice) fault.Fault {
	if xrand.OneIn(d.Rand, 2) {
		return Resize{Grow: true}
	}
	return Resize{Nodes: d.MaybeLeader(2, fault.Selector{Kind: fault.SelectAny, N: d.Ordinal()})}
}

var decommissions = fault.Variant{
	Name:      "member/decommission",
	About:     "a store is drained and removed, and another one joins",
	Weight:    lossWeight,
	Busy:      300 * time.Millisecond,
	Traits:    fault.LosesReplicas | fault.OnlyRequests,
	StoresMin: 2,
	Lasts:     true,
	Needs:     []fault.Requirement{needDecommissions},
	Generate:  randomDecommission,
	Forms: []fault.Form{{
		Text:      "decommission {Nodes}",
		Prototype: decommission{},
		About: "decommissions the store. A replacement joins when the fault ends, or earlier if too few " +
			"stores would remain",
		Step: "decommissions {Nodes}, and later adds a replacement",
	}},
}

// decommission drains a store that is in use. Its replicas move away, and it is then removed
// permanently. A new store replaces it when the fault ends, or earlier if too few stores would
// remain.
type decommission struct {
	// Nodes selects the store: the first selected one that is not already being decommissioned.
	Nodes fault.Selector
}

// Inject sends the request to PD. PD's acceptance counts as the effect: the decision is durable, and
// the store must be empty some time after all faults are healed.
func (f decommission) Inject(s *fault.Scope) (fault.Evidence, error) {
	store := s.SelectInService(f.Nodes)
	requireReplaceable(s, store)
	s.AfterHeal(func(p world.Proc) (fault.Evidence, error) { return replaceLeaving(p, s.Target) })

	var evidence fault.Evidence
	leaving := append(target.DecommissionedStores(s.Target), store)
	remaining := target.UpOnly(s.Target, xslices.Difference(target.StoresOf(s.Target), leaving))
	// PD rejects the request if too few stores would remain, so the replacement must join first.
	if len(remaining) < s.Capability[target.Losses]().ReplicasWanted() {
		joined, err := s.Capability[target.Losses]().Join(s)
		if err != nil {
			return fault.Evidence{}, fmt.Errorf("start a store that replaces %s: %w", s.Name(store), err)
		}
		evidence.Text = fmt.Sprintf("%s joined", s.Name(joined))
	}

	held := replicasOn(s.Target, store) // counted before PD starts to move them
	err := retryChange(s, func() error { return s.Capability[target.Losses]().Decommission(s, store) })
	if err != nil {
		return evidence, fmt.Errorf("decommission %s: %w", s.Name(store), err)
	}
	accepted := fault.WithEffect("decommissioning %s with %s", s.Name(store), phrase.Plural(held, "replica"))
	return evidence.Merge(accepted), nil
}

// replacedReplicasMax is the maximum number of replicas on a store that is removed permanently. PD
// replaces a few dozen per second, so more would dominate the run.
const replacedReplicasMax = 1000

func requireReplaceable(s *fault.Scope, store world.NodeID) {
	if held := replicasOn(s.Target, store); held > replacedReplicasMax {
		s.Skipf("%s has %s; replacing more than %d would take too long", s.Name(store),
			phrase.Plural(held, "replica"), replacedReplicasMax)
	}

	freeSlots := s.Capability[target.Losses]().DiscardOldStores()
	// Stores that have departed earlier need their replacements too.
	owed := len(departedStores(s.Target)) - joinedCount(s.Target)
	if freeSlots <= owed {
		s.Skipf("the cluster has %s and cannot add a replacement for %s",
			phrase.Plural(len(target.StoresOf(s.Target)), "store"), s.Name(store))
	}
}

// replaceLeaving adds a store for each departing one. Its evidence also gives the replicas that
// remain on the decommissioned stores, since a drain may outlast the fault.
func replaceLeaving(p world.Proc, t target.Target) (fault.Evidence, error) {
	evidence, err := addReplacementStores(p, t)
	stores := target.StoresOf(t)
	for _, n := range target.DecommissionedStores(t) {
		left := fault.WithoutEffect("%s has %s", target.NameOf(t, n), phrase.Plural(replicasOn(t, n), "replica"))
		evidence = evidence.Merge(left.OnlyIf(slices.Contains(stores, n)))
	}
	return evidence, err
}

// addReplacementStores adds a store for each departing or lost one, and reports which stores
// joined.
func addReplacementStores(p world.Proc, t target.Target) (fault.Evidence, error) {
	var joined []world.NodeID
	for len(departedStores(t)) > joinedCount(t) {
		n, err := target.Capability[target.Losses](t).Join(p)
		if err != nil {
			return fault.Evidence{}, fmt.Errorf("start a replacement store: %w", err)
		}
		joined = append(joined, n)
	}
	return fault.WithoutEffect("%s joined", target.NamesOf(t, joined)).OnlyIf(len(joined) > 0), nil
}

func replicasOn(t target.Target, store world.NodeID) uint64 {
	return countRegions(t, func(r target.Region) bool { return slices.Contains(r.Stores(), store) })
}

func countRegions(t target.Target, match func(target.Region) bool) uint64 {
	return uint64(xslices.Count(target.RegionsOf(t), match))
}

func randomDecommission(d *fault.Dice) fault.Fault {
	return decommission{Nodes: d.LeaderOrStore(3)}
}

var pdMemberChanges = fault.Variant{
	Name:      "member/pd",
	About:     "a PD member is replaced or removed",
	Weight:    lossWeight,
	Busy:      350 * time.Millisecond,
	StoresMin: 1,
	Needs:     []fault.Requirement{fault.NeedPD},
	Generate:  randomPDMemberChange,
	Traits:    fault.ChangesReplicas | fault.OnlyRequests,
	Forms: []fault.Form{
		{
			Text:      "replace-member pd {Nodes:members}",
			Prototype: replacePDMember{},
			Needs:     []fault.Requirement{needPDFaults},
			About:     "adds a new member, then permanently removes the first of MEMBERS",
			Step:      "adds a new {Service} member, and then permanently removes {Nodes}",
		},
		{
			Text:      "decommission pd {Nodes:members} [twice]",
			Prototype: removePDMembers{},
			Needs:     []fault.Requirement{needPDFaults},
			About: "requests the removal of the first of MEMBERS even if others are down, and adds no " +
				"replacement until all faults are healed. With twice, also requests the removal of " +
				"the next member",
			Step: "requests the removal of {Nodes}[ and of the next {Service} member{Twice}]",
		},
	},
	Precondition:     hasSparePDMember,
	PreconditionText: sparePDMemberText,
}

func randomPDMemberChange(d *fault.Dice) fault.Fault {
	if xrand.OneIn(d.Rand, 3) {
		members := d.PDMember()
		return removePDMembers{Nodes: members, Twice: xrand.OneIn(d.Rand, 4)}
	}
	return replacePDMember{d.PDMember()}
}

// replacePDMember adds a new PD member and, once it is a voter, permanently removes an old one.
type replacePDMember struct {
	// Nodes selects the member to remove. If it selects several, the first is used.
	Nodes fault.Selector
}

// Inject starts the replacement and waits briefly for it to finish. If other faults prevent
// consensus, it finishes after all faults are healed.
func (f replacePDMember) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(f.Nodes)
	oldName := s.Name(nodes[0])
	added, why, err := s.Capability[target.Losses]().ReplacePDMember(s, s.Narrow(f.Nodes, nodes[0]))
	switch {
	case err != nil:
		return fault.Evidence{}, fmt.Errorf("replace %s: %w", oldName, err)
	case added == 0:
		s.Skipf("%s", why)
	case why != "":
		return fault.WithEffect("the replacement of %s has started but not finished: %s", oldName, why), nil
	case slices.Contains(target.PDsOf(s.Target), nodes[0]):
		return fault.WithEffect("a new member joined the placement driver to replace a previously removed member"), nil
	}
	return fault.WithEffect("%s was replaced by a new member of the placement driver", oldName), nil
}

// removePDMembers simulates a careless administrator, who requests the permanent removal of a PD
// member even if others are down, and adds no replacement. PD may reject the request.
type removePDMembers struct {
	// Nodes selects the member. If it selects several, the first is used.
	Nodes fault.Selector
	// Twice also requests the removal of the next member, without waiting for the first response.
	Twice bool
}

// Inject requests the removal. The fault takes effect if a member is removed.
func (f removePDMembers) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(f.Nodes)[:1]
	s.NoteSelected(f.Nodes, nodes)
	all := target.PDsOf(s.Target)
	if f.Twice && len(all) > 1 {
		nodes = []world.NodeID{nodes[0], all[(slices.Index(all, nodes[0])+1)%len(all)]}
	}
	who := s.Names(nodes)
	removed, why := s.Capability[target.Losses]().RemovePDMembers(s, nodes)
	if removed == 0 {
		return fault.WithoutEffect("removal of %s from the placement driver failed: %s", who, why), nil
	}
	return fault.WithEffect("requested the removal of %s from the placement driver; %s removed",
		who, phrase.Plural(removed, "member")), nil
}

// hasSparePDMember reports whether PD keeps its quorum without one of its members.
func hasSparePDMember(o fault.Options) bool { return o.PDs > 2 }

const sparePDMemberText = "3 members of PD or another service"
