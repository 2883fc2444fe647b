package harness

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/objects"
	"ordeal/checker/report"
	"ordeal/harness/known"
)

// results turns the record and the findings of a run into its summary, its report and its other files.
// It changes nothing of the run.
type results struct {
	cfg     Config
	env     *environment
	record  *record
	verdict *verdict
	// loaded is cfg with the known failures and the version that Config.LoadKnown provides.
	loaded Config
	// triage is nil until summary has been called.
	triage *known.Triage
	// supported is Summary.Supported.
	supported []string
}

// write writes the history, the notes and the report.
func (res *results) write(sum *Summary) error {
	var errs []error
	if res.verdict.notes != "" {
		errs = append(errs, res.cfg.writeFile(CrashFile, res.verdict.notes))
	}
	err := ReplaceFile(filepath.Join(res.cfg.Out, HistoryFile), func(w io.Writer) error {
		return checker.WriteJSONL(w, res.reported().history)
	})
	errs = append(errs, err, res.keepNodeFiles(sum))

	page := res.completePage(sum)
	if in := res.env.inspector; in != nil {
		if sum.Times.Failure != in.FailedAt {
			page.Inspected = nil // the stacks were chosen for another failure
		}
		errs = append(errs, AddMessages(res.cfg.Out, &page, in.messages()))
		sum.Locations = page.Locations()
	}
	if res.cfg.DeferReport {
		errs = append(errs, writeReportData(res.cfg.Out, page))
	} else {
		errs = append(errs, writeReport(res.cfg.Out, page))
	}
	return errors.Join(errs...)
}

// completePage returns the data of the report: the result of page, the parameters of the run, and
// the additions of a Reporter.
func (res *results) completePage(sum *Summary) report.Data {
	page := res.page()
	page.System = res.loaded.Subject.String()
	page.Warnings = sum.Warnings
	// No single run is expected to have all families.
	if len(sum.Ineffective) > 0 && res.cfg.Nemesis != DefaultNemesis {
		warning := "requested faults that never took effect: " + strings.Join(sum.Ineffective, ", ")
		page.Warnings = append(slices.Clone(page.Warnings), warning)
	}
	page.NeedsNoFault = sum.needsNoFault()
	page.Conditions = sum.Conditions
	page.Requests = requestsOf(res.recordedScript())
	page.Outages = res.record.outages
	page.Stages = reportStages(sum, res.record.steps)
	page.Known = sum.Failures.ForReport()
	page.Advice = sum.Advice()
	page.Seed = res.cfg.Seed
	page.Flags = strings.Join(sum.Config.Args(), " ")
	page.Replay = res.cfg.Replay
	page.Reproduction = sum.Config.Reproduction()
	page.Nodes = res.env.serverNodes(page.Faults)
	page.Wall = time.Duration(sum.WallS * float64(time.Second))
	page.Events = sum.Events
	page.TraceHash = sum.TraceHash
	for _, name := range slices.Sorted(maps.Keys(sum.Settings)) {
		page.Settings = append(page.Settings, name+"="+sum.Settings[name])
	}
	if r, ok := res.cfg.System.(Reporter); ok {
		r.AddToReport(&page)
	}
	return page
}

// focusOf returns the focus of a violation, with the history of the regions that a Reporter provides.
func (res *results) focusOf(v *checker.Violation) report.Focus {
	var page report.Data
	if r, ok := res.cfg.System.(Reporter); ok {
		r.AddToReport(&page)
	}
	return report.NewFocus(v, page.Ranges)
}

// page returns the part of the report that describes the verdict, the history and the faults.
func (res *results) page() report.Data {
	t := res.reported()
	d := report.Data{
		Workload:     t.Load.Name,
		Verdict:      res.verdict.worst,
		Reasons:      res.verdict.reasons,
		Violations:   res.reportedFailures(),
		Due:          res.verdict.due,
		Checked:      res.verdict.checkCounts(),
		Virtual:      res.env.Now().Sub(0),
		History:      t.history,
		Explained:    FormatCounts(res.verdict.explained),
		Linearizable: !t.Load.Transactions && res.verdict.histories.reads == "" && objects.ByName(t.Load.Model) == nil,
	}
	if len(d.Violations) > 0 {
		d.Cause = res.triage.Precursor(d.Violations)
		d.DetectedBy = res.triage.DetectedBy(&d.Violations[0])
	}
	all := res.record.actions.withDeferred(res.record.faults())
	d.Faults = slices.DeleteFunc(all, func(f Fault) bool { return f.Skipped != "" })
	d.SkippedFaults = len(all) - len(d.Faults)
	return d
}

// Some facts about a run are known only after its report is written, often in another process: the
// shrunk run, a replay that diverged, or a new name of its directory. A run that is not OK
// therefore keeps the input of its report in ReportDataFile, from which UpdateReport renders it
// again.

// writeReport renders the report and the issue in dir. It keeps the data only for a run that is not
// OK.
func writeReport(dir string, d report.Data) error {
	issue, issueErr := issueOf(dir, d)
	page := d
	page.Issue = issue
	err := ReplaceFile(filepath.Join(dir, ReportFile), func(w io.Writer) error { return report.Write(w, page) })
	err = errors.Join(err, issueErr, writeIssue(dir, issue))
	var dataErr error
	if d.Verdict == checker.OK {
		dataErr = os.RemoveAll(filepath.Join(dir, ReportDataFile))
	} else {
		dataErr = writeReportData(dir, d)
	}
	return errors.Join(err, dataErr)
}

// writeReportData replaces the ReportDataFile in dir.
func writeReportData(dir string, d report.Data) error {
	return ReplaceFile(filepath.Join(dir, ReportDataFile), func(w io.Writer) error { return report.Encode(w, d) })
}

// UpdateReport applies update to the data of the report in dir, and renders the report again.
// Earlier updates are kept. It does nothing if dir has no ReportDataFile, because the run was OK
// or unfinished.
func UpdateReport(dir string, update func(*report.Data)) error {
	d, err := ReadReportData(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	update(&d)
	return writeReport(dir, d)
}

// ReadReportData reads the ReportDataFile in dir. The error wraps fs.ErrNotExist if the run was OK or
// unfinished.
func ReadReportData(dir string) (report.Data, error) {
	f, err := os.Open(filepath.Join(dir, ReportDataFile))
	if err != nil {
		return report.Data{}, err
	}
	defer f.Close()
	d, err := report.Decode(f)
	if err != nil {
		return d, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return d, nil
}
