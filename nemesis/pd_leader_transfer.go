package nemesis

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var pdTransfers = Variant{
	Name:      "transfer-leader/pd",
	About:     "PD's leadership is transferred",
	weight:    1.5,
	busy:      350 * time.Millisecond,
	storesMin: 1,
	needs:     []requirement{needPD},
	generate:  randomTransferPD,
	traits:    changesReplicas,
	forms: []form{
		{
			text:      "pd-leader-transfer to({To})",
			prototype: transferPDFault{},
			needs:     []requirement{needPDMembers},
			about:     "transfers PD's leadership to another member",
			step:      "transfers {Service}'s leadership[ to {To}]",
		},
		{
			text:      "pd-leader-transfer to({To}) unheard",
			prototype: transferPDFault{DropRequest: true},
			needs:     []requirement{needPDMembers, needLinks},
			about:     "drops the transfer request to the new leader, so that the transfer times out",
			step:      "starts to transfer {Service}'s leadership[ to {To}], and drops the request",
		},
	},
	precondition:     func(o Options) bool { return o.PDs > 1 },
	preconditionText: "2 members of PD or another service, but there is only 1",
}

var pdMemberChanges = Variant{
	Name:      "member/pd",
	About:     "a PD member is replaced or removed",
	weight:    1.5,
	busy:      350 * time.Millisecond,
	storesMin: 1,
	needs:     []requirement{needPD},
	generate:  randomPDMemberChange,
	traits:    changesReplicas,
	forms: []form{
		{
			text:      "replace-member pd {Nodes:members}",
			prototype: replacePDMember{},
			needs:     []requirement{needPDFaults},
			about:     "adds a new member, then permanently removes the first of MEMBERS",
			step:      "adds a new {Service} member, and then permanently removes {Nodes}",
		},
		{
			text:      "decommission pd {Nodes:members} [twice]",
			prototype: removePDMembers{},
			needs:     []requirement{needPDFaults},
			about: "requests the removal of the first of MEMBERS even if others are down, and adds no " +
				"replacement until all faults are healed. With twice, also requests the removal of " +
				"the next member",
			step: "requests the removal of {Nodes}[ and of the next {Service} member{Twice}]",
		},
	},
	precondition:     hasSparePDMember,
	preconditionText: sparePDMemberText,
}

// transferPDFault transfers PD's leadership to another member.
type transferPDFault struct {
	// To is an index into the running followers, modulo their number.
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
	others := nonEmpty(upOnly(t, filter(pdsOf(t), isPeer)), "%s has no other running member", pdName(t))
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
			NameOf(t, to), Plural(lost, "message"))}, err
}

// randomPDMemberChange replaces a member twice as often as it removes one.
func randomPDMemberChange(g *generator) Fault {
	if xrand.OneIn(g.rng, 3) {
		members := g.randomPDSelector(pdWeights{leader: 1, one: 4})
		return removePDMembers{Nodes: members, Twice: xrand.OneIn(g.rng, 4)}
	}
	return replacePDMember{g.randomPDSelector(pdWeights{leader: 1, one: 2})}
}

// randomTransferPD drops the request in a third of the transfers.
func randomTransferPD(g *generator) Fault {
	return transferPDFault{To: g.ordinal(), DropRequest: xrand.OneIn(g.rng, 3)}
}

// replacePDMember adds a new PD member and, once it is a voter, permanently removes an old one.
type replacePDMember struct {
	// Nodes selects the member to remove. If it selects several, the first is used.
	Nodes Selector
}

// apply starts the replacement and waits briefly for it to finish. If other faults prevent
// consensus, it finishes after all faults are healed.
func (f replacePDMember) apply(p world.Proc, t target.Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	oldName := NameOf(t, nodes[0])
	added, why, err := capability[target.Losses](t).ReplacePDMember(p, f.Nodes.narrow(t, nodes[0]))
	switch {
	case err != nil:
		return Evidence{}, fmt.Errorf("replace %s: %w", oldName, err)
	case added == 0:
		skipf("%s", why)
	case why != "":
		return withEffect("the replacement of %s has started but not finished: %s", oldName, why), nil
	case slices.Contains(pdsOf(t), nodes[0]):
		return withEffect("a new member joined the placement driver to replace a previously removed member"), nil
	}
	return withEffect("%s was replaced by a new member of the placement driver", oldName), nil
}

// removePDMembers simulates a careless administrator, who requests the permanent removal of a PD
// member even if others are down, and adds no replacement. PD may reject the request.
type removePDMembers struct {
	// Nodes selects the member. If it selects several, the first is used.
	Nodes Selector
	// Twice also requests the removal of the next member, without waiting for the first response.
	Twice bool
}

// apply requests the removal. The fault takes effect if a member is removed.
func (f removePDMembers) apply(p world.Proc, t target.Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)[:1]
	f.Nodes.note(t, nodes)
	all := pdsOf(t)
	if f.Twice && len(all) > 1 {
		nodes = []world.NodeID{nodes[0], all[(slices.Index(all, nodes[0])+1)%len(all)]}
	}
	who := formatNodes(t, nodes)
	removed, why := capability[target.Losses](t).RemovePDMembers(p, nodes)
	if removed == 0 {
		return withoutEffect("removal of %s from the placement driver failed: %s", who, why), nil
	}
	return withEffect("requested the removal of %s from the placement driver; %s removed",
		who, Plural(uint64(removed), "member")), nil
}
