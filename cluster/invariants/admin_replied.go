package invariants

import (
	"ordeal/internal/event"
	"ordeal/world/phrase"
)

var checkAdminReply = newCheck("admin request acknowledged too early",
	"A request to change a region is acknowledged only after the change has been applied.")

// watchAdminReplies checks that the epoch in each response is one that some store has applied.
func watchAdminReplies(v *Observer) {
	// A change that is only proposed could be lost in a leader change.
	v.AdminReplied.On(func(e event.AdminReplied) {
		v.countCheck(checkAdminReply)
		id := e.Region.GetId()
		at := epochOf(e.Region)
		if r := v.regions[id]; r != nil {
			_, rangeKnown := r.ranges.find(at.Version)
			_, membersKnown := r.members.find(at.ConfVer)
			if rangeKnown && membersKnown {
				return // applied
			}
			if len(r.ranges.keys) == 0 || at.Version < r.ranges.keys[0] || at.ConfVer < r.members.keys[0] {
				return // older than the recorded history
			}
		}
		v.fail(checkAdminReply,
			v.eventNow("an admin request for %s was acknowledged with epoch (%s)", phrase.Region(id), at),
			untimedEvent("no store had applied the change yet"))
	})
}
