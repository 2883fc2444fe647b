// Package xslices provides slice functions that the standard slices package lacks. They never
// modify their input, and they visit its elements in order.
package xslices

import (
	"cmp"
	"slices"
	"strings"
)

// Map returns the results of applying f to each element of s, in order. It returns nil if s is
// empty.
func Map[E, R any](s []E, f func(E) R) []R {
	var out []R
	for _, e := range s {
		out = append(out, f(e))
	}
	return out
}

// Filter returns a new slice with the elements of s that satisfy keep, or nil if there are none.
func Filter[E any](s []E, keep func(E) bool) []E {
	var out []E
	for _, e := range s {
		if keep(e) {
			out = append(out, e)
		}
	}
	return out
}

// Count returns the number of elements of s that satisfy match.
func Count[E any](s []E, match func(E) bool) (n int) {
	for _, e := range s {
		if match(e) {
			n++
		}
	}
	return n
}

// Find returns the first element of s that satisfies match, or the zero value if there is none.
func Find[E any](s []E, match func(E) bool) (none E) {
	for _, e := range s {
		if match(e) {
			return e
		}
	}
	return none
}

// Sum returns the sum of the results of applying f to each element of s.
func Sum[E any, N ~int | ~int64 | ~uint64](s []E, f func(E) N) (sum N) {
	for _, e := range s {
		sum += f(e)
	}
	return sum
}

// Select returns the results of applying f to the elements of s that satisfy keep, in order.
func Select[E, R any](s []E, keep func(E) bool, f func(E) R) []R { return Map(Filter(s, keep), f) }

// Join formats each element of s, and concatenates the results with sep between them.
func Join[E any](s []E, sep string, format func(E) string) string {
	return strings.Join(Map(s, format), sep)
}

// SortedSet returns a sorted copy of a slice, without duplicates.
func SortedSet[T cmp.Ordered](all []T) []T { return slices.Compact(slices.Sorted(slices.Values(all))) }

// Nth returns the k-th element, wrapping around. s must not be empty.
func Nth[E any](s []E, k uint64) E { return s[k%uint64(len(s))] }

// Difference returns the elements of s that omitted lacks, in their order.
func Difference[E comparable](s, omitted []E) []E {
	return Filter(s, func(e E) bool { return !slices.Contains(omitted, e) })
}

// Without returns a copy of s without the first element that equals e.
func Without[E comparable](s []E, e E) []E {
	if i := slices.Index(s, e); i >= 0 {
		return slices.Concat(s[:i], s[i+1:])
	}
	return slices.Clone(s)
}
