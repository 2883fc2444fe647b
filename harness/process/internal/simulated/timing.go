package simulated

import (
	"cmp"
	"fmt"
	"strconv"

	"ordeal/harness"
	"ordeal/world"
)

// Timing is the value of Variable. Its fields are those of the same name in harness.Config.
//
// The text of the guest's plan determines the name of its directory and its allocations, and thereby
// the whole run. Neither a cut nor a future may change the run before its time, so both bypass the
// plan.
type Timing struct {
	CutAt  world.Time
	Future harness.Future
}

// timingDigits is the length of each of the three numbers in the text of a Timing.
const timingDigits = 20

// String returns a text whose length is the same for all timings, so that the guest's memory has the
// same layout.
func (t Timing) String() (text string) {
	for _, number := range []uint64{uint64(t.CutAt), uint64(t.Future.At), t.Future.Seed} {
		text += fmt.Sprintf("%0*d", timingDigits, number)
	}
	return text
}

// ParseTiming parses the result of Timing.String. It allocates no memory for a valid text.
func ParseTiming(text string) (Timing, error) {
	if len(text) != 3*timingDigits {
		return Timing{}, fmt.Errorf("invalid %s %q", Variable, text)
	}
	cutAt, cutErr := strconv.ParseUint(text[:timingDigits], 10, 64)
	at, atErr := strconv.ParseUint(text[timingDigits:2*timingDigits], 10, 64)
	seed, seedErr := strconv.ParseUint(text[2*timingDigits:], 10, 64)
	future := harness.Future{At: world.Time(at), Seed: seed}
	return Timing{CutAt: world.Time(cutAt), Future: future}, cmp.Or(cutErr, atErr, seedErr)
}

// BeginFuture makes the host reseed the world with HostConfig.FutureSeed.
func (s *Conn) BeginFuture() {
	_, _ = s.call(request{Do: doBeginFuture}) // cannot fail
}
