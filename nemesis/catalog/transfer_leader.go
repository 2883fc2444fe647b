package catalog

import (
	"errors"
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// LeaderTransfers is the variant of TransferLeader.
var LeaderTransfers = fault.Variant{
	Name:      "transfer-leader/store",
	About:     "leadership is transferred to another replica",
	Change:    world.LeaderTransfer,
	Busy:      80 * time.Millisecond,
	StoresMin: 2,
	Needs:     []fault.Requirement{fault.NeedLeader, NeedTransfers},
	Generate:  randomTransferLeader,
	Forms: []fault.Form{{
		Text:      "transfer-leader region({Region}) to({To})",
		Prototype: TransferLeader{},
		About:     "transfers leadership to the running follower at index TO",
		Step:      "transfers the leadership[ of {Region}] to {To}",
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
func (f TransferLeader) Inject(s *fault.Scope) (fault.Evidence, error) {
	before := s.SelectRegionWithLeader(f.Region)
	others := s.NonEmpty(target.UpOnly(s.Target, target.ElectableFollowers(s.Target, before)),
		"region %d has no other replica that is up", before.ID)
	return transferLeader(s, before, s.ChooseNode("To", others, f.To))
}

// transferLeader transfers a region's leadership to a store, and waits briefly for the new leader.
func transferLeader(s *fault.Scope, before target.Region, to world.NodeID) (fault.Evidence, error) {
	err := s.Capability[target.Transfers]().TransferLeader(s, before.ID, to)
	err = fault.Wrapf(err, "transfer region %d from %s to %s", before.ID, s.Name(before.Leader), s.Name(to))
	now, moved := awaitRegion(s, before.ID, err == nil, func(r target.Region) bool {
		return r.Leader != 0 && r.Leader != before.Leader && r.Term >= before.Term
	})
	isRejected := errors.Is(err, target.ErrCommandRejected)
	if !moved {
		e := fault.WithoutEffect("leadership of %s did not move from %s", phrase.Region(before.ID),
			s.Name(before.Leader))
		// A server may have begun the transfer, and only the simulated store would show that.
		e.Unknown = target.Has[target.Processes](s.Target) && !isRejected
		return e, err
	}
	e := fault.WithEffect("leadership of %s moved from %s to %s",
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

func randomTransferLeader(d *fault.Dice) fault.Fault {
	return TransferLeader{Region: d.Region(), To: d.Ordinal()}
}

// Evictions is the variant in which PD moves all leaders off a store.
var Evictions = fault.Variant{
	Name:      "transfer-leader/evict",
	About:     "all leaders are temporarily evicted from a store",
	Traits:    fault.OnlyRequests,
	Busy:      200 * time.Millisecond,
	StoresMin: 2,
	Needs:     []fault.Requirement{needPDOperators},
	Generate:  randomEvictLeader,
	Lasts:     true,
	Forms: []fault.Form{{
		Text:      "evict-leader {Nodes}",
		Prototype: evictLeader{},
		About:     "PD moves all leaders off the store and assigns it no new ones",
		Step:      "makes {Service} move all leaders off {Nodes}",
	}},
}

// evictLeader instructs PD to move all leaders off a store, as operators do before an upgrade.
// Until the fault ends, leader balancing must not move any leader to that store.
type evictLeader struct {
	// Nodes selects the store: the first selected one that is not being decommissioned.
	Nodes fault.Selector
}

// Inject sends the request to PD. The fault has taken effect if the store has lost all its leaders by the end.
func (f evictLeader) Inject(s *fault.Scope) (fault.Evidence, error) {
	store := s.SelectInService(f.Nodes)
	countLeaders := func() uint64 { return countRegions(s.Target, func(r target.Region) bool { return r.Leader == store }) }
	led := countLeaders()
	var isAccepted bool
	s.AfterHeal(func(world.Proc) (fault.Evidence, error) {
		if left := countLeaders(); left > 0 || led == 0 || !isAccepted {
			return fault.WithoutEffect("it still leads %d", left).OnlyIf(left > 0), nil
		}
		return fault.WithEffect("it leads none"), nil
	})
	enterEviction(s, store) // PD may accept a request whose response is lost
	err := retryChange(s, func() error { return s.Capability[target.PDOperators]().EvictLeaders(s, store) })
	if err != nil {
		return fault.Evidence{}, fmt.Errorf("evict leaders from %s: %w", s.Name(store), err)
	}
	isAccepted = true
	return fault.WithoutEffect("evicting leaders from %s, which led %s", s.Name(store), phrase.Plural(led, "region")), nil
}

// enterEviction arranges for the eviction of a store to end with the last fault that has requested it.
func enterEviction(s *fault.Scope, store world.NodeID) {
	s.MarkEvicted(store)
	eviction := fault.Subject{Node: store, Aspect: "eviction"}
	s.Enter(eviction, nil /* undo */)
	s.AfterHeal(func(p world.Proc) (fault.Evidence, error) {
		if s.IsAffected(eviction) {
			return fault.WithoutEffect("another fault keeps the leaders off %s", s.Name(store)), nil
		}
		return allowLeaders(p, s.Target, []world.NodeID{store}, healTimeout)
	})
}

func allowLeaders(p world.Proc, t target.Target, stores []world.NodeID, within time.Duration) (fault.Evidence, error) {
	// PD may have no leader yet, so each request is repeated until it succeeds or time runs out.
	end := p.Now().Add(within)
	allowed, err := fault.ForEachNode(t, stores, "stop evicting leaders from", func(n world.NodeID) (err error) {
		fault.WaitUntil(p, end.Sub(p.Now()), healPause, func() bool {
			err = target.Capability[target.PDOperators](t).AllowLeaders(p, n)
			return err == nil
		})
		return err
	})
	return fault.WithoutEffect("%s can host leaders again", target.NamesOf(t, allowed)).OnlyIf(len(allowed) > 0), err
}

// randomEvictLeader usually selects a store that leads a region.
func randomEvictLeader(d *fault.Dice) fault.Fault {
	if xrand.OneIn(d.Rand, 3) {
		return evictLeader{Nodes: d.Store()}
	}
	return evictLeader{Nodes: d.Leader()}
}

var pdTransfers = fault.Variant{
	Name:      "transfer-leader/pd",
	About:     "PD's leadership is transferred",
	Busy:      350 * time.Millisecond,
	StoresMin: 1,
	Needs:     []fault.Requirement{fault.NeedPD},
	Generate:  randomTransferPD,
	Traits:    fault.ChangesReplicas | fault.OnlyRequests,
	Forms: []fault.Form{
		{
			Text:      "transfer-leader pd to({To})",
			Prototype: TransferPD{},
			Needs:     []fault.Requirement{needPDMembers},
			About:     "transfers PD's leadership to another member",
			Step:      "transfers {Service}'s leadership[ to {To}]",
		},
		{
			Text:      "transfer-leader pd to({To}) unheard",
			Prototype: TransferPD{DropRequest: true},
			Needs:     []fault.Requirement{needPDMembers, needLinks},
			About:     "drops the transfer request to the new leader, so that the transfer times out",
			Step:      "starts to transfer {Service}'s leadership[ to {To}], and drops the request",
		},
	},
	Precondition:     func(o fault.Options) bool { return o.PDs > 1 },
	PreconditionText: "2 members of PD or another service, but there is only 1",
}

// TransferPD transfers the leadership of PD to another member.
type TransferPD struct {
	// To is an index into the running followers.
	To uint64
	// DropRequest temporarily drops the leader's messages to the transferee. The transferee never
	// campaigns, and the leader cannot write until it aborts the transfer.
	DropRequest bool
}

// Parts implements fault.Composite.
func (f TransferPD) Parts() []fault.Fault {
	return fault.PartsIf(f.DropRequest, PDPartition(fault.EveryPDMember, true /* fromOthers */, 0 /* stores */))
}

// transferCutDuration is how long TransferPD.DropRequest drops the leader's messages. It is
// about one election timeout.
const transferCutDuration = 400 * time.Millisecond

// Inject requests the transfer and waits briefly for the new leader.
func (f TransferPD) Inject(s *fault.Scope) (fault.Evidence, error) {
	before := s.SelectPDLeader()
	isPeer := func(n world.NodeID) bool {
		return n != before && target.NodeOf(s.Target, n).Service == target.NodeOf(s.Target, before).Service
	}
	others := s.NonEmpty(target.UpOnly(s.Target, xslices.Filter(target.PDsOf(s.Target), isPeer)),
		"%s has no other running member", target.PDName(s.Target))
	to := s.ChooseNode("To", others, f.To)
	if f.DropRequest {
		return transferWithDroppedRequest(s, before, to)
	}
	err := transferPD(s, before, to)
	now := target.PDLeader(s.Target)
	for poll := 0; err == nil && poll < settlePolls && (now == before || now == 0); poll++ {
		s.Sleep(target.TimeScaleOf(s.Target).Scale(SettleInterval))
		now = target.PDLeader(s.Target)
	}
	from := s.Name(before)
	if now == before || now == 0 {
		return fault.WithoutEffect("%s leadership has not moved from %s yet", target.PDName(s.Target), from), err
	}
	return fault.WithEffect("%s leadership moved from %s to %s", target.PDName(s.Target), from, s.Name(now)), err
}

// transferPD requests the transfer, and does not wait for it. from appears only in the error.
func transferPD(s *fault.Scope, from, to world.NodeID) error {
	return fault.Wrapf(s.Capability[target.PDMembers]().TransferPD(s, to), "transfer the leadership from %s to %s",
		s.Name(from), s.Name(to))
}

// transferWithDroppedRequest cuts the link from the leader to the transferee during a transfer.
func transferWithDroppedRequest(s *fault.Scope, from, to world.NodeID) (fault.Evidence, error) {
	s.CutLink(from, to)
	err := transferPD(s, from, to)
	s.Sleep(transferCutDuration)
	s.UndoKind(world.LinksCut)
	lost := s.Count(fault.DroppedMessages, 0)
	return fault.Evidence{TookEffect: err == nil && lost > 0,
		Text: fmt.Sprintf("%s did not receive the transfer request; %s dropped",
			s.Name(to), phrase.Plural(lost, "message"))}, err
}

func randomTransferPD(d *fault.Dice) fault.Fault {
	return TransferPD{To: d.Ordinal(), DropRequest: xrand.OneIn(d.Rand, 3)}
}
