package invariants

import (
	"ordeal/checker"
	"ordeal/internal/kv/event"
	"ordeal/internal/phrase"
)

var checkAdminReply = newCheck("admin request acknowledged too early",
	"A request to change a region is acknowledged only after the change has been applied.")

func init() { register(watchAdminReplies) }

// watchAdminReplies checks that the epoch in each response is one that some store has applied.
func watchAdminReplies(ob *Observer) {
	// A change that is only proposed could be lost in a leader change.
	event.On(&ob.AdminReplied, func(e event.AdminReplied) {
		ob.countCheck(checkAdminReply)
		id := e.Region.GetId()
		epoch := epochOf(e.Region)
		if r := ob.regions[id]; r != nil && r.mayHaveApplied(epoch) {
			return
		}
		ob.fail(checkAdminReply,
			ob.eventNow("an admin request for %s was acknowledged with epoch (%s)", phrase.Region(id), epoch),
			untimedEvent("no store had applied the change yet"))
	})
}

// mayHaveApplied reports whether some store has applied an epoch of the region, or the epoch is
// older than the recorded history.
func (r *regionModel) mayHaveApplied(epoch checker.Epoch) bool {
	_, rangeKnown := r.ranges.find(epoch.Version)
	_, membersKnown := r.members.find(epoch.ConfVer)
	if rangeKnown && membersKnown {
		return true
	}
	// Ranges and members are recorded together, so both are empty or neither is.
	if len(r.ranges.keys) == 0 {
		return true
	}
	return epoch.Version < r.ranges.keys[0] || epoch.ConfVer < r.members.keys[0]
}
