package nemesis

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/world"
)

var pdTransfers = Family{
	Name: "pd-leader-transfer", About: "PD's leadership is transferred, or its members are changed", Weight: 1,
	storesMin: 1, needs: []Capability{needPD}, generate: randomTransferPD,
	forms: []form{
		{text: "pd-leader-transfer to({To})", prototype: TransferPD{}, needs: []Capability{needPDMembers}, about: "transfers PD's leadership to another member"},
		{text: "pd-leader-transfer to({To}) unheard", prototype: TransferPD{Unheard: true}, needs: []Capability{needPDMembers, needLinks},
			about: "the transferee does not receive the request, so the leader waits until it times out"},
		{text: "replace-member pd {Nodes}", prototype: ReplacePDMember{}, needs: []Capability{needPDRenewals},
			about: "adds a new member, then permanently removes the first of MEMBERS"},
		{text: "decommission pd {Nodes} [twice]", prototype: RemovePDMembers{}, needs: []Capability{needPDRemovals},
			about: "requests the removal of the first of MEMBERS even if others are down, and adds no replacement until all faults are healed. With twice, also requests that of the next member"},
	},
	in:    func(o Options) bool { return o.PDs > 1 },
	lacks: "2 members of the placement driver, but there is only 1",
}

// TransferPD transfers PD's leadership to another member.
type TransferPD struct {
	// To is an ordinal among the running followers.
	To uint64
	// Unheard temporarily drops the leader's messages to the transferee. The transferee never
	// campaigns, and the leader cannot write until it aborts the transfer.
	Unheard bool
}

// unheardFor is the duration of that cut, about one election timeout.
const unheardFor = 400 * time.Millisecond

// Apply requests the transfer and waits briefly for the new leader.
func (f TransferPD) Apply(p world.Proc, t Target) (Evidence, error) {
	before := pdLeader(t)
	if before == 0 {
		return skipped("the placement driver has no known leader")
	}
	others := upOnly(t, without(pdsOf(t), []world.NodeID{before}))
	if len(others) == 0 {
		return skipped("the placement driver has no other running member")
	}
	to := pick(others, f.To)
	if f.Unheard {
		return transferUnheard(p, t, before, to)
	}
	err := capability[PDMembers](t).TransferPD(p, to)
	if err != nil {
		err = fmt.Errorf("transfer pd from node %d to node %d: %w", before, to, err)
	}
	now := pdLeader(t)
	for poll := 0; err == nil && poll < settlePolls && (now == before || now == 0); poll++ {
		p.Sleep(settleEvery)
		now = pdLeader(t)
	}
	from := pdNames(t, []world.NodeID{before})
	if now == before || now == 0 {
		return Evidence{Text: "no member other than " + from + " is the leader yet"}, err
	}
	return withEffect("%s to %s", from, pdNames(t, []world.NodeID{now})), err
}

func transferUnheard(p world.Proc, t Target, from, to world.NodeID) (Evidence, error) {
	cut := messagesCut(t)
	capability[Links](t).Cut(from, to)
	err := capability[PDMembers](t).TransferPD(p, to)
	if err != nil {
		err = fmt.Errorf("transfer pd from node %d to node %d: %w", from, to, err)
	}
	p.Sleep(unheardFor)
	capability[Links](t).Uncut(from, to)
	lost := messagesCut(t) - cut
	return Evidence{TookEffect: err == nil && lost > 0,
		Text: fmt.Sprintf("%s did not receive the transfer request; %s cut",
			pdNames(t, []world.NodeID{to}), Plural(lost, "message"))}, err
}

const renewPDOdds = 3

// randomTransferPD replaces a member instead, one time in renewPDOdds, if the target supports it and
// the other members can form a quorum.
func randomTransferPD(d *generator) Fault {
	if d.opts.PDs > 2 && d.opts.missing(ReplacePDMember{}) == "" && d.rng.IntN(renewPDOdds) == 0 {
		return ReplacePDMember{d.member(1, 2, 0)}
	}
	return TransferPD{To: d.ordinal(), Unheard: d.rng.IntN(3) == 0}
}

// ReplacePDMember adds a new PD member and, once it is a voter, permanently removes an old one.
type ReplacePDMember struct {
	// Nodes selects the member to remove. If it selects several, the first is used.
	Nodes PDSelector
}

// Apply starts the replacement and waits briefly for it to finish. If other faults prevent
// consensus, it finishes after all faults are healed.
func (f ReplacePDMember) Apply(p world.Proc, t Target) (Evidence, error) {
	nodes, why := f.Nodes.resolve(t)
	if why != "" {
		return skipped("%s", why)
	}
	left := pdNames(t, nodes[:1])
	came, why, err := capability[PDRenewals](t).ReplacePDMember(p, nodes[0])
	switch {
	case err != nil:
		return Evidence{}, fmt.Errorf("replace %s: %w", left, err)
	case came == 0:
		return skipped("%s", why)
	case why != "":
		return withEffect("the replacement of %s has started but not finished: %s", left, why), nil
	case slices.Contains(pdsOf(t), nodes[0]):
		return withEffect("a new member joined the placement driver, which was missing one"), nil
	}
	return withEffect("%s was replaced by a new member of the placement driver", left), nil
}

// RemovePDMembers simulates a careless administrator, who requests the permanent removal of a PD
// member even if others are down, and adds no replacement. PD may reject the request.
type RemovePDMembers struct {
	// Nodes selects the member. If it selects several, the first is used.
	Nodes PDSelector
	// Twice also requests the removal of the next member, without waiting for the first response.
	Twice bool
}

// Apply requests the removal. The fault takes effect if a member is removed.
func (f RemovePDMembers) Apply(p world.Proc, t Target) (Evidence, error) {
	nodes, why := f.Nodes.resolve(t)
	if why != "" {
		return skipped("%s", why)
	}
	all := pdsOf(t)
	nodes = nodes[:1]
	if f.Twice && len(all) > 1 {
		nodes = []world.NodeID{nodes[0], all[(slices.Index(all, nodes[0])+1)%len(all)]}
	}
	who := pdNames(t, nodes)
	left, why := capability[PDRemovals](t).RemovePDMembers(p, nodes)
	if left == 0 {
		return withoutEffect("removal of %s from the placement driver failed: %s", who, why), nil
	}
	return withEffect("requested the removal of %s from the placement driver; %s removed", who, Plural(uint64(left), "member")), nil
}

const (
	// carelessGap is the mean time between removal requests. One run in carelessOdds has them.
	carelessGap  = 3 * time.Second
	carelessOdds = 2
	// carelessStream separates their random stream from that of other faults.
	carelessStream = 0xca4e1e55
	// Bounds on how long another member is unavailable. The request may come at any point in that
	// time, even before the leader has noticed.
	missingMin, missingMax = time.Second, 3 * time.Second
)

// pdRemovals generates removals of PD members, mostly while another member is unavailable. others
// is the number of faults already in the schedule.
func (d *generator) pdRemovals(enabled []Family, others int) (s Schedule) {
	for _, name := range []string{pdKills.Name, pdTransfers.Name} {
		if !slices.ContainsFunc(enabled, func(f Family) bool { return f.Name == name }) {
			return nil
		}
	}
	if d.opts.PDs < 3 || d.opts.Light || d.pace != simTimeScale || d.opts.missing(RemovePDMembers{}) != "" {
		return nil
	}
	d.rng = rand.New(rand.NewPCG(d.rng.Uint64(), carelessStream))
	if d.rng.IntN(carelessOdds) > 0 {
		return nil
	}
	gap := max(carelessGap, d.end/scenariosUsual)
	for at := d.gap(gap / 2); at < d.end && others+len(s)+entriesAtOnce <= generatedMax; at += d.gap(gap) {
		s = append(s, d.order(at)...)
	}
	return s
}

// order generates a removal request and, usually, a fault that makes it dangerous by making another
// member unavailable.
func (d *generator) order(at time.Duration) (s Schedule) {
	n := d.ordinal()
	missing, order := Entry{}, RemovePDMembers{PDSelector{PDAny, n + 1 + d.rng.Uint64N(2)}, d.rng.IntN(4) == 0}
	switch one := (PDSelector{PDAny, n}); d.weighted([]float64{1, 3, 1, 3}) {
	case 0:
		return Schedule{{At: at, Fault: order}}
	case 1:
		missing = d.entryOf(at, missingMin, missingMax, KillPD{one})
	case 2:
		missing = d.entryOf(at, missingMin, missingMax, PDPartition{Nodes: one, Members: true})
	case 3:
		missing = d.entryOf(at, missingMin, missingMax, WipePD{one})
	}
	d.lasting = append(d.lasting, missing)
	late := time.Duration(d.rng.Float64() * float64(missing.For)).Truncate(time.Millisecond)
	return Schedule{missing, {At: at + late, Fault: order}}
}
