package known

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// rangeSeparator separates the ends of a range in Rule.Versions.
const rangeSeparator = ".."

// releasePattern matches the version of a release. Anything after the numbers marks a prerelease, a
// later commit or a modified checkout, whose order among the releases does not show which fixes it
// has.
var releasePattern = regexp.MustCompile(`^v?\d{1,9}(\.\d{1,9})+$`)

// parseRelease returns the numbers of a release without trailing zeros, so that 3.7 equals 3.7.0.
func parseRelease(version string) (numbers []int, ok bool) {
	if !releasePattern.MatchString(version) {
		return nil, false
	}
	for text := range strings.SplitSeq(strings.TrimPrefix(version, "v"), ".") {
		n, _ := strconv.Atoi(text) // the pattern allows only small numbers
		numbers = append(numbers, n)
	}
	for len(numbers) > 0 && numbers[len(numbers)-1] == 0 {
		numbers = numbers[:len(numbers)-1]
	}
	return numbers, true
}

// checkVersions returns an error if an item of Rule.Versions is malformed.
func checkVersions(item string) error {
	from, to, isRange := strings.Cut(item, rangeSeparator)
	first, hasFirst := parseRelease(from)
	last, hasLast := parseRelease(to)
	valid := (hasFirst || from == "") && (hasLast || to == "") && (hasFirst || hasLast)
	if !isRange {
		// Other notations for ranges would pass for the name of a version, and never match.
		valid = item != "" && !strings.ContainsAny(item, "<>=*^, ") && !strings.HasSuffix(item, ".x")
	}
	if !valid {
		return fmt.Errorf("invalid versions %q: want a version, or a range of releases such as v1.2.0..v1.2.5", item)
	}
	if hasLast && slices.Compare(first, last) > 0 {
		return fmt.Errorf("invalid versions %q: the range is empty", item)
	}
	return nil
}

// includesVersion reports whether a valid item of Rule.Versions includes a version.
func includesVersion(item, version string) bool {
	from, to, isRange := strings.Cut(item, rangeSeparator)
	if !isRange {
		to = from
	}
	numbers, isRelease := parseRelease(version)
	first, hasFirst := parseRelease(from)
	last, hasLast := parseRelease(to)
	if !isRelease || (!hasFirst && !hasLast) {
		return !isRange && strings.TrimPrefix(item, "v") == strings.TrimPrefix(version, "v")
	}
	return slices.Compare(first, numbers) <= 0 && (!hasLast || slices.Compare(numbers, last) <= 0)
}
