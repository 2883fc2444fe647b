package register

import (
	"fmt"
	"math"
	"slices"

	"ordeal/world"
)

// Verifier checks that an order of steps is a linearization. It reuses its scratch memory between
// calls.
type Verifier struct {
	// used is a bit set of the steps that the order has listed so far.
	used []uint64
}

// wordBits is the number of bits in an element of Verifier.used.
const wordBits = 64

// isUsed reports whether the order has listed step i.
func (v *Verifier) isUsed(i int) bool { return v.used[i/wordBits]&(1<<(i%wordBits)) != 0 }

// Verify returns nil if order, a list of indexes into steps, is a linearization, and an error
// otherwise. In a linearization, each step can be assigned an instant within its interval such that
// the instants do not decrease, and applying the steps in order to an initially absent register
// yields all their responses. Steps of unknown outcome may be omitted.
//
// Verify is independent of how the order was found, and takes linear time.
func (v *Verifier) Verify(steps []KeyStep, order []int32) error {
	words := (len(steps) + wordBits - 1) / wordBits
	v.used = slices.Grow(v.used[:0], words)[:words]
	clear(v.used)

	state := Absent
	now := world.Time(math.MinInt64)
	for n, i := range order {
		if i < 0 || int(i) >= len(steps) || v.isUsed(int(i)) {
			return fmt.Errorf("position %d: step %d is out of range or repeated", n, i)
		}
		v.used[i/wordBits] |= 1 << (i % wordBits)
		s := &steps[i]
		// The step cannot take effect before any preceding step was invoked.
		now = max(now, s.Call)
		if s.Certain && s.Ret < now {
			return fmt.Errorf("position %d: step %d returned at %s, before %s", n, i, s.Ret, now)
		}
		ok, next := s.Apply(state)
		if !ok {
			return fmt.Errorf("position %d: step %d cannot be applied to value %d", n, i, state)
		}
		state = next
	}

	for i := range steps {
		if steps[i].Certain && !v.isUsed(i) {
			return fmt.Errorf("order lacks step %d", i)
		}
	}
	return nil
}
