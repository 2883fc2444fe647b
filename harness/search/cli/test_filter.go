package cli

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	"ordeal/internal/xslices"
)

// Package testing applies -run only to the subtests that a test starts. A search must know the selection
// beforehand, to add the seeds that it names, and to tell which runs are missing.

// testFilter holds the parts of -run and -skip that concern the subtests of one test.
type testFilter struct{ run, skip []levelPatterns }

// levelPatterns is one alternative of such a flag. It has an expression for each level of names.
type levelPatterns []*regexp.Regexp

// newTestFilter returns the filter for the subtests of parent. Package testing has validated the values.
func newTestFilter(parent, run, skip string) testFilter {
	f := testFilter{run: patternsBelow(parent, run)}
	if skip != "" {
		f.skip = patternsBelow(parent, skip)
	}
	return f
}

// patternsBelow returns the alternatives of a value that match parent, without the levels of parent.
func patternsBelow(parent, value string) (all []levelPatterns) {
	value = strings.ReplaceAll(value, " ", "_") // as in the names
	for _, alternative := range splitExpression(value, "|") {
		p := levelPatterns(xslices.Map(splitExpression(alternative, "/"), regexp.MustCompile))
		if p.matches(parent) {
			all = append(all, p[min(len(p), levelsOf(parent)):])
		}
	}
	return all
}

// splitExpression splits a regular expression at the separators that are neither escaped nor in brackets.
// Those are the ones before which it is complete.
func splitExpression(expression, separator string) (parts []string) {
	isComplete := true
	for piece := range strings.SplitSeq(expression, separator) {
		if isComplete {
			parts = append(parts, piece)
		} else {
			parts[len(parts)-1] += separator + piece
		}
		_, err := syntax.Parse(parts[len(parts)-1], syntax.Perl)
		isComplete = err == nil
	}
	return parts
}

// levelsOf returns the number of levels of a name.
func levelsOf(name string) int { return 1 + strings.Count(name, "/") }

// matches reports whether each level of a name matches its expression, if it has one.
func (p levelPatterns) matches(name string) bool {
	for i, level := range strings.Split(name, "/") {
		if i < len(p) && !p[i].MatchString(level) {
			return false
		}
	}
	return true
}

// selectsAll reports whether neither flag concerns the subtests.
func (f testFilter) selectsAll() bool {
	return len(f.skip) == 0 && !slices.ContainsFunc(f.run, func(p levelPatterns) bool { return len(p) > 0 })
}

// selects reports whether package testing would start the named subtest. Like that, it consults only the
// first alternative of -skip that matches.
func (f testFilter) selects(name string) bool {
	matches := func(p levelPatterns) bool { return p.matches(name) }
	i := slices.IndexFunc(f.skip, matches)
	isSkipped := i >= 0 && len(f.skip[i]) <= levelsOf(name)
	return !isSkipped && slices.ContainsFunc(f.run, matches)
}

// names returns the texts that the levels of -run spell out, such as seed=7 and seed=9 for ^seed=[79]$.
func (f testFilter) names() (all []string) {
	for _, level := range slices.Concat(f.run...) {
		tree, _ := syntax.Parse(level.String(), syntax.Perl) // it has been compiled
		all = append(all, spellOut(tree.Simplify())...)
	}
	return all
}

// spelledMax bounds the texts of one expression. With more, it is a wildcard rather than a list.
const spelledMax = 1000

// spellOut returns the texts that an expression matches. Anchors and wildcards stand for "".
func spellOut(re *syntax.Regexp) (texts []string) {
	switch re.Op {
	case syntax.OpLiteral:
		texts = []string{strings.ToLower(string(re.Rune))} // (?i) stores capitals, which no name has
	case syntax.OpCharClass:
		for bounds := range slices.Chunk(re.Rune, 2) {
			for r := bounds[0]; r <= bounds[1] && len(texts) <= spelledMax; r++ {
				texts = append(texts, string(r))
			}
		}
	case syntax.OpQuest:
		texts = append(spellOut(re.Sub[0]), "")
	case syntax.OpCapture, syntax.OpAlternate:
		for _, sub := range re.Sub {
			texts = append(texts, spellOut(sub)...)
		}
	case syntax.OpConcat:
		texts = []string{""}
		for _, sub := range re.Sub {
			if texts = joinEach(texts, spellOut(sub)); len(texts) > spelledMax {
				break
			}
		}
	}
	if len(texts) == 0 || len(texts) > spelledMax {
		return []string{""}
	}
	return texts
}

// joinEach returns each head followed by each tail.
func joinEach(heads, tails []string) (texts []string) {
	for _, head := range heads {
		for _, tail := range tails {
			texts = append(texts, head+tail)
		}
	}
	return texts
}

// seedPrefix precedes the seed in the name of a subtest.
const seedPrefix = "seed="

// parseSeed returns the seed in the last level of a subtest's name.
func parseSeed(name string) (seed uint64, ok bool) {
	number, hasPrefix := strings.CutPrefix(name, seedPrefix)
	seed, err := strconv.ParseUint(number, 10, 64)
	return seed, hasPrefix && err == nil
}
