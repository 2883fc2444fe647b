package invariants

import (
	"ordeal/internal/event"
	"ordeal/internal/proto/region"
)

var checkSplitJoint = newCheck("split in a joint configuration",
	"A region does not split during a membership change.")

func watchSplits(v *Observer) {
	// A new region would inherit the joint configuration, and nothing would ever make the region
	// leave it.
	v.Split.On(func(e event.Split) {
		for _, r := range e.Parts {
			v.countCheck(checkSplitJoint)
			if region.IsJoint(r) {
				v.fail(checkSplitJoint, untimedEvent("a region on store %d entered a joint configuration", e.Store),
					v.eventNow("the region split before leaving the joint configuration, so new region %d started in a joint configuration", r.GetId()))
			}
		}
	})
}
