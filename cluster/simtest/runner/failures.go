package runner

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

// failuresMax bounds the kinds of failure that are printed below the tables.
const failuresMax = 20

// failureGroup is runs that are not OK in the same way; the first one stands for them.
type failureGroup struct {
	first Result
	times int
}

// groups are the runs that are not OK by verdict and kind, the worst first, then the most frequent.
func groups(done []Result) (all []failureGroup) {
	for _, r := range done {
		if r.Summary.Verdict == checker.OK {
			continue
		}
		i := slices.IndexFunc(all, func(a failureGroup) bool {
			s := a.first.Summary
			return s.Verdict == r.Summary.Verdict && kindOf(s) == kindOf(r.Summary)
		})
		if i < 0 {
			i = len(all)
			all = append(all, failureGroup{first: r})
		}
		all[i].times++
	}
	slices.SortStableFunc(all, func(a, b failureGroup) int {
		return cmp.Or(checker.CompareWorst(a.first.Summary.Verdict, b.first.Summary.Verdict), cmp.Compare(b.times, a.times))
	})
	return all
}

// kindOf is the way in which a run is not OK. What came to no verdict has a reason only.
func kindOf(s *simtest.Summary) string {
	if s.Kind != "" || len(s.Reasons) == 0 {
		return s.Kind
	}
	return harness.FailureKind(s.Reasons[0])
}

// printFailures prints a line for each kind of failure, and then how to repeat the first run of the worst. Its report
// comes last, where a terminal leaves it in sight.
func printFailures(w io.Writer, done []Result, width int) {
	all := groups(done)
	for i, a := range all {
		if i == failuresMax {
			fmt.Fprintf(w, "and %d more kinds\n", len(all)-i)
			break
		}
		s := a.first.Summary
		about := fmt.Sprintf("%d× %s seed %s: %s", a.times, s.Workload, seeds(s.Seed, s.Flags.SecondSeed),
			cmp.Or(s.Headline, Reasons(s)))
		fmt.Fprintln(w, FailureLines(w, s.Verdict, about, width))
		if annotated() && i < annotationsMax {
			annotate(w, s.Verdict, kindOf(s), Reasons(s)+"\n"+ReplayLine(a.first.Config))
		}
	}
	if len(all) == 0 {
		printReports(w, done)
		return
	}
	if check := all[0].first.Summary.DetectedBy; check != "" {
		fmt.Fprintln(w, Fit("detected by: "+check, width))
	}
	worst := all[0].first.Config
	if worst.Out == "" {
		fmt.Fprintf(w, "replay: %s\n", ReplayLine(worst))
		return
	}
	name, file := "report", filepath.Join(worst.Out, harness.ReportFile)
	if stacks := filepath.Join(worst.Out, harness.CrashFile); !exists(file) && exists(stacks) {
		name, file = "stacks", stacks // the worker has died
	}
	fmt.Fprintf(w, "replay: %s\n%s: %s\n", ReplayLine(worst), name, file)
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

// ReplayLine returns the command that repeats a run: `ordeal replay` of its directory, or
// `ordeal run` with its flags if it has none.
func ReplayLine(cfg simtest.Config) string {
	if cfg.Out == "" {
		return Command() + " run " + strings.Join(cfg.Args(), " ")
	}
	return Command() + " replay " + shellQuote(cfg.Out)
}

// Command is how this program is called: by `go run`, unless somebody has built it.
func Command() string {
	self, err := os.Executable()
	if err != nil || strings.Contains(self, "go-build") || filepath.Base(self) == workerName {
		return "go run ./cmd/ordeal"
	}
	return shellQuote(os.Args[0])
}
