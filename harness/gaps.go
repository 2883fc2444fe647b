package harness

import (
	"slices"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
)

// addGap records a gap of the run, unless it has that gap already.
func (vd *verdict) addGap(g runs.Gap) {
	if !slices.ContainsFunc(vd.gaps, func(old runs.Gap) bool { return old.Reason == g.Reason }) {
		vd.gaps = append(vd.gaps, g)
	}
}

// applyGaps reduces the gaps to those that count, and makes a run INCONCLUSIVE that would otherwise
// be OK. The known failures must have been loaded.
func (res *results) applyGaps() {
	vd := res.verdict
	all := slices.Concat(res.loaded.Gaps, res.loaded.Unaccepted(vd.gaps...))
	requested := res.record.requestedFaults()
	applies := func(g runs.Gap) bool { return len(g.Faults) == 0 || len(requested.Intersect(g.Faults)) > 0 }
	vd.gaps = xslices.Filter(all, applies)
	if len(vd.gaps) == 0 || vd.worst == checker.FAIL {
		return
	}
	if vd.worst == checker.OK {
		vd.worst, vd.kind = checker.INCONCLUSIVE, known.KindGap
	}
	vd.reasons = append(vd.reasons, res.loaded.DescribeGaps(vd.gaps))
}

// requestedFaults returns the faults that the run was to have, whether or not the system has them.
func (rec *record) requestedFaults() nemesis.Selection {
	if rec.plan.given {
		return xslices.Map(rec.plan.variants(), func(v fault.Variant) string { return v.Name })
	}
	selection, _ := nemesis.ParseSelection(rec.cfg.Nemesis) // Config.Validate has reported the error
	return selection
}

// addImpossibleFaults records the requested faults that the system lacks with every seed.
func (p *player) addImpossibleFaults() {
	for _, g := range p.cfg.ImpossibleFaults(p.record.plan.unavailable) {
		p.verdict.addGap(g)
	}
	if !p.record.plan.given {
		return
	}
	for _, e := range p.record.plan.whole.Entries() {
		if reason := fault.Missing(e.Fault, p.env.target); reason != "" {
			text := fault.Text(e.Fault) + " is " + reason + ", so remove it from the schedule"
			p.verdict.addGap(runs.Gap{Reason: text})
		}
	}
}
