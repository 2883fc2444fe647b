package cases

import (
	"cmp"
	"context"
	"slices"

	"ordeal/harness"
	"ordeal/nemesis"
)

// A hold names its place by counting the operations of a function. An edit that adds or removes an earlier
// one, such as a lock, moves the hold out of the race. The hold still takes effect, and all attempts pass.

// skipShifts lists the numbers of operations by which such an edit is expected to move a place.
var skipShifts = []int{1, -1, 2, -2}

// withMovedHolds returns the timelines in which one hold that the failure needs has a neighboring place.
func (c *Case) withMovedHolds() (all []Timeline) {
	for _, shift := range skipShifts {
		for i, e := range c.Plan.Schedule {
			if moved, ok := moveHold(e.Fault, shift); ok && slices.Contains(c.Needs, nemesis.Text(e.Fault)) {
				all = append(all, c.WithFault(i, moved))
			}
		}
	}
	return all
}

// moveHold adds to the operations that a hold with a named place skips. It reports whether that is possible.
func moveHold(f nemesis.Fault, shift int) (_ nemesis.Fault, ok bool) {
	switch f := f.(type) {
	case nemesis.When:
		f.Fault, ok = moveHold(f.Fault, shift)
		return f, ok
	case nemesis.HoldGoroutine:
		skip := int(f.Skip) + shift
		f.Skip = uint64(max(0, skip))
		return f, f.Function != "" && skip >= 0
	}
	return f, false
}

// attemptMovedHolds spreads as many attempts as the timeline has had to pass over the results of
// withMovedHolds. Only their failures count, because their places need not exist.
func (k *asker) attemptMovedHolds(ctx context.Context) error {
	v := k.v
	moved := v.withMovedHolds()
	if len(moved) == 0 || v.failed != nil || v.other != nil || v.passes < v.needed {
		return nil
	}
	k.Status("holding the goroutine at neighboring places")
	attempts := func(yield func(harness.Config) bool) {
		for i := range v.needed {
			if !yield(moved[i%len(moved)].Attempt(3*firstAnswerAttempt + uint64(i)).Run()) {
				return
			}
		}
	}
	err := k.Runner.Each(ctx, attempts, func(_ int, s *harness.Summary) bool {
		v.spent += s.Cost()
		v.noteFailure(s, "an attempt with the hold at a neighboring place")
		return v.failed == nil
	})
	return cmp.Or(err, ctx.Err())
}
