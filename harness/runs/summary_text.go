package runs

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
)

// reasonsMax bounds the reasons that Reason includes.
const reasonsMax = 3

// Title names the run, such as "register seed 7", or "register+lock seed 7" with a companion.
func (s *Summary) Title() string {
	name := strings.Join(append([]string{s.Workload}, s.Config.Companions...), "+")
	if s.Config.SecondSeed != 0 {
		return fmt.Sprintf("%s seed %d, second seed %d", name, s.Seed, s.Config.SecondSeed)
	}
	return fmt.Sprintf("%s seed %d", name, s.Seed)
}

// Reason returns the first reasons for the verdict on one line.
func (s *Summary) Reason() string {
	line := strings.Join(s.Reasons[:min(len(s.Reasons), reasonsMax)], "; ")
	if more := len(s.Reasons) - reasonsMax; more > 0 {
		line += fmt.Sprintf("; and %d more", more)
	}
	return strings.Join(strings.Fields(line), " ")
}

// String describes the run in one line.
func (s *Summary) String() string {
	text := fmt.Sprintf("%s: %s", s.Title(), s.Outcome())
	if s.Ops.Total() > 0 || s.Attempted() > 0 {
		text += fmt.Sprintf(", %d operations (%d unknown), %d of %d faults took effect",
			s.Ops.Total(), s.Ops.Unknown, s.TookEffect(), s.Attempted())
	} else if s.Kind != "" {
		text += " (" + s.Kind + ")"
	}
	text += fmt.Sprintf(", %.1f s of test time in %.2f s", s.VirtualS, s.WallS)
	if s.TraceHash != "" {
		text += ", trace " + s.TraceHash
	}
	return text
}

// Err returns nil if the verdict is OK, and otherwise an error with the reasons, the code, the path of
// the report and the replay command.
func (s *Summary) Err() error {
	if s.Verdict == checker.OK {
		return nil
	}
	text := fmt.Sprintf("%s %s: %s", s.Verdict, s.Title(), strings.Join(s.Reasons, "; "))
	text = strings.Join(append([]string{text}, s.Code...), "\n")
	if s.Divergence != "" {
		text += "\n" + DivergenceWarning(s.Divergence)
	}
	if s.RunDir != "" {
		text += "\nreport: " + filepath.Join(s.RunDir, ReportFile)
	}
	return errors.New(text + "\nreplay: " + s.Replay)
}

// DivergenceWarning explains to the user that the replay of a run has diverged, given its
// Summary.Divergence.
func DivergenceWarning(divergence string) string {
	return "replay diverged: " + divergence + ". The result stands, but the seed may not reproduce it."
}

// Context returns lines about the circumstances of the main failure: the IDs of the nodes in the
// system's logs, the first check that was cut short, why a similar known or documented failure does
// not explain it, and where the code was.
func (s *Summary) Context() (lines []string) {
	if frames := BlamedFrames(s.Stack); len(frames) > 0 && s.Verdict == checker.FAIL {
		lines = append(lines, "at "+frames[0].String())
		if len(frames) > 1 { // an assertion usually fails because of its caller
			lines = append(lines, report.Site{Label: "called from", Frames: frames[1:]}.String())
		}
	}
	_, refuted := s.Failures.DescribeExcuses()
	lines = slices.Concat(lines, refuted, s.Background)
	isCutShort := func(c checker.DueCheck) bool { return c.State == checker.Unfinished && c.Reason != NotReached }
	if i := slices.IndexFunc(s.Due, isCutShort); i >= 0 && s.Verdict == checker.FAIL {
		lines = append(lines, fmt.Sprintf("%s: %s: %s", known.KindUnchecked, s.Due[i].Name, s.Due[i].Reason))
	}
	return slices.Concat(lines, s.Failures.DescribeResemblances(), s.Locations)
}

// Related returns lines about the documented and the known failures of the run.
func (s *Summary) Related() []string {
	documented, _ := s.Failures.DescribeExcuses()
	return append(documented, s.Failures.DescribeKnown()...)
}

// Advice returns lines for the user about a run with a new failure: how to declare it known. The
// lines must not be wrapped.
func (s *Summary) Advice() (lines []string) {
	for _, f := range s.Failures {
		for _, r := range f.Suggested {
			lines = append(lines, "  -known="+ShellQuote(r.String()))
		}
	}
	if len(lines) == 0 {
		return nil
	}
	const heading = "to pass over this failure, add these flags, or list their rules as known in ordeal.yaml:"
	return slices.Insert(lines, 0, heading)
}

// FormatCounts lists counts by name, such as "3× exit (disk error), 1× exit (member removal)".
func FormatCounts(counts map[string]int) string {
	format := func(name string) string { return fmt.Sprintf("%d× %s", counts[name], name) }
	return xslices.Join(slices.Sorted(maps.Keys(counts)), ", ", format)
}

// WeakRun begins a warning that a run has not exercised something, as may happen by chance. If all runs
// of a search have the same such warning, it is INCONCLUSIVE.
const WeakRun = "weak run, because "

// OmittedStep begins the warning about a step of a given plan that the run could not perform.
const OmittedStep = "a step of the plan was omitted"

// Names in Summary.Due that CommonChecks describes.
const (
	// AvailabilityCheck verifies that a healthy quorum serves.
	AvailabilityCheck = "availability"
	// IncidentsCheck verifies that faults explain all crashes, exits and failed assertions.
	IncidentsCheck = "crashes and assertions"
)

// NotReached is the reason of a check that has not begun.
const NotReached = "the run ended before it"

// DescribeChecks returns a line that names the checks that have passed, and one line for each other
// check that was due.
func (s *Summary) DescribeChecks() (lines []string) {
	var passed []string
	for _, c := range s.Due {
		switch {
		case c.State == checker.Passed:
			passed = append(passed, c.Name)
		case c.Reason == "":
			lines = append(lines, fmt.Sprintf("%s: %s", c.State, c.Name))
		default:
			lines = append(lines, fmt.Sprintf("%s: %s (%s)", c.State, c.Name, c.Reason))
		}
	}
	if len(passed) == 0 {
		return lines
	}
	return slices.Insert(lines, 0, fmt.Sprintf("%s: %s", checker.Passed, strings.Join(passed, ", ")))
}

// CommonChecks describes those checks of all systems that the run has exercised, other than that of
// its history. The words are for a reader who does not know Ordeal.
func (s *Summary) CommonChecks() (checks []string) {
	descriptions := map[string]string{
		AvailabilityCheck:       "availability",
		checker.FinalReadsCheck: "final reads",
		IncidentsCheck:          "unexpected exits",
	}
	for _, c := range s.Due {
		if text := descriptions[c.Name]; text != "" && (c.State == checker.Passed || c.State == checker.Violated) {
			checks = append(checks, text)
		}
	}
	return checks
}
