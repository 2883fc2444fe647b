package phrase

import (
	"slices"

	"github.com/agnivade/levenshtein"
)

// SuggestNearest returns a remark such as " (the nearest is b)" with the valid name that differs least
// from name, or "" if no name is valid.
func SuggestNearest(name string, valid []string) string {
	if len(valid) == 0 {
		return ""
	}
	return " (the nearest is " + Nearest(name, valid) + ")"
}

// Nearest returns the valid name with the least EditDistance from name, and of those the least in
// lexical order. valid must not be empty.
func Nearest(name string, valid []string) (nearest string) {
	least := -1
	for _, candidate := range slices.Compact(slices.Sorted(slices.Values(valid))) {
		if distance := EditDistance(name, candidate); least < 0 || distance < least {
			least = distance
			nearest = candidate
		}
	}
	return nearest
}

// EditDistance returns the number of edits that turn a into b. An edit inserts, deletes or replaces
// a character. A swap of two characters also counts as one edit if it is the only difference.
func EditDistance(a, b string) int {
	letters := func(s string) string { return string(slices.Sorted(slices.Values([]rune(s)))) }
	distance := levenshtein.ComputeDistance(a, b)
	if distance == 2 && letters(a) == letters(b) {
		return 1
	}
	return distance
}
