package workloads

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"ordeal/internal/xrand"
	"ordeal/workloads/internal/padding"
)

// newValue returns a unique value made of the client ID and the operation's index, such as c3-17.
// It is padded to a random size between sizeMin and sizeMax, or to sizeMin if sizeMax is not
// larger.
func (c *Ctx) newValue(sizeMin, sizeMax int) string {
	tag := fmt.Sprintf("c%d-%d", c.ID, c.Rec.Len())
	if c.Transcript != nil && c.Transcript.script != nil {
		tag += "f" // the script may have the same tag
	}
	size := sizeMin
	if sizeMax > sizeMin {
		size += c.Rand.IntN(sizeMax - sizeMin + 1)
	}
	if c.Knobs.ValueLimit > 0 {
		size = min(size, c.Knobs.ValueLimit)
	}
	return padding.Pad(tag, size)
}

// value calls newValue with the sizes from the knobs.
func (c *Ctx) value() string {
	if size, ok := c.largeSize(); ok {
		return c.newValue(size, size)
	}
	return c.newValue(c.Knobs.ValueMin, c.Knobs.ValueMax)
}

func (c *Ctx) unpaddedValue() string { return c.newValue(0 /* sizeMin */, 0 /* sizeMax */) }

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
	k.WaveKeys = cmp.Or(k.WaveKeys, waveKeys)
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
