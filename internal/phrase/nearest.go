package phrase

import "slices"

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
// a byte, or swaps two neighbors.
func EditDistance(a, b string) int {
	// distance[i][j] is the result for a[:i] and b[:j].
	distance := make([][]int, len(a)+1)
	for i := range distance {
		distance[i] = make([]int, len(b)+1)
		for j := range distance[i] {
			if i == 0 || j == 0 {
				distance[i][j] = i + j
				continue
			}
			best := 1 + min(distance[i-1][j], distance[i][j-1], distance[i-1][j-1])
			if a[i-1] == b[j-1] {
				best = min(best, distance[i-1][j-1])
			}
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				best = min(best, 1+distance[i-2][j-2])
			}
			distance[i][j] = best
		}
	}
	return distance[len(a)][len(b)]
}
