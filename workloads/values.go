package workloads

import (
	"fmt"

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

// unpaddedValue returns a unique value without padding.
func (c *Ctx) unpaddedValue() string { return c.newValue(0 /* sizeMin */, 0 /* sizeMax */) }
