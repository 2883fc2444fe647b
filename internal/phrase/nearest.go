package phrase

import (
	"slices"
	"strings"
	"unicode"

	"github.com/agnivade/levenshtein"
)

const (
	// lettersPerTypo is the length of a name for which Similar tolerates one more typing error.
	lettersPerTypo = 5
	// similarMax bounds the result of Similar.
	similarMax = 4
)

// Suggest returns a note in parentheses for a name that is not among the valid ones. The note has the
// result of [Similar], or else all valid names.
func Suggest(name string, valid []string) string {
	if len(valid) == 0 {
		return "(there are none)"
	}
	return SuggestOr(name, valid, "valid: "+strings.Join(valid, ", "))
}

// SuggestOr is like [Suggest], for names that are too many to list. If none is similar, the note has the
// given advice.
func SuggestOr(name string, valid []string, advice string) string {
	if similar := Similar(name, valid); len(similar) > 0 {
		advice = "did you mean " + strings.Join(similar, " or ") + "?"
	}
	return "(" + advice + ")"
}

// Similar returns the few valid names that the user may have meant by name. It prefers those that
// begin with it, or differ by a typing error, a plural, their case or the order of their words. If
// there are none, it returns those that have all words of name.
func Similar(name string, valid []string) []string {
	var misspelled, abbreviated []string
	for _, candidate := range valid {
		switch {
		case isMisspelling(name, candidate), name != "" && strings.HasPrefix(candidate, name):
			misspelled = append(misspelled, candidate)
		case isAbbreviation(name, candidate):
			abbreviated = append(abbreviated, candidate)
		}
	}
	similar := misspelled
	if len(similar) == 0 {
		similar = abbreviated
	}
	slices.SortStableFunc(similar, byDistanceFrom(name))
	return similar[:min(len(similar), similarMax)]
}

// isMisspelling reports whether name is an attempt to write all of candidate.
func isMisspelling(name, candidate string) bool {
	sorted := func(s string) string { return strings.Join(slices.Sorted(slices.Values(wordsOf(s))), "") }
	distance := min(EditDistance(name, candidate), EditDistance(sorted(name), sorted(candidate)))
	return distance <= max(1, len(name)/lettersPerTypo) || name == candidate+"es"
}

// isAbbreviation reports whether each word of name begins a word of candidate, or extends it, as
// "network" extends "net".
func isAbbreviation(name, candidate string) bool {
	const stemMin = 3
	for _, word := range wordsOf(name) {
		matches := func(other string) bool {
			return strings.HasPrefix(other, word) || (len(other) >= stemMin && strings.HasPrefix(word, other))
		}
		if !slices.ContainsFunc(wordsOf(candidate), matches) {
			return false
		}
	}
	return len(wordsOf(name)) > 0
}

// wordsOf returns the words of a name in lower case, without their separators.
func wordsOf(name string) []string {
	return strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// SuggestNearest returns a note such as " (the nearest is b)" with the valid name that differs least
// from name, or "" if no name is valid.
func SuggestNearest(name string, valid []string) string {
	if len(valid) == 0 {
		return ""
	}
	return " (the nearest is " + Nearest(name, valid) + ")"
}

// Nearest returns the valid name with the least EditDistance from name, and of those the least in
// lexical order. valid must not be empty.
func Nearest(name string, valid []string) string {
	return slices.MinFunc(slices.Sorted(slices.Values(valid)), byDistanceFrom(name))
}

// byDistanceFrom returns a comparison that orders names by their EditDistance from name.
func byDistanceFrom(name string) func(a, b string) int {
	return func(a, b string) int { return EditDistance(name, a) - EditDistance(name, b) }
}

// EditDistance returns the number of edits that turn a into b. An edit inserts, deletes or replaces
// a character. Two edits that only rearrange the characters, as a swap does, count as one.
func EditDistance(a, b string) int {
	letters := func(s string) string { return string(slices.Sorted(slices.Values([]rune(s)))) }
	distance := levenshtein.ComputeDistance(a, b)
	if distance == 2 && letters(a) == letters(b) {
		return 1
	}
	return distance
}
