package workloads

import (
	"math"
	"math/rand/v2"
	"time"

	"ordeal/internal/xrand"
)

// A storage engine has different code for a record that spans pages, for a full bucket of a hash table,
// and for the time after its last write. Small values on a few busy keys reach none of it, but are the
// cheapest way to find races. Each run therefore chooses its data.

const (
	// subPageBytes is the size of values that often cross a page boundary, but never fill a page.
	subPageBytes = 2000
	// largeValueMin is the lower end of the log-uniform sizes.
	largeValueMin = 8
	// A run may write largeBytesInitial bytes of large values, and largeBytesPerSecond more for each second
	// of its clock. Beyond that its values are small, which bounds its cost and the size of its data.
	largeBytesInitial   = 4 << 20
	largeBytesPerSecond = 2 << 20

	// The bounds of Knobs.WaveKeys.
	waveKeysMin = 400
	waveKeysMax = 4000

	// In one of idleOdds runs, all clients pause together for a part of each period.
	idleOdds      = 4
	idlePeriodMin = 500 * time.Millisecond
	idlePeriodMax = 4 * time.Second
	idleDivisor   = 3
)

// WithRandomData returns k with random choices for the size of the values, the number of keys, and the
// pauses of all clients. It keeps those that k has already. No value will exceed valueBytesMax, unless its
// unique tag does.
func (k Knobs) WithRandomData(r *rand.Rand, valueBytesMax int) Knobs {
	largeMax := xrand.Pick(r, 0, 0, 0, subPageBytes, valueBytesMax, valueBytesMax)
	waveKeys := xrand.Pick(r, 0, logUniform(r, waveKeysMin, waveKeysMax))
	idlePeriod := time.Duration(logUniform(r, int(idlePeriodMin), int(idlePeriodMax))).Round(time.Millisecond)
	idles := xrand.OneIn(r, idleOdds)

	k.ValueLimit = valueBytesMax
	if k.LargeValueMax == 0 && k.ValueMax == 0 {
		k.LargeValueMax = largeMax
	}
	if k.WaveKeys == 0 {
		k.WaveKeys = waveKeys
	}
	if k.PauseEvery == 0 && idles {
		k.PauseEvery = idlePeriod
		k.PauseFor = idlePeriod / idleDivisor
	}
	return k
}

// logUniform returns a number between two positive bounds. Each order of magnitude is equally likely.
func logUniform(r *rand.Rand, low, high int) int {
	return int(float64(low) * math.Pow(float64(high)/float64(low), r.Float64()))
}

// largeSize returns the size of the next value, unless the run has no large values or has written too many.
func (c *Ctx) largeSize() (size int, ok bool) {
	allowed := largeBytesInitial + int64(time.Duration(c.Proc.Now()).Seconds()*largeBytesPerSecond)
	if c.Knobs.LargeValueMax == 0 || c.Keys.largeBytes > allowed {
		return 0, false
	}
	size = logUniform(c.Rand, largeValueMin, c.Knobs.LargeValueMax)
	c.Keys.largeBytes += int64(size)
	return size, true
}
