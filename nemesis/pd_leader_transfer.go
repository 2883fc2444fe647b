package nemesis

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/world"
)

var pdTransfers = Family{
	Name:      "pd-leader-transfer",
	About:     "PD's leadership is transferred, or its members are changed",
	Weight:    1,
	storesMin: 1,
	needs:     []Capability{needPD},
	generate:  randomTransferPD,
	forms: []form{
		{
			text:      "pd-leader-transfer to({To})",
			prototype: TransferPD{},
			needs:     []Capability{needPDMembers},
			about:     "transfers PD's leadership to another member",
		},
		{
			text:      "pd-leader-transfer to({To}) unheard",
			prototype: TransferPD{DropRequest: true},
			needs:     []Capability{needPDMembers, needLinks},
			about:     "drops the transfer request to the new leader, so that the transfer times out",
		},
		{
			text:      "replace-member pd {Nodes:members}",
			prototype: ReplacePDMember{},
			needs:     []Capability{needPDFaults},
			about:     "adds a new member, then permanently removes the first of MEMBERS",
		},
		{
			text:      "decommission pd {Nodes:members} [twice]",
			prototype: RemovePDMembers{},
			needs:     []Capability{needPDFaults},
			about: "requests the removal of the first of MEMBERS even if others are down, and adds no " +
				"replacement until all faults are healed. With twice, also requests the removal of " +
				"the next member",
		},
	},
	precondition:     func(o Options) bool { return o.PDs > 1 },
	preconditionText: "2 members of the placement driver, but there is only 1",
}

// TransferPD transfers PD's leadership to another member.
type TransferPD struct {
	// To is an index into the running followers, modulo their number.
	To uint64
	// DropRequest temporarily drops the leader's messages to the transferee. The transferee never
	// campaigns, and the leader cannot write until it aborts the transfer.
	DropRequest bool
}

// transferCutDuration is how long TransferPD.DropRequest drops the leader's messages. It is about
// one election timeout.
const transferCutDuration = 400 * time.Millisecond

// apply requests the transfer and waits briefly for the new leader.
func (f TransferPD) apply(p world.Proc, t Target) (Evidence, error) {
	before := selectPDLeader(t)
	others := nonEmpty(upOnly(t, without(pdsOf(t), []world.NodeID{before})),
		"the placement driver has no other running member")
	to := pick(others, f.To)
	if f.DropRequest {
		return transferWithDroppedRequest(p, t, before, to)
	}
	err := transferPD(p, t, before, to)
	now := pdLeader(t)
	for poll := 0; err == nil && poll < settlePolls && (now == before || now == 0); poll++ {
		p.Sleep(settleInterval)
		now = pdLeader(t)
	}
	from := pdNames(t, []world.NodeID{before})
	if now == before || now == 0 {
		return Evidence{Text: "PD leadership has not moved from " + from + " yet"}, err
	}
	return withEffect("PD leadership moved from %s to %s", from, pdNames(t, []world.NodeID{now})), err
}

// transferPD requests the transfer, and does not wait for it. from appears only in the error.
func transferPD(p world.Proc, t Target, from, to world.NodeID) error {
	return wrapf(capability[PDMembers](t).TransferPD(p, to), "transfer pd from node %d to node %d", from, to)
}

// transferWithDroppedRequest cuts the link from the leader to the transferee during a transfer. The
// family has no heal, so the link is restored here.
func transferWithDroppedRequest(p world.Proc, t Target, from, to world.NodeID) (Evidence, error) {
	cut := messagesCut(t)
	capability[Links](t).Cut(from, to)
	err := transferPD(p, t, from, to)
	p.Sleep(transferCutDuration)
	capability[Links](t).Uncut(from, to)
	lost := messagesCut(t) - cut
	return Evidence{TookEffect: err == nil && lost > 0,
		Text: fmt.Sprintf("%s did not receive the transfer request; %s dropped",
			pdNames(t, []world.NodeID{to}), Plural(lost, "message"))}, err
}

// One in replacePDOdds faults of the family replaces a member.
const replacePDOdds = 3

// randomTransferPD returns a transfer of PD's leadership. With probability 1/replacePDOdds it
// returns a member replacement instead, provided that the target supports replacements and the
// other members can form a quorum.
func randomTransferPD(d *generator) Fault {
	if d.opts.PDs > 2 && d.opts.unsupportedReason(ReplacePDMember{}) == "" && d.rng.IntN(replacePDOdds) == 0 {
		return ReplacePDMember{d.randomPDSelector(1, 2, 0)}
	}
	return TransferPD{To: d.ordinal(), DropRequest: d.rng.IntN(3) == 0}
}

// ReplacePDMember adds a new PD member and, once it is a voter, permanently removes an old one.
type ReplacePDMember struct {
	// Nodes selects the member to remove. If it selects several, the first is used.
	Nodes Selector
}

// apply starts the replacement and waits briefly for it to finish. If other faults prevent
// consensus, it finishes after all faults are healed.
func (f ReplacePDMember) apply(p world.Proc, t Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	left := pdNames(t, nodes[:1])
	added, why, err := capability[PDFaults](t).ReplacePDMember(p, nodes[0])
	switch {
	case err != nil:
		return Evidence{}, fmt.Errorf("replace %s: %w", left, err)
	case added == 0:
		skipf("%s", why)
	case why != "":
		return withEffect("the replacement of %s has started but not finished: %s", left, why), nil
	case slices.Contains(pdsOf(t), nodes[0]):
		return withEffect("a new member joined the placement driver to replace a previously removed member"), nil
	}
	return withEffect("%s was replaced by a new member of the placement driver", left), nil
}

// RemovePDMembers simulates a careless administrator, who requests the permanent removal of a PD
// member even if others are down, and adds no replacement. PD may reject the request.
type RemovePDMembers struct {
	// Nodes selects the member. If it selects several, the first is used.
	Nodes Selector
	// Twice also requests the removal of the next member, without waiting for the first response.
	Twice bool
}

// apply requests the removal. The fault takes effect if a member is removed.
func (f RemovePDMembers) apply(p world.Proc, t Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)[:1]
	all := pdsOf(t)
	if f.Twice && len(all) > 1 {
		nodes = []world.NodeID{nodes[0], all[(slices.Index(all, nodes[0])+1)%len(all)]}
	}
	who := pdNames(t, nodes)
	left, why := capability[PDFaults](t).RemovePDMembers(p, nodes)
	if left == 0 {
		return withoutEffect("removal of %s from the placement driver failed: %s", who, why), nil
	}
	return withEffect("requested the removal of %s from the placement driver; %s removed",
		who, Plural(uint64(left), "member")), nil
}

const (
	// pdRemovalGap is the mean time between removal requests. One run in pdRemovalOdds includes
	// such requests.
	pdRemovalGap  = 3 * time.Second
	pdRemovalOdds = 2
	// pdRemovalStream separates the random stream for removals from the stream for other faults.
	pdRemovalStream = 0xca4e1e55
	// Bounds on how long another member is unavailable. The request may come at any point in that
	// time, even before the leader has noticed.
	pdOutageMin, pdOutageMax = time.Second, 3 * time.Second
)

// pdRemovals generates removals of PD members, mostly while another member is unavailable. others
// is the number of faults already in the schedule.
func (g *generator) pdRemovals(enabled []Family, others int) (s Schedule) {
	supported := includes(enabled, pdKills.Name, pdTransfers.Name) && g.opts.unsupportedReason(RemovePDMembers{}) == ""
	if !supported || g.opts.PDs < 3 || g.opts.Light {
		return nil
	}
	g.rng = rand.New(rand.NewPCG(g.rng.Uint64(), pdRemovalStream))
	if g.rng.IntN(pdRemovalOdds) > 0 {
		return nil
	}
	gap := max(pdRemovalGap, g.end/expectedScenariosMax)
	for at := g.gap(gap / 2); at < g.end && others+len(s)+entryBatchMax <= generatedMax; at += g.gap(gap) {
		s = append(s, g.pdRemovalEntries(at)...)
	}
	return s
}

// pdRemovalEntries generates a removal request and, usually, a fault that makes it dangerous by
// making another member unavailable.
func (g *generator) pdRemovalEntries(at time.Duration) (s Schedule) {
	n := g.ordinal()
	// The member to remove differs from the unavailable one, so that the quorum is at risk.
	removed := PDMember(n + 1 + g.rng.Uint64N(2))
	order := RemovePDMembers{Nodes: removed, Twice: g.rng.IntN(4) == 0}
	one := PDMember(n)
	outages := []Fault{nil, Kill{one}, pdPartition(one, true, 0), WipePD{one}}
	outage := outages[g.weightedIndex([]float64{1, 3, 1, 3})]
	if outage == nil {
		return Schedule{{At: at, Fault: order}}
	}
	missing := g.timedEntry(at, pdOutageMin, pdOutageMax, outage)
	g.timedEntries = append(g.timedEntries, missing)
	late := time.Duration(g.rng.Float64() * float64(missing.For)).Truncate(time.Millisecond)
	return Schedule{missing, {At: at + late, Fault: order}}
}
