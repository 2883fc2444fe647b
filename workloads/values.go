package workloads

import (
	"fmt"
	"strconv"
	"strings"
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
	return pad(tag, size)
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

// pad extends tag to size bytes by appending a "+" and then repetitions of tag.
func pad(tag string, size int) string {
	fill := size - len(tag) - 1
	if fill <= 0 {
		return tag
	}
	return tag + "+" + strings.Repeat(tag, fill/len(tag)+1)[:fill]
}

// short returns the abbreviated form of a value that is recorded in the history: intact padding is
// replaced by its length. Corrupted values and values that no client wrote are returned unchanged.
// For example, "c3-17+c3-17c3" becomes "c3-17+7".
func short(value string) string {
	tag, filling, padded := strings.Cut(value, "+")
	if !padded || tag == "" || !repeats(filling, tag) {
		return value
	}
	return fmt.Sprintf("%s+%d", tag, len(filling))
}

// long is the inverse of short.
func long(value string) string {
	tag, length, _ := strings.Cut(value, "+")
	fill, err := strconv.Atoi(length)
	if err != nil || tag == "" {
		return value
	}
	return pad(tag, len(tag)+1+fill)
}

// repeats reports whether filling consists of repetitions of tag, of which the last may be cut
// short. An empty filling does not.
func repeats(filling, tag string) bool {
	if len(filling) <= len(tag) {
		return filling != "" && strings.HasPrefix(tag, filling)
	}
	// A string has the period n if it is unchanged by a shift of n bytes.
	shifted, startsWithTag := strings.CutPrefix(filling, tag)
	return startsWithTag && strings.HasPrefix(filling, shifted)
}
