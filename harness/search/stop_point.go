package search

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// AtFailure is the value of -at for the time just before the failure.
const AtFailure = "failure"

// stopPoints describes where a debugger can stop in the recorded run.
type stopPoints struct {
	// nodes names the nodes. It is empty if they are unknown.
	nodes []string
	// failure has the time 0 unless the run has failed at a known time.
	failure report.StopPoint
	// first is the default, or nil if there is none.
	first *report.StopPoint
	// atStep returns the start of a step of the report. Its error completes a sentence about the number.
	atStep func(number int) (report.StopPoint, error)
}

// readStopPoints returns the stop points of the recorded run, from its Breakpoint or its report.
func (rp *Replayer) readStopPoints() (p stopPoints, err error) {
	if node := rp.recorded.Breakpoint.Node; node != "" {
		p.nodes = []string{node}
		p.failure = report.StopPoint{At: rp.recorded.Times.Failure, Node: node}
		p.atStep = func(int) (report.StopPoint, error) {
			return report.StopPoint{}, errors.New("is no step, because this run has none")
		}
		if rp.inspect.BreakAt != "" { // the location may be reached at any time before the failure
			p.first = &report.StopPoint{Node: node}
		} else if p.failure.At != 0 {
			p.first = new(p.failure)
		}
		return p, nil
	}

	page, err := runs.ReadReportData(rp.ReplayPath)
	switch needsReport := rp.inspect.Debugs && rp.recorded.Verdict == checker.FAIL && rp.inspect.Node == ""; {
	case errors.Is(err, fs.ErrNotExist) && needsReport:
		return p, NoDetailsError(rp.ReplayPath)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return p, runs.Usagef("%w", err)
	}
	page.Verdict = rp.recorded.Verdict
	p.nodes = xslices.Map(page.Nodes, func(n report.Node) string { return n.Name })
	p.failure = page.StopAtFailure()
	p.atStep = page.StopAtStep
	if p.failure.At != 0 {
		p.first = new(page.StopAtFirstStep())
	}
	return p, nil
}

// chooseStop returns the stop point that the flags select.
func (rp *Replayer) chooseStop() (report.StopPoint, error) {
	f := &rp.inspect
	points, err := rp.readStopPoints()
	if err != nil {
		return report.StopPoint{}, err
	}
	stop, err := rp.parseAt(points)
	switch {
	case err != nil || !f.Debugs:
		return stop, err
	case f.Node != "" && len(points.nodes) > 0 && !slices.Contains(points.nodes, f.Node):
		return stop, runs.Usagef("unknown node %q %s", f.Node, phrase.Suggest(f.Node, points.nodes))
	case f.Node != "" && f.Node != stop.Node:
		return report.StopPoint{At: stop.At, Node: f.Node}, nil
	case stop.Node == "":
		return stop, runs.Usagef("choose a node with -node")
	}
	return stop, nil
}

// parseAt returns the stop point that -at selects. Without that flag, print statements begin with
// the run.
func (rp *Replayer) parseAt(points stopPoints) (stop report.StopPoint, err error) {
	text := rp.inspect.At
	switch {
	case text == "" && !rp.inspect.Debugs:
		return stop, nil
	case text == "" && points.first != nil:
		return *points.first, nil
	case text == AtFailure && points.failure.At != 0:
		return points.failure, nil
	case text == "" || text == AtFailure:
		return stop, runs.Usagef("the run in %s has no failure with a known time; choose a time with -at",
			rp.ReplayPath)
	}

	if number, err := strconv.Atoi(text); err == nil && number != 0 {
		if stop, err = points.atStep(number); err != nil {
			return stop, runs.Usagef("-at=%d %w; for a time, add its unit: -at=%[1]ds", number, err)
		}
		return stop, nil
	}
	at, err := time.ParseDuration(text)
	if err != nil || at < 0 || (rp.recorded.HasRecords() && at.Seconds() > rp.recorded.VirtualS) {
		return stop, runs.Usagef("-at=%s: want the number of a step, a time from 0s to %.3fs, or %s",
			text, rp.recorded.VirtualS, AtFailure)
	}
	return report.StopPoint{At: world.Time(at), Node: points.failure.Node}, nil
}

// describeStop returns a phrase such as "s2 at 11.300000 s".
func describeStop(node string, seconds float64) string {
	return strings.TrimSpace(fmt.Sprintf("%s at %.6f s", node, seconds))
}

// NoDetailsError returns the usage error for the directory of a failed run that has only its summary.
func NoDetailsError(dir string) error {
	return runs.Usagef("%s has only the summary of its run; replay it once to add the details", dir)
}
