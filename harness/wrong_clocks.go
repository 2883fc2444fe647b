package harness

import (
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Healing does not correct a clock, because most systems promise to serve with any offset. Some document a
// bound instead, so a failure to recover states that the clock of one of its nodes had jumped.

// notableJump is the smallest jump of a wall clock that such a failure mentions.
const notableJump = 100 * time.Millisecond

// clockWarnings returns a warning for each node of a failure of progress whose wall clock has jumped.
func (res *results) clockWarnings(v *checker.Violation, sum *Summary) (warnings []string) {
	if _, hasWallClocks := target.As[target.WallClocks](res.env.target); !hasWallClocks || !v.ConcernsProgress() {
		return nil
	}
	for _, n := range v.Objects().Nodes {
		if hasClockJumped(sum.Faults, n, sum.FailureTime()) {
			warnings = append(warnings, fmt.Sprintf("a clock has jumped: healing does not correct that of %s; "+
				"if the system requires synchronized clocks, declare a known failure with `earlier_fault: clock`",
				nemesis.NameOf(res.env.target, n)))
		}
	}
	return warnings
}

// hasClockJumped reports whether a node's clock has had a lasting jump of at least notableJump by a time.
func hasClockJumped(faults []world.FaultRecord, n world.NodeID, by world.Time) bool {
	isJump := func(i world.Impairment) bool {
		return i.Kind == world.ClockChanged && i.Node == n && i.Lasting && i.Delay() >= notableJump
	}
	return slices.ContainsFunc(faults, func(f world.FaultRecord) bool {
		return f.TookEffect && f.From() <= by && slices.ContainsFunc(f.Impairments, isJump)
	})
}
