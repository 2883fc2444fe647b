package harness

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/nemesis"
)

// Reproduction returns the commands that repeat the run on another machine. It has none unless
// c.Program is set.
func (c Config) Reproduction() report.Reproduction {
	r := report.Reproduction{Summary: SummaryFile, Build: Revision(), RealTime: c.Wall}
	if c.Out != "" {
		r.Dir, _ = filepath.Abs(c.Out) // it fails only without a working directory
	}
	for _, name := range slices.Sorted(maps.Keys(c.Options)) {
		// A report lists the values of the settings anyway.
		if name != "set" || !strings.Contains(c.Options[name], "=") {
			r.Options = append(r.Options, name+"="+c.Options[name])
		}
	}
	if c.Program == "" {
		return r
	}
	r.Replay = c.Program + " replay ."
	if strings.HasPrefix(c.Program, "ordeal ") {
		r.Replay = "ordeal replay ."
	}
	// The summary has the path of the system's file, which the reader must replace with their own.
	if system, ok := strings.CutPrefix(c.Program, "ordeal test "); ok && filepath.IsAbs(strings.Trim(system, "'")) {
		r.Replay += " " + system
	}
	if !c.hasGivenPlan() {
		r.Seed = c.Program + " " + strings.Join(c.Args(), " ")
	}
	return r
}

// issueOf returns the issue of the run in dir. If the run was shrunk, the issue has the steps of the
// shrunk run. It is "" unless the run has failed.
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
// It keeps the data, so that shrinking can update the issue.
func writeMissingIssue(c Config, s *Summary) error {
	if s.Verdict != checker.FAIL {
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
		Warnings: []string{"the run's process died, so its requests are unknown, and the faults are the planned " +
			"ones, with times from the start of the schedule"},
		Violations: []checker.Violation{{
			Check:     s.Kind,
			Message:   s.Reason(),
			Guarantee: "No node crashes or hangs under any fault.",
			Stack:     cmp.Or(s.Stack, string(output)),
		}},
	}
	for _, e := range plan.Schedule {
		end := e.At + e.For
		planned := Fault{Fault: nemesis.Text(e.Fault), AtS: e.At.Seconds(), HealS: end.Seconds(), TookEffect: true}
		planned.Named, planned.Description = nemesis.Describe(e.Fault)
		d.Faults = append(d.Faults, planned)
	}
	return errors.Join(writeIssue(c.Out, report.Issue(d)), writeReportData(c.Out, d))
}
