package report

import (
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// spanMin is the minimum duration of an imported history for which a timeline is drawn. The time
// axis has microsecond resolution.
const spanMin = 100 * time.Microsecond

// addImportSummary fills in the summary of an imported history.
func (v *view) addImportSummary(d *Data) {
	v.Chips = []pair{{"history", clip(d.Source)}, {"checked as", d.Workload}}
	if d.History != nil {
		c := d.History.Count()
		v.Chips = append(v.Chips, pair{"operations", formatCount(c.Total())}, pair{"unknown", formatCount(c.Unknown)})
	}
	v.Run = []pair{{"history", clip(d.Source)}, {"checked as", d.Workload}}
}

// hasTimestamps reports whether h has timestamps that span at least spanMin.
func hasTimestamps(h *checker.History) bool {
	if h == nil || len(h.Ops) == 0 {
		return false
	}
	first, last := h.Ops[0].Invoke, h.Ops[0].Invoke
	for i := range h.Ops {
		o := &h.Ops[i]
		if _, timeless := checker.FilePosition(o.Invoke); timeless {
			return false
		}
		first, last = min(first, o.Invoke), max(last, opTime(o))
	}
	return last.Sub(first) >= spanMin
}

// timelineStart returns the start of the timeline. The clock of an imported history may have started
// long before its first operation.
func timelineStart(d *Data) world.Time {
	if d.Source == "" || d.History == nil || len(d.History.Ops) == 0 {
		return 0
	}
	first := d.History.Ops[0].Invoke
	for i := range d.History.Ops {
		first = min(first, d.History.Ops[i].Invoke)
	}
	return first
}
