package invariants

import (
	"ordeal/internal/event"
	"ordeal/world/phrase"
)

var checkAdminReply = newCheck("admin request acknowledged too early",
	"A request to change a region is acknowledged only after the change has been applied.")

func watchAdminReplies(v *Observer) {
	// A change that is only proposed could be lost in a leader change.
	v.AdminReplied.On(func(e event.AdminReplied) {
		v.countCheck(checkAdminReply)
		id, at := e.Region.GetId(), epochOf(e.Region)
		if r := v.regions[id]; r != nil {
			_, rangeKnown := r.ranges.find(at.Version)
			_, membersKnown := r.members.find(at.ConfVer)
			if rangeKnown && membersKnown || len(r.ranges.keys) == 0 || at.Version < r.ranges.keys[0] || at.ConfVer < r.members.keys[0] {
				return // applied, or older than the recorded history
			}
		}
		v.fail(checkAdminReply, v.eventNow("an admin request for %s was acknowledged with epoch (%s)", phrase.Region(id), at),
			untimedEvent("no store had applied the change yet"))
	})
}
