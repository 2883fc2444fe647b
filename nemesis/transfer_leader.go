package nemesis

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var leaderTransfers = Variant{
	Name:      "transfer-leader/store",
	About:     "leadership is transferred to another replica",
	Change:    world.LeaderTransfer,
	busy:      80 * time.Millisecond,
	storesMin: 2,
	needs:     []requirement{needLeader, needTransfers},
	generate:  randomTransferLeader,
	forms: []form{{
		text:      "transfer-leader region({Region}) to({To})",
		prototype: TransferLeader{},
		about:     "transfers leadership to the running follower at index TO",
		step:      "transfers the leadership[ of {Region}] to {To}",
	}},
}

// TransferLeader transfers a region's leadership to another of its replicas.
type TransferLeader struct {
	// Region is an index into the list of regions, modulo its length. A region without a known
	// leader is passed over.
	Region uint64
	// To is an index into the region's running followers, without the stores that never vote.
	To uint64
}

// Inject requests the transfer and waits briefly for the new leader.
func (f TransferLeader) Inject(s *Scope) (Evidence, error) {
	before := s.SelectRegionWithLeader(f.Region)
	others := s.NonEmpty(upOnly(s.Target, electableFollowers(s.Target, before)),
		"region %d has no other replica that is up", before.ID)
	return transferLeader(s, before, s.ChooseNode("To", others, f.To))
}

// transferLeader transfers a region's leadership to a store, and waits briefly for the new leader.
func transferLeader(s *Scope, before target.Region, to world.NodeID) (Evidence, error) {
	err := s.Capability[target.Transfers]().TransferLeader(s, before.ID, to)
	err = wrapf(err, "transfer region %d from %s to %s", before.ID, s.Name(before.Leader), s.Name(to))
	now, moved := awaitRegion(s, before.ID, err == nil, func(r target.Region) bool {
		return r.Leader != 0 && r.Leader != before.Leader && r.Term >= before.Term
	})
	isRejected := errors.Is(err, target.ErrCommandRejected)
	if !moved {
		e := withoutEffect("leadership of %s did not move from %s", phrase.Region(before.ID), s.Name(before.Leader))
		// A server may have begun the transfer, and only the simulated store would show that.
		e.Unknown = has[target.Processes](s.Target) && !isRejected
		return e, err
	}
	e := withEffect("leadership of %s moved from %s to %s",
		phrase.Region(before.ID), s.Name(before.Leader), s.Name(now.Leader))
	e.TookEffect = !isRejected // another request, or an election, may have moved it
	if now.Leader != to {      // an election has moved it, whether or not the transfer has caused that
		e.TookEffect = false
		e.Text += fmt.Sprintf(" instead of %s", s.Name(to))
	}
	if now.Term != 0 {
		e.Text += fmt.Sprintf(" (term %d to %d)", before.Term, now.Term)
	}
	return e, err
}

func randomTransferLeader(d *Dice) Fault {
	return TransferLeader{Region: d.region(), To: d.ordinal()}
}

var evictions = Variant{
	Name:      "transfer-leader/evict",
	About:     "all leaders are temporarily evicted from a store",
	traits:    onlyRequests,
	busy:      200 * time.Millisecond,
	storesMin: 2,
	needs:     []requirement{needPDOperators},
	generate:  randomEvictLeader,
	lasts:     true,
	forms: []form{{
		text:      "evict-leader {Nodes}",
		prototype: evictLeader{},
		about:     "PD moves all leaders off the store and assigns it no new ones",
		step:      "makes {Service} move all leaders off {Nodes}",
	}},
}

// evictLeader instructs PD to move all leaders off a store, as operators do before an upgrade.
// Until the fault ends, leader balancing must not move any leader to that store.
type evictLeader struct {
	// Nodes selects the store: the first selected one that is not being decommissioned.
	Nodes Selector
}

// Inject sends the request to PD. PD's acceptance counts as the effect.
func (f evictLeader) Inject(s *Scope) (Evidence, error) {
	store := s.SelectInService(f.Nodes)
	led := countRegions(s.Target, func(r target.Region) bool { return r.Leader == store })
	enterEviction(s, store) // PD may accept a request whose response is lost
	err := retryChange(s, func() error { return s.Capability[target.PDOperators]().EvictLeaders(s, store) })
	if err != nil {
		return Evidence{}, fmt.Errorf("evict leaders from %s: %w", s.Name(store), err)
	}
	return withEffect("evicting leaders from %s, which led %s", s.Name(store), phrase.Plural(led, "region")), nil
}

// enterEviction arranges for the eviction of a store to end with the last fault that has requested it.
func enterEviction(s *Scope, store world.NodeID) {
	s.MarkEvicted(store)
	eviction := subject{node: store, aspect: "eviction"}
	s.Enter(eviction, nil /* undo */)
	s.AfterHeal(func(p world.Proc) (Evidence, error) {
		if s.IsAffected(eviction) {
			return withoutEffect("another fault keeps the leaders off %s", s.Name(store)), nil
		}
		return allowLeaders(p, s.Target, []world.NodeID{store}, healTimeout)
	})
}

// MarkEvicted records that the fault asks PD to keep the leaders off a store.
func (s *Scope) MarkEvicted(store world.NodeID) {
	tb := s.row.table
	tb.locked(func() { tb.evicted = xslices.SortedSet(append(tb.evicted, store)) })
}

// everEvicted returns the stores whose evictions HealAll ends once more, because a request may have failed,
// or have arrived late.
func (tb *Table) everEvicted() []world.NodeID {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	return slices.Clone(tb.evicted)
}

func allowLeaders(p world.Proc, t target.Target, stores []world.NodeID, within time.Duration) (Evidence, error) {
	// PD may have no leader yet, so each request is repeated until it succeeds or time runs out.
	end := p.Now().Add(within)
	allowed, err := forEachNode(t, stores, "stop evicting leaders from", func(n world.NodeID) (err error) {
		waitUntil(p, end.Sub(p.Now()), healPause, func() bool {
			err = capability[target.PDOperators](t).AllowLeaders(p, n)
			return err == nil
		})
		return err
	})
	return withoutEffect("%s can host leaders again", formatNodes(t, allowed)).onlyIf(len(allowed) > 0), err
}

// randomEvictLeader usually selects a store that leads a region.
func randomEvictLeader(d *Dice) Fault {
	if xrand.OneIn(d.rng, 3) {
		return evictLeader{Nodes: d.store()}
	}
	return evictLeader{Nodes: d.leader()}
}

var pdTransfers = Variant{
	Name:      "transfer-leader/pd",
	About:     "PD's leadership is transferred",
	busy:      350 * time.Millisecond,
	storesMin: 1,
	needs:     []requirement{needPD},
	generate:  randomTransferPD,
	traits:    changesReplicas | onlyRequests,
	forms: []form{
		{
			text:      "transfer-leader pd to({To})",
			prototype: transferPDFault{},
			needs:     []requirement{needPDMembers},
			about:     "transfers PD's leadership to another member",
			step:      "transfers {Service}'s leadership[ to {To}]",
		},
		{
			text:      "transfer-leader pd to({To}) unheard",
			prototype: transferPDFault{DropRequest: true},
			needs:     []requirement{needPDMembers, needLinks},
			about:     "drops the transfer request to the new leader, so that the transfer times out",
			step:      "starts to transfer {Service}'s leadership[ to {To}], and drops the request",
		},
	},
	precondition:     func(o Options) bool { return o.PDs > 1 },
	preconditionText: "2 members of PD or another service, but there is only 1",
}

type transferPDFault struct {
	// To is an index into the running followers.
	To uint64
	// DropRequest temporarily drops the leader's messages to the transferee. The transferee never
	// campaigns, and the leader cannot write until it aborts the transfer.
	DropRequest bool
}

// Parts implements fault.Composite.
func (f transferPDFault) Parts() []Fault {
	return PartsIf(f.DropRequest, pdPartition(everyPDMember, true /* fromOthers */, 0 /* stores */))
}

// transferCutDuration is how long transferPDFault.DropRequest drops the leader's messages. It is
// about one election timeout.
const transferCutDuration = 400 * time.Millisecond

// Inject requests the transfer and waits briefly for the new leader.
func (f transferPDFault) Inject(s *Scope) (Evidence, error) {
	before := s.SelectPDLeader()
	isPeer := func(n world.NodeID) bool {
		return n != before && nodeOf(s.Target, n).Service == nodeOf(s.Target, before).Service
	}
	others := s.NonEmpty(upOnly(s.Target, xslices.Filter(pdsOf(s.Target), isPeer)), "%s has no other running member", pdName(s.Target))
	to := s.ChooseNode("To", others, f.To)
	if f.DropRequest {
		return transferWithDroppedRequest(s, before, to)
	}
	err := transferPD(s, before, to)
	now := pdLeader(s.Target)
	for poll := 0; err == nil && poll < settlePolls && (now == before || now == 0); poll++ {
		s.Sleep(timeScaleOf(s.Target).scale(settleInterval))
		now = pdLeader(s.Target)
	}
	from := s.Name(before)
	if now == before || now == 0 {
		return withoutEffect("%s leadership has not moved from %s yet", pdName(s.Target), from), err
	}
	return withEffect("%s leadership moved from %s to %s", pdName(s.Target), from, s.Name(now)), err
}

// transferPD requests the transfer, and does not wait for it. from appears only in the error.
func transferPD(s *Scope, from, to world.NodeID) error {
	return wrapf(s.Capability[target.PDMembers]().TransferPD(s, to), "transfer the leadership from %s to %s",
		s.Name(from), s.Name(to))
}

// transferWithDroppedRequest cuts the link from the leader to the transferee during a transfer.
func transferWithDroppedRequest(s *Scope, from, to world.NodeID) (Evidence, error) {
	s.CutLink(from, to)
	err := transferPD(s, from, to)
	s.Sleep(transferCutDuration)
	s.UndoKind(world.LinksCut)
	lost := s.Count(droppedMessages, 0)
	return Evidence{TookEffect: err == nil && lost > 0,
		Text: fmt.Sprintf("%s did not receive the transfer request; %s dropped",
			s.Name(to), phrase.Plural(lost, "message"))}, err
}

func randomTransferPD(d *Dice) Fault {
	return transferPDFault{To: d.ordinal(), DropRequest: xrand.OneIn(d.rng, 3)}
}
