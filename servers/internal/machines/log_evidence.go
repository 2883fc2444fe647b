package machines

import (
	"maps"
	"regexp"
	"slices"

	"ordeal/internal/nodelog"
	"ordeal/servers"
)

// firstLinesRetained is the number of lines at the beginning of a node's log that stay in memory.
const firstLinesRetained = 200

// retainEvidence returns a function for nodelog.Writer.Retain. It selects the lines that checks look for at
// the end of a run, so that no amount of later output hides them: each panic of a handler with its stack, and
// the first match of each alarm and milestone.
func retainEvidence(traits servers.Traits) func(nodelog.Line) bool {
	unmatched := slices.AppendSeq(slices.Collect(maps.Values(traits.Alarms)), maps.Values(traits.Milestones))
	left := firstLinesRetained
	return func(l nodelog.Line) bool {
		if isHandlerPanic(l) {
			left = max(left, stackLinesMax)
		}
		left--
		before := len(unmatched)
		unmatched = slices.DeleteFunc(unmatched, func(p *regexp.Regexp) bool { return p.MatchString(l.Text) })
		return left >= 0 || len(unmatched) < before
	}
}
