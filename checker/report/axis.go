package report

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A run may inject most of its faults within seconds, and then wait for minutes while a check holds
// one of them. On a linear axis, that wait would fill the page. The timeline therefore draws long
// uneventful periods on a smaller scale. They keep their contents, and zooming in shows them in
// full.

const (
	// foldsMax bounds the folds of a timeline.
	foldsMax = 6
	// A period is folded if it would otherwise take more than one in foldThresholdDivisor parts of
	// the axis.
	foldThresholdDivisor = 5
	// foldWidthDivisor is the ratio of all unfolded time to the width of a fold.
	foldWidthDivisor = 16
	// unfoldedMin is the least time that remains unfolded, so that a few events keep a linear axis.
	unfoldedMin = time.Second
	// loadDistanceMax is the time within which an operation must follow a fault that counts as
	// under load.
	loadDistanceMax = time.Second
)

// fold is a period that the timeline draws on a smaller scale. Its fields are in microseconds.
type fold struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Width is the time that takes as much space outside of a fold.
	Width int64 `json:"width"`
}

// packFolds folds the longest uneventful periods of the range with which the page opens.
func (p *timelineData) packFolds(d *Data, opening timeRange) {
	gaps := gapsBetween(eventfulPeriods(d), opening)
	slices.SortStableFunc(gaps, func(a, b timeRange) int { return cmp.Compare(b.to-b.from, a.to-a.from) })
	var folded []timeRange
	var width world.Time
	rest := opening.to - opening.from
	for i, gap := range head(gaps, foldsMax) {
		isLong := gap.to-gap.from > rest/foldThresholdDivisor
		rest -= gap.to - gap.from
		if isLong && rest.Sub(0) >= unfoldedMin {
			folded, width = gaps[:i+1], rest/foldWidthDivisor
		}
	}
	p.Folds = []fold{}
	for _, gap := range folded {
		from, to := micros(gap.from-p.start), micros(gap.to-p.start)
		p.Folds = append(p.Folds, fold{From: from, To: to, Width: micros(width)})
	}
	slices.SortFunc(p.Folds, func(a, b fold) int { return cmp.Compare(a.From, b.From) })
}

// eventfulPeriods returns the periods that are never folded: the workload, the violations, and the
// times at which a fault under load begins or ends. Without stages, all operations belong to the
// workload.
func eventfulPeriods(d *Data) (all []timeRange) {
	ops := d.ops()
	if len(d.Stages) == 0 {
		for i := range ops {
			all = append(all, spanOfOps(ops[i:i+1]))
		}
	}
	for _, s := range xslices.Filter(d.Stages, func(s Stage) bool { return s.Kind == WorkloadStage }) {
		all = append(all, timeRange{from: s.From, to: s.To})
	}
	for i := range d.Violations {
		if v := &d.Violations[i]; isTimed(v) {
			all = append(all, span(v))
		}
	}
	for _, f := range d.Faults {
		for _, at := range []world.Time{f.From(), f.To()} {
			if len(ops) == 0 || isUnderLoad(ops, at) {
				all = append(all, timeRange{from: at, to: at})
			}
		}
	}
	return all
}

// isUnderLoad reports whether one of the operations, which are sorted by their invocation, was
// invoked soon after the given time.
func isUnderLoad(ops []checker.Op, at world.Time) bool {
	next := sort.Search(len(ops), func(i int) bool { return ops[i].Invoke >= at })
	return next < len(ops) && ops[next].Invoke.Sub(at) <= loadDistanceMax
}

// gapsBetween returns the parts of whole that none of the periods covers. It sorts the periods.
func gapsBetween(periods []timeRange, whole timeRange) (gaps []timeRange) {
	slices.SortFunc(periods, func(a, b timeRange) int { return cmp.Compare(a.from, b.from) })
	covered := whole.from
	for _, period := range append(periods, timeRange{from: whole.to, to: whole.to}) {
		if end := min(period.from, whole.to); end > covered {
			gaps = append(gaps, timeRange{from: covered, to: end})
		}
		covered = max(covered, period.to)
	}
	return gaps
}
