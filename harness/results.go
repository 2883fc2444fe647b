package harness

import (
	"errors"
	"slices"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/secret"
	"ordeal/internal/xslices"
)

// results turns the record and the findings of a run into its summary, its report and its other
// files. It changes nothing of the run.
type results struct {
	*player
	// loaded is cfg with the known failures and the version that Config.LoadKnown provides.
	loaded Config
	// triage is nil until summary has been called.
	triage *known.Triage
}

// write writes the history, the notes and the report.
func (res *results) write(sum *runs.Summary) error {
	var errs []error
	if res.verdict.notes != "" {
		errs = append(errs, res.cfg.WriteFile(runs.CrashFile, secret.Text(res.verdict.notes)))
	}
	err := res.cfg.WriteHistory(sum.Verdict, res.reported().history)
	errs = append(errs, err, res.keepNodeFiles(sum))

	page := res.completePage(sum)
	if in := res.env.inspector; in != nil {
		in.addCode(&page)
		errs = append(errs, runs.AddMessages(res.cfg.Out, &page, in.messages()))
		sum.Code = page.Code()
	}
	return errors.Join(append(errs, res.cfg.WriteReport(page))...)
}

// reported returns the workload whose history the run's report and runs.HistoryFile show. That is the
// first one with a failure of its own, in the order of failures, or else the main workload.
func (res *results) reported() *traffic {
	hasWorkload := func(v checker.Violation) bool { return v.Workload != "" }
	return res.record.trafficOf(xslices.Find(res.triage.Violations(), hasWorkload))
}

// reportedFailures returns report.Data.Violations and report.Data.Reasons. A violation whose
// operations are not in the reported history appears only as a reason.
func (res *results) reportedFailures() (violations []checker.Violation, reasons []string) {
	reasons = checker.Result{Reasons: res.verdict.reasons, Restated: res.verdict.restated}.Notes()
	for _, v := range res.triage.Violations() {
		if len(v.Ops) == 0 || res.record.trafficOf(v) == res.reported() {
			violations = append(violations, v)
		} else if !slices.Contains(reasons, v.Title()) {
			reasons = append(reasons, v.Title())
		}
	}
	return violations, reasons
}
