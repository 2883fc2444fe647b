package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world/nodelog"
)

// Limits on the log lines in one page. The lines nearest to a violation have priority.
const (
	logLinesMax = 20_000
	// logBytesMax bounds the total text of all lines before compression.
	logBytesMax = 3 << 20
	// logLineMax bounds the text of one line, in bytes.
	logLineMax = 300
	// logAroundMax is the maximum number of log lines listed with a violation.
	logAroundMax = 25
	// logAround is the maximum time between such a line and the violation.
	logAround = 5 * time.Second
)

// logRow is a log line that is listed with a violation.
type logRow struct {
	At     string
	Node   string
	Region string
	Text   string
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
	// Text holds the messages, one per line.
	Text string `json:"text"`
}

// logsAround returns the log lines nearest to a violation, sorted by time. It selects the lines of
// the violation's regions (or of its stores, if it has no region) and lines without a region. If
// there are none, it uses all nearby lines.
func logsAround(d *Data, v *checker.Violation) []logRow {
	if !isTimed(v) {
		return nil
	}
	interval := span(v)
	regions := regionsOf(v)
	var nodes []string
	if len(regions) == 0 {
		nodes = xslices.Map(storesOf(v), storeName)
	}

	var near, others []int
	for i := range d.Logs {
		l := &d.Logs[i]
		switch {
		case interval.distance(l.At) > logAround:
		case l.Region == 0 || slices.Contains(regions, l.Region) || slices.Contains(nodes, l.Node):
			near = append(near, i)
		default:
			others = append(others, i)
		}
	}

	if len(near) == 0 {
		near = others
	}
	var rows []logRow
	for _, i := range nearestLines(d.Logs, near, []timeRange{interval}, logAroundMax) {
		l := &d.Logs[i]
		row := logRow{At: fmt.Sprintf("%.6f s", l.At.Seconds()), Node: clip(l.Node), Text: logText(l)}
		if l.Region != 0 {
			row.Region = fmt.Sprintf("region %d", l.Region)
		}
		rows = append(rows, row)
	}
	return rows
}

// nearestLines returns at most limit of the given line indexes, preferring those nearest to any of
// the ranges, sorted by time.
func nearestLines(all []nodelog.Line, indexes []int, ranges []timeRange, limit int) []int {
	if len(indexes) > limit {
		distance := make([]time.Duration, len(all))
		for _, i := range indexes {
			distance[i] = math.MaxInt64
			for _, s := range ranges {
				distance[i] = min(distance[i], s.distance(all[i].At))
			}
		}
		slices.SortStableFunc(indexes, func(a, b int) int { return cmp.Compare(distance[a], distance[b]) })
		indexes = indexes[:limit]
	}
	slices.SortFunc(indexes, func(a, b int) int { return cmp.Or(cmp.Compare(all[a].At, all[b].At), cmp.Compare(a, b)) })
	return indexes
}

// logText returns the message of a line without line breaks, cut to logLineMax.
func logText(l *nodelog.Line) string {
	return clipTo(strings.Join(strings.Fields(l.Message()), " "), logLineMax)
}

// packLogs fills the columns with at most limit lines. If there is no violation, the last lines are
// kept.
func (p *timelineData) packLogs(d *Data, limit int) {
	c := &p.Logs
	*c = logColumns{All: len(d.Logs), At: []int64{}, Node: []int{}, Region: []int{}}
	var ranges []timeRange
	for i := range d.Violations {
		if v := &d.Violations[i]; isTimed(v) && len(ranges) < violationsMax {
			ranges = append(ranges, span(v))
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
		text.WriteString(logText(l) + "\n")
	}
	c.Text = text.String()
}
