package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// formatQuantile formats the p-quantile (0 to 1) of sorted durations in seconds, in a suitable
// unit.
func formatQuantile(sorted []float64, p float64) string {
	if len(sorted) == 0 {
		return "–"
	}
	s := sorted[min(int(p*float64(len(sorted))), len(sorted)-1)]
	switch {
	case s < 1e-3:
		return fmt.Sprintf("%.0f µs", s*1e6)
	case s < 1:
		return fmt.Sprintf("%.3g ms", s*1e3)
	default:
		return fmt.Sprintf("%.3g s", s)
	}
}

// kindRow is a row of the table of operations: the counts of one kind by outcome, and the quantiles
// of its latency.
type kindRow struct {
	Kind    string
	Total   string
	Ok      string
	Failed  string
	Unknown string
	P50     string
	P99     string
	Max     string
}

// kindRows counts operations by kind and outcome. It returns a row for each standard kind that
// occurs, and a last row for all operations.
func kindRows(ops []checker.Op) (rows []kindRow) {
	byKind := map[checker.OpKind][]*checker.Op{}
	all := make([]*checker.Op, len(ops))
	for i := range ops {
		all[i] = &ops[i]
		byKind[ops[i].Kind] = append(byKind[ops[i].Kind], &ops[i])
	}
	used := xslices.Filter(checker.Kinds[:], func(k checker.OpKind) bool { return byKind[k] != nil })
	rows = xslices.Map(used, func(k checker.OpKind) kindRow { return newKindRow(string(k), byKind[k]) })
	return append(rows, newKindRow("all", all))
}

// newKindRow summarizes ops. The latencies are those of the successful operations only, since the
// time of any other may be that of a timeout.
func newKindRow(kind string, ops []*checker.Op) kindRow {
	var c checker.Counts
	var took []float64 // the latencies of the successful operations, in seconds
	for _, o := range ops {
		c.Add(o.Outcome)
		if o.Outcome == checker.Ok {
			took = append(took, o.Return.Sub(o.Invoke).Seconds())
		}
	}
	slices.Sort(took)
	return kindRow{
		Kind:    kind,
		Total:   formatCount(c.Total()),
		Ok:      formatCount(c.Ok),
		Failed:  formatCount(c.Failed),
		Unknown: formatCount(c.Unknown),
		P50:     formatQuantile(took, 0.5),
		P99:     formatQuantile(took, 0.99),
		Max:     formatQuantile(took, 1),
	}
}

// operatorRowsMax bounds the kinds in the table of operators.
const operatorRowsMax = 30

// operatorRow summarizes PD's operators of one kind.
type operatorRow struct {
	Kind     string
	Total    string
	Finished string
	Other    string
	Median   string
	Example  string
}

// operatorRows counts operators by kind, most frequent first.
func operatorRows(all []Operator) []operatorRow {
	byKind := map[string][]*Operator{}
	for i := range all {
		byKind[all[i].Kind] = append(byKind[all[i].Kind], &all[i])
	}
	kinds := slices.Sorted(maps.Keys(byKind))
	slices.SortStableFunc(kinds, func(a, b string) int { return len(byKind[b]) - len(byKind[a]) })
	return xslices.Map(head(kinds, operatorRowsMax), func(k string) operatorRow { return newOperatorRow(k, byKind[k]) })
}

// newOperatorRow summarizes operators of one kind. all must not be empty. The median covers only
// the finished operators.
func newOperatorRow(kind string, all []*Operator) operatorRow {
	others := map[string]int{}
	var took []float64
	for _, o := range all {
		if o.Outcome == Finished {
			took = append(took, o.To.Sub(o.From).Seconds())
		} else {
			others[cmp.Or(o.Outcome, "in progress")]++
		}
	}

	slices.Sort(took)
	rest := xslices.Map(slices.Sorted(maps.Keys(others)), func(label string) string {
		return formatCount(others[label]) + " " + label
	})
	return operatorRow{
		Kind:     clip(kind),
		Total:    formatCount(len(all)),
		Finished: formatCount(len(took)),
		Other:    strings.Join(rest, ", "),
		Median:   formatQuantile(took, 0.5),
		Example:  clip(all[0].describe()),
	}
}

// outageFaultsMax bounds the faults that the page lists for the outage.
const outageFaultsMax = 4

// outageView is the longest outage, with the faults that were active during it.
type outageView struct {
	Kind   checker.OpKind
	Key    string
	From   world.Time
	Length time.Duration
	// Faults holds the titles of the earliest faults, and MoreFaults counts the others.
	Faults     []string
	MoreFaults int
}

// newOutageView returns the view of d.Outage, or nil if the run has had none.
func newOutageView(d *Data) *outageView {
	o := d.Outage
	if o.Length() == 0 {
		return nil
	}
	isActive := func(f world.FaultRecord) bool { return f.IsFault() && f.TookEffect && f.During(o.From, o.To) }
	titles := xslices.Select(d.Faults, isActive, world.FaultRecord.Title)
	return &outageView{
		Kind:       o.Kind,
		Key:        o.Key,
		From:       o.From,
		Length:     o.Length().Round(time.Millisecond),
		Faults:     head(titles, outageFaultsMax),
		MoreFaults: max(0, len(titles)-outageFaultsMax),
	}
}

// actionRowsMax bounds the actions in the tables, and on the timeline, of a page of full size.
const actionRowsMax = 5000

// stepRow is a step of the plan with its actions. The last row may hold the actions of no step.
type stepRow struct {
	Stage
	// Failed is set if the first violation became observable during the step.
	Failed bool
	// Faults is the number of the step's entries in the table of faults.
	Faults int
	// Actions holds the step's records, including its faults.
	Actions []world.FaultRecord
	// Total is the number of actions before any were omitted.
	Total int
}

// stepRows returns a row for each step of the plan, with at most limit actions in all of them.
func stepRows(d *Data, limit int) []stepRow {
	actions := xslices.Filter(d.Faults, func(f world.FaultRecord) bool { return f.Step > 0 || !f.IsFault() })
	stages := xslices.Filter(d.Stages, func(s Stage) bool { return s.Step != 0 })
	if slices.ContainsFunc(actions, func(f world.FaultRecord) bool { return f.Step == 0 }) {
		stages = append(stages, Stage{About: "Events of nodes that belong to no step"})
	}
	failed := 0
	if len(d.Violations) > 0 {
		failed = d.stageOf(&d.Violations[0]).Step
	}
	shown := nearestToFailure(d, actions, limit, intervalOf)
	return xslices.Map(stages, func(s Stage) stepRow {
		belongs := func(f world.FaultRecord) bool { return f.Step == s.Step }
		own := xslices.Filter(actions, belongs)
		return stepRow{
			Stage:   s,
			Failed:  s.Step != 0 && s.Step == failed,
			Faults:  xslices.Count(own, world.FaultRecord.IsFault),
			Actions: xslices.Filter(shown, belongs),
			Total:   len(own),
		}
	})
}
