package simtest

import (
	"errors"
	"slices"

	"ordeal/cluster"
	"ordeal/internal/proto/ordealpb"
	"ordeal/system/kvclient"
	"ordeal/world"
)

var checkPolicyOutcome = phaseCheck("a change of rules takes effect though reported as not executed",
	"A client reports a change as not executed only if no attempt can have been.")

// Clients of PD know the addresses of its members, not always which one leads. And a lost
// answer leaves open whether a request was carried out.

const (
	// isolateEvery: in one run of so many a PD member is cut off from the others, but not from clients.
	isolateEvery = 3
	// unansweredChanges is how many policy changes are made whose answers get lost.
	unansweredChanges = 3
)

// askIsolatedPDMember cuts the member that clients try first off from the others, until it neither leads nor knows a
// leader. A new client must then try the next member.
func (r *run) askIsolatedPDMember() {
	all := r.cluster.PDs()
	if len(all) == 1 || r.cfg.draws()%isolateEvery != 0 || slices.ContainsFunc(all, r.cluster.Barred) {
		return
	}
	for _, n := range all[1:] {
		r.cluster.Cut(all[0], n)
		r.cluster.Cut(n, all[0])
	}
	r.advance(restartLossTicks * r.knobs.pdGroup.tick)
	r.askPD(func(p world.Proc) error {
		_, err := r.cluster.Client(p).Policy(&ordealpb.PolicyRequest{})
		return err
	})
	r.cluster.HealNetwork()
}

// changePolicyUnanswered changes PD's rules while the answers get lost. A client with a short timeout must not report
// "not executed" for a change that took effect.
func (r *run) changePolicyUnanswered() {
	if r.knobs.opTimeout == 0 {
		return
	}
	for range unansweredChanges {
		r.countChecks(checkPolicyOutcome, 1)
		r.askPD(func(p world.Proc) error {
			cl := r.cluster.Client(p)
			is, err := cl.Policy(&ordealpb.PolicyRequest{})
			if err != nil {
				return err
			}
			is.GetRules().HotBytes++
			r.cluster.Cut(r.cluster.PDLeader(), cluster.SetupNode)
			_, said := cl.Policy(&ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Rules{Rules: is.GetRules()}})
			r.cluster.HealNetwork()
			now, err := cl.Policy(&ordealpb.PolicyRequest{})
			if err == nil && errors.Is(said, kvclient.ErrNotExecuted) &&
				now.GetRules().GetHotBytes() == is.GetRules().GetHotBytes() {
				r.violate(checkPolicyOutcome, "a change of PD's rules took effect, but the client got: %v", said)
			}
			return err
		})
	}
}
