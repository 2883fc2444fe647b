package report

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// textMax bounds any caller-supplied text, in bytes.
const textMax = 600

// formatBoundary formats a region boundary, or returns none if it is empty.
func formatBoundary(key []byte, none string) string {
	if len(key) == 0 {
		return none
	}
	return clip(strconv.Quote(string(key[:min(len(key), textMax)])))
}

// clip truncates s to textMax bytes at a rune boundary.
func clip(s string) string { return clipTo(s, textMax) }

// clipTo truncates s to limit bytes at a rune boundary, and marks the cut with an ellipsis.
func clipTo(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	return strings.ToValidUTF8(s[:limit], "") + "…"
}

// formatCount formats n with thousands separators.
func formatCount[N int | uint64](n N) string {
	s := strconv.FormatInt(int64(n), 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "\u202f" + s[i:]
	}
	return s
}

// keyRange formats the key range of a region.
func keyRange(start, end []byte) string {
	return "[" + formatBoundary(start, "start") + ", " + formatBoundary(end, "end") + ")"
}

// oneLine replaces each run of white space with one space.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// head returns the first n items, or all of them if there are fewer.
func head[T any](items []T, n int) []T { return items[:min(len(items), n)] }

// tail returns the last n items, or all of them if there are fewer.
func tail[T any](items []T, n int) []T { return items[max(0, len(items)-n):] }

// itemAt returns items[i], or the zero value if there is no such item.
func itemAt[T any](items []T, i int) (item T) {
	if 0 <= i && i < len(items) {
		return items[i]
	}
	return item
}

// distinct returns the different keys of items, in order of first occurrence.
func distinct[T any, K comparable](items []T, key func(*T) K) (keys []K) {
	seen := map[K]bool{}
	for i := range items {
		if k := key(&items[i]); !seen[k] {
			keys = append(keys, k)
			seen[k] = true
		}
	}
	return keys
}

// dictionary holds distinct values in ascending order.
type dictionary[T cmp.Ordered] []T

// newDictionary returns the distinct values of all, which it reorders. The result is never nil.
func newDictionary[T cmp.Ordered](all []T) dictionary[T] {
	slices.Sort(all)
	return append(dictionary[T]{}, slices.Compact(all)...)
}

// index returns the index of v, or -1 if it is not present.
func (d dictionary[T]) index(v T) int {
	if i, found := slices.BinarySearch(d, v); found {
		return i
	}
	return -1
}
