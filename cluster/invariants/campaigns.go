package invariants

import (
	"ordeal/internal/event"
)

var checkCampaigns = newCheck("disruptive elections",
	"A peer that cannot win does not start an election: it runs a pre-vote first.")

// campaignsMax is the number of consecutive elections that a peer may lose while no other peer
// campaigns and the cluster is healthy. With pre-vote, a peer that cannot win does not campaign.
// Votes can still be lost on lossy links or delayed by slow disks, because unlike pre-votes they
// are synced before they are sent.
const campaignsMax = 12

func watchCampaigns(v *Observer) {
	v.Campaigned.On(func(e event.Campaigned) {
		p := v.peer(e.Store, e.Region)
		if e.Term <= p.campaignTerm || v.View != nil && !v.View.Healthy() {
			return
		}
		p.campaignTerm = e.Term
		v.countCheck(checkCampaigns)
		if p.lostElections++; p.lostElections == campaignsMax {
			v.fail(checkCampaigns,
				untimedEvent("store %d could not win an election in region %d", e.Store, e.Region),
				v.eventNow("the store kept campaigning, reaching term %d; each campaign deposes the leader", e.Term))
		}
	})
	v.HardState.On(func(e event.HardState) {
		if p := v.peer(e.Store, e.Region); e.Term != p.campaignTerm {
			p.lostElections = 0
		}
	})
	v.Elected.On(func(e event.Elected) { v.peer(e.Store, e.Region).lostElections = 0 })
}
