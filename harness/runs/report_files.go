package runs

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// Some facts about a run are known only after its report is written, often in another process: the
// shrunk run, a replay that diverged, or a new name of its directory. A run that is not OK
// therefore keeps the input of its report in ReportDataFile, from which UpdateReport renders it
// again.

// WriteReport writes the report of the run, without secrets. With DeferReport, it writes only the data.
func (c Config) WriteReport(d report.Data) error {
	if c.DeferReport {
		return writeReportData(c.Out, maskReport(d))
	}
	return writeReport(c.Out, d)
}

// writeReport renders the report and the issue in dir. It keeps the data only for a run that is not
// OK.
func writeReport(dir string, d report.Data) error {
	d = maskReport(d)
	issue, issueErr := issueOf(dir, d)
	page := d
	page.Issue = issue
	err := ReplaceFile(filepath.Join(dir, ReportFile), func(w io.Writer) error { return report.Write(w, page) })
	err = errors.Join(err, issueErr, writeIssue(dir, issue))
	if d.Verdict == checker.OK {
		return errors.Join(err, os.RemoveAll(filepath.Join(dir, ReportDataFile)))
	}
	return errors.Join(err, writeReportData(dir, d))
}

// writeReportData replaces the ReportDataFile in dir with a result of maskReport.
func writeReportData(dir string, d report.Data) error {
	return ReplaceFile(filepath.Join(dir, ReportDataFile), func(w io.Writer) error { return report.Encode(w, d) })
}

// UpdateReport applies update to the data of the report in dir, and renders the report again.
// Earlier updates are kept. It does nothing if dir has no ReportDataFile, because the run was OK
// or unfinished.
func UpdateReport(dir string, update func(*report.Data)) error {
	return rewriteReport(dir, update, writeReport)
}

// UpdateReportData is like UpdateReport, but renders nothing; see Files.DeferReport.
func UpdateReportData(dir string, update func(*report.Data)) error {
	return rewriteReport(dir, update, func(dir string, d report.Data) error { return writeReportData(dir, maskReport(d)) })
}

// rewriteReport applies update to the data of the report in dir, if there is any, and passes the result to write.
func rewriteReport(dir string, update func(*report.Data), write func(dir string, d report.Data) error) error {
	d, err := ReadReportData(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	update(&d)
	return write(dir, d)
}

// ReadReportData reads the ReportDataFile in dir. The error wraps fs.ErrNotExist if the run was OK
// or unfinished.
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

// issueOf returns the issue of the run in dir. If the run was shrunk, the issue has the steps of
// the shrunk run. It is "" unless the run has failed.
func issueOf(dir string, d report.Data) (string, error) {
	if d.Shrunk == nil {
		return report.Issue(d), nil
	}
	small, err := ReadReportData(filepath.Join(dir, ShrunkDir))
	if errors.Is(err, fs.ErrNotExist) {
		return report.Issue(d), nil // the user has removed the shrunk run
	} else if err != nil {
		return report.Issue(d), err
	}
	small.Reproduction.Seed = d.Reproduction.Seed
	small.Reproduction.Summary = path.Join(ShrunkDir, SummaryFile)
	small.Divergence = cmp.Or(small.Divergence, d.Divergence)
	return report.Issue(small), nil
}

// writeIssue replaces the IssueFile in dir, unless text is "".
func writeIssue(dir, text string) error {
	if text == "" {
		return nil
	}
	return ReplaceFile(filepath.Join(dir, IssueFile), func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	})
}

// writeMissingIssue writes the issue of a failed run whose process died before it wrote a report.
// It keeps the data, so that shrinking can update the issue. It does nothing for a run that has recorded its
// stages: such a run has finished, even if its files were not kept.
func writeMissingIssue(c Config, s *Summary) error {
	if s.Verdict != checker.FAIL || len(s.Stages) > 0 {
		return nil
	}
	if _, err := os.Stat(filepath.Join(c.Out, ReportDataFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	plan, err := nemesis.ParsePlan(s.Schedule)
	if err != nil {
		return err
	}
	output, _ := os.ReadFile(filepath.Join(c.Out, CrashFile)) // the process may have left none
	d := report.Data{
		System:       s.System.String(),
		Workload:     s.Workload,
		Seed:         s.Seed,
		Verdict:      s.Verdict,
		Replay:       s.Replay,
		Reproduction: c.Reproduction(),
		Stages:       plannedStages(c, plan),
		Warnings:     []string{"the run's process died and left no history; times are those of the schedule"},
		Violations: []checker.Violation{{
			Check:     s.Kind,
			Message:   s.Reason(),
			Guarantee: "No node crashes or hangs under any fault.",
			Stack:     cmp.Or(s.Stack, string(output)),
		}},
	}
	for _, e := range plan.Schedule {
		planned := world.FaultRecord{
			Fault:    fault.Text(e.Fault),
			AtS:      e.At.Seconds(),
			HealS:    (e.At + e.For).Seconds(),
			Unknown:  true,
			Evidence: "unknown, because it was planned but not recorded",
		}
		planned.Named, planned.Description = fault.Describe(nil /* target */, e.Fault)
		d.Faults = append(d.Faults, planned)
	}
	d = maskReport(d)
	return errors.Join(writeIssue(c.Out, report.Issue(d)), writeReportData(c.Out, d))
}
