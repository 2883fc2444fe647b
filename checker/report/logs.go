package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Limits on the log lines in one page. The lines nearest to a violation have priority.
const (
	logLinesMax = 20_000
	// logBytesMax bounds the total text of all lines before compression.
	logBytesMax = 3 << 20
	// logLineMax bounds the text of one line, in bytes.
	logLineMax = 300
	// logAroundMax is the maximum number of log lines listed with a violation.
	logAroundMax = 12
	// logRegionsMax is the number of regions for which one message may be listed.
	logRegionsMax = 2
	// logAround is the maximum time between such a line and the violation.
	logAround = 5 * time.Second
	// logDelayMax is how long after a violation a line about it may arrive.
	logDelayMax = 100 * time.Millisecond
	// clueMin is the minimum length of a key or an error that is searched for in log lines.
	clueMin = 4
)

// logRow is a log line that is listed with a violation.
type logRow struct {
	At     string
	Node   string
	Region string
	logEntry
}

// logColumns holds the log lines of the timeline, sorted by time.
type logColumns struct {
	// All is the number of lines before any were omitted.
	All int `json:"all"`
	// Nodes holds the names that Node indexes.
	Nodes dictionary[string] `json:"nodes"`
	// At is the time of each line, in microseconds since the start of the timeline.
	At []int64 `json:"at"`
	// Node is an index into Nodes.
	Node []int `json:"node"`
	// Region is an index into timelineData.Regions, or -1 if the line has no region.
	Region []int `json:"region"`
	// Text has a line for each entry: its level, message and fields, separated by tabs.
	Text string `json:"text"`
}

// logsAround returns the few log lines that are most relevant to a violation, sorted by time. It
// prefers lines that mention its keys or errors, then errors and warnings, then lines of its nodes,
// and then the nearest. Repetitions of a message are omitted.
func logsAround(d *Data, v *checker.Violation) []logRow {
	if !isTimed(v) {
		return nil
	}
	candidates := logCandidates(d, v)
	slices.SortStableFunc(candidates, func(a, b logCandidate) int {
		return cmp.Or(cmp.Compare(b.relevance, a.relevance), cmp.Compare(a.distance, b.distance))
	})
	var chosen []logCandidate
	for _, c := range candidates {
		equal := xslices.Filter(chosen, func(o logCandidate) bool { return o.entry.Text == c.entry.Text })
		inRegion := func(o logCandidate) bool { return o.line.Region == c.line.Region }
		if len(equal) < logRegionsMax && !slices.ContainsFunc(equal, inRegion) {
			chosen = append(chosen, c)
		}
		if len(chosen) == logAroundMax {
			break
		}
	}
	slices.SortStableFunc(chosen, func(a, b logCandidate) int { return cmp.Compare(a.line.At, b.line.At) })
	return xslices.Map(chosen, func(c logCandidate) logRow {
		row := logRow{At: fmt.Sprintf("%.6f s", c.line.At.Seconds()), Node: clip(c.line.Node), logEntry: c.entry}
		if c.line.Region != 0 {
			row.Region = fmt.Sprintf("region %d", c.line.Region)
		}
		return row
	})
}

// logCandidate is a line that may be listed with a violation.
type logCandidate struct {
	line  *nodelog.Line
	entry logEntry
	// relevance is a sum of the weights below.
	relevance int
	// distance is the time between the line and the end of the violation's onset. A line that follows the
	// violation counts as farther than those before it.
	distance time.Duration
}

// The weights of the reasons to list a log line.
const (
	nodeWeight    = 1
	warningWeight = 2
	errorWeight   = 4
	clueWeight    = 6
)

// logWindow returns the interval from which the log lines of a violation are chosen. It excludes
// the start of the nodes, unless the violation precedes the first request, and whatever preceded
// the step of the plan in which the violation occurred.
func logWindow(d *Data, v *checker.Violation) timeRange {
	began := onset(v).from
	window := timeRange{from: began.Add(-logAround), to: span(v).to.Add(logDelayMax)}
	if ops := d.ops(); len(ops) > 0 && ops[0].Invoke <= began {
		window.from = max(window.from, ops[0].Invoke)
	}
	if stage := d.stageOf(v); stage.Kind == AfterStage && stage.From <= began {
		window.from = stage.From
	}
	return window
}

// logCandidates rates the lines near a violation. It omits those that the steps or the stack show,
// and those about regions or stores that are unrelated to the violation.
func logCandidates(d *Data, v *checker.Violation) (all []logCandidate) {
	window := logWindow(d, v)
	target := instant(onset(v).to)
	focus := NewFocus(v, d.Ranges)
	nodes := xslices.Map(focus.Failed.Nodes, d.nodeName)
	bystanders := xslices.Map(focus.Bystanders, d.nodeName)
	isUnrelated := func(l *nodelog.Line) bool {
		if l.Region == 0 {
			return slices.Contains(bystanders, l.Node)
		}
		// A lagging replica may still be in a state that its region has left.
		return focus.Rate(world.Objects{Regions: []uint64{l.Region}}, l.At.Add(-logAround), l.At) == Unrelated
	}
	// An object may have been damaged long before a check has looked at it.
	keys := head(d.subjectOf(v).focus.Failed.Keys, opsMax)
	isEarlyWarning := func(l *nodelog.Line) bool {
		if l.At >= window.from || l.Event != "" || !namesAny(l.Text, keys) {
			return false
		}
		level := parseLogLine(l).Level
		return level == levelWarn || level == levelError
	}
	clues := append(cluesOf(v), xslices.Filter(keys, func(key string) bool { return len(key) >= clueMin })...)
	for i := range d.Logs {
		l := &d.Logs[i]
		isTimely := window.distance(instant(l.At)) == 0 || isEarlyWarning(l)
		if !isTimely || isUnrelated(l) || strings.Contains(v.Stack, l.Message()) {
			continue
		}
		c := logCandidate{line: l, entry: parseLogLine(l), distance: target.distance(instant(l.At))}
		if l.At > span(v).to { // the end of a failed run fills the logs with errors of its own
			c.distance += logAround
		}
		switch c.entry.Level {
		case levelHarness:
			continue
		case levelWarn:
			c.relevance += warningWeight
		case levelError:
			c.relevance += errorWeight
		}
		if slices.Contains(nodes, l.Node) {
			c.relevance += nodeWeight
		}
		// The lines of other people's servers have no fields for their keys and streams.
		isInLine := func(clue string) bool { return strings.Contains(l.Text, clue) }
		if l.Event == "" && slices.ContainsFunc(clues, isInLine) {
			c.relevance += clueWeight
		}
		all = append(all, c)
	}
	return all
}

// namesAny reports whether text has one of the names as a whole word.
func namesAny(text string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return mentions(text, name) })
}

// cluesOf returns the keys of a violation, and the innermost causes of its operations' errors.
func cluesOf(v *checker.Violation) []string {
	clues := slices.Clone(head(v.Objects().Keys, opsMax))
	for _, o := range head(v.Ops, opsMax) {
		clues = append(clues, strings.TrimSpace(o.Err[strings.LastIndex(o.Err, ":")+1:]))
	}
	return slices.DeleteFunc(clues, func(clue string) bool { return len(clue) < clueMin })
}

// nearestLines returns at most limit of the given line indexes, preferring those nearest to any of
// the ranges, sorted by time.
func nearestLines(all []nodelog.Line, indexes []int, ranges []timeRange, limit int) []int {
	if len(indexes) > limit {
		distance := make([]time.Duration, len(all))
		for _, i := range indexes {
			distance[i] = math.MaxInt64
			for _, s := range ranges {
				distance[i] = min(distance[i], s.distance(instant(all[i].At)))
			}
		}
		slices.SortStableFunc(indexes, func(a, b int) int { return cmp.Compare(distance[a], distance[b]) })
		indexes = indexes[:limit]
	}
	slices.SortFunc(indexes, func(a, b int) int { return cmp.Or(cmp.Compare(all[a].At, all[b].At), cmp.Compare(a, b)) })
	return indexes
}

// packLogs fills the columns with at most limit lines. If there is no violation, the last lines are
// kept.
func (p *timelineData) packLogs(d *Data, limit int) {
	c := &p.Logs
	*c = logColumns{All: len(d.Logs), At: []int64{}, Node: []int{}, Region: []int{}}
	var ranges []timeRange
	for i := range d.Violations {
		if v := &d.Violations[i]; isTimed(v) && i < violationsMax {
			ranges = append(ranges, span(v), onset(v))
		}
	}

	// Without a violation, the lines nearest to the end of time are the last ones.
	if len(ranges) == 0 {
		ranges = []timeRange{{from: checker.Never, to: checker.Never}}
	}
	all := make([]int, len(d.Logs))
	size := 0
	for i := range d.Logs {
		all[i] = i
		size += min(len(d.Logs[i].Message()), logLineMax)
	}

	if size > logBytesMax {
		limit = min(limit, logBytesMax/logLineMax)
	}
	kept := nearestLines(d.Logs, all, ranges, limit)
	c.Nodes = newDictionary(xslices.Map(kept, func(i int) string { return clip(d.Logs[i].Node) }))
	var text strings.Builder
	for _, i := range kept {
		l := &d.Logs[i]
		c.At = append(c.At, micros(l.At-p.start))
		c.Node = append(c.Node, c.Nodes.index(clip(l.Node)))
		c.Region = append(c.Region, p.regions.index(l.Region))
		e := parseLogLine(l)
		text.WriteString(e.Level + "\t" + e.Text + "\t" + e.Fields + "\n")
	}
	c.Text = text.String()
}
