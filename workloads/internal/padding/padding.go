// Package padding extends unique values to any size, and abbreviates them again for the history.
// The history therefore stays small, and still shows a value whose padding was corrupted.
package padding

import (
	"fmt"
	"strconv"
	"strings"
)

// Pad extends tag to size bytes by appending a "+" and then repetitions of tag.
func Pad(tag string, size int) string {
	fill := size - len(tag) - 1
	if fill <= 0 {
		return tag
	}
	return tag + "+" + strings.Repeat(tag, fill/len(tag)+1)[:fill]
}

// Abbreviate returns the abbreviated form of a value that is recorded in the history: intact padding is
// replaced by its length. Corrupted values and values that no client wrote are returned unchanged.
// For example, "c3-17+c3-17c3" becomes "c3-17+7".
func Abbreviate(value string) string {
	tag, filling, padded := strings.Cut(value, "+")
	if !padded || tag == "" || !repeats(filling, tag) {
		return value
	}
	return fmt.Sprintf("%s+%d", tag, len(filling))
}

// Expand is the inverse of Abbreviate.
func Expand(value string) string {
	tag, length, _ := strings.Cut(value, "+")
	fill, err := strconv.Atoi(length)
	if err != nil || tag == "" {
		return value
	}
	return Pad(tag, len(tag)+1+fill)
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
