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

// apply requests the transfer and waits briefly for the new leader.
func (f TransferLeader) apply(p world.Proc, t target.Target) (Evidence, error) {
	before := selectRegionWithLeader(t, f.Region)
	others := nonEmpty(upOnly(t, electableFollowers(t, before)),
		"region %d has no other replica that is up", before.ID)
	return transferLeader(p, t, before, chooseNode(t, "To", others, f.To))
}

// transferLeader transfers a region's leadership to a store, and waits briefly for the new leader.
func transferLeader(p world.Proc, t target.Target, before target.Region, to world.NodeID) (Evidence, error) {
	err := capability[target.Transfers](t).TransferLeader(p, before.ID, to)
	err = wrapf(err, "transfer region %d from %s to %s", before.ID, NameOf(t, before.Leader), NameOf(t, to))
	now, moved := awaitRegion(p, t, before.ID, err == nil, func(r target.Region) bool {
		return r.Leader != 0 && r.Leader != before.Leader && r.Term >= before.Term
	})
	isRejected := errors.Is(err, target.ErrCommandRejected)
	if !moved {
		e := withoutEffect("leadership of %s did not move from %s", phrase.Region(before.ID), NameOf(t, before.Leader))
		// A server may have begun the transfer, and only the simulated store would show that.
		e.Unknown = has[target.Processes](t) && !isRejected
		return e, err
	}
	e := withEffect("leadership of %s moved from %s to %s",
		phrase.Region(before.ID), NameOf(t, before.Leader), NameOf(t, now.Leader))
	e.TookEffect = !isRejected // another request, or an election, may have moved it
	if now.Leader != to {      // an election has moved it, whether or not the transfer has caused that
		e.TookEffect = false
		e.Text += fmt.Sprintf(" instead of %s", NameOf(t, to))
	}
	if now.Term != 0 {
		e.Text += fmt.Sprintf(" (term %d to %d)", before.Term, now.Term)
	}
	return e, err
}

func randomTransferLeader(g *generator) Fault {
	return TransferLeader{Region: g.region(), To: g.ordinal()}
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

// apply sends the request to PD. PD's acceptance counts as the effect.
func (f evictLeader) apply(p world.Proc, t target.Target) (Evidence, error) {
	store := f.Nodes.resolveInService(t)
	led := countRegions(t, func(r target.Region) bool { return r.Leader == store })
	enterEviction(t, store) // PD may accept a request whose response is lost
	err := retryChange(p, func() error { return capability[target.PDOperators](t).EvictLeaders(p, store) })
	if err != nil {
		return Evidence{}, fmt.Errorf("evict leaders from %s: %w", NameOf(t, store), err)
	}
	return withEffect("evicting leaders from %s, which led %s", NameOf(t, store), phrase.Plural(led, "region")), nil
}

// enterEviction arranges for the eviction of a store to end with the last fault that has requested it.
func enterEviction(t target.Target, store world.NodeID) {
	tb := rowOf(t).table
	tb.locked(func() { tb.evicted = xslices.SortedSet(append(tb.evicted, store)) })
	eviction := subject{node: store, aspect: "eviction"}
	rowOf(t).enter(&effect{subject: eviction})
	afterHeal(t, func(p world.Proc) (Evidence, error) {
		if len(tb.effectsOn(eviction)) > 0 {
			return withoutEffect("another fault keeps the leaders off %s", NameOf(t, store)), nil
		}
		return allowLeaders(p, t, []world.NodeID{store}, healTimeout)
	})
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
func randomEvictLeader(g *generator) Fault {
	if xrand.OneIn(g.rng, 3) {
		return evictLeader{Nodes: g.store()}
	}
	return evictLeader{Nodes: g.leader()}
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

// transferCutDuration is how long transferPDFault.DropRequest drops the leader's messages. It is
// about one election timeout.
const transferCutDuration = 400 * time.Millisecond

// apply requests the transfer and waits briefly for the new leader.
func (f transferPDFault) apply(p world.Proc, t target.Target) (Evidence, error) {
	before := selectPDLeader(t)
	isPeer := func(n world.NodeID) bool { return n != before && nodeOf(t, n).Service == nodeOf(t, before).Service }
	others := nonEmpty(upOnly(t, xslices.Filter(pdsOf(t), isPeer)), "%s has no other running member", pdName(t))
	to := chooseNode(t, "To", others, f.To)
	if f.DropRequest {
		return transferWithDroppedRequest(p, t, before, to)
	}
	err := transferPD(p, t, before, to)
	now := pdLeader(t)
	for poll := 0; err == nil && poll < settlePolls && (now == before || now == 0); poll++ {
		p.Sleep(timeScaleOf(t).scale(settleInterval))
		now = pdLeader(t)
	}
	from := NameOf(t, before)
	if now == before || now == 0 {
		return withoutEffect("%s leadership has not moved from %s yet", pdName(t), from), err
	}
	return withEffect("%s leadership moved from %s to %s", pdName(t), from, NameOf(t, now)), err
}

// transferPD requests the transfer, and does not wait for it. from appears only in the error.
func transferPD(p world.Proc, t target.Target, from, to world.NodeID) error {
	return wrapf(capability[target.PDMembers](t).TransferPD(p, to), "transfer the leadership from %s to %s",
		NameOf(t, from), NameOf(t, to))
}

// transferWithDroppedRequest cuts the link from the leader to the transferee during a transfer.
func transferWithDroppedRequest(p world.Proc, t target.Target, from, to world.NodeID) (Evidence, error) {
	cutLink(t, from, to)
	err := transferPD(p, t, from, to)
	p.Sleep(transferCutDuration)
	undoKind(t, world.LinksCut)
	lost := rowOf(t).count(droppedMessages, 0)
	return Evidence{TookEffect: err == nil && lost > 0,
		Text: fmt.Sprintf("%s did not receive the transfer request; %s dropped",
			NameOf(t, to), phrase.Plural(lost, "message"))}, err
}

func randomTransferPD(g *generator) Fault {
	return transferPDFault{To: g.ordinal(), DropRequest: xrand.OneIn(g.rng, 3)}
}
