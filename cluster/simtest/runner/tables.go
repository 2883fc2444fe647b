package runner

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/jedib0t/go-pretty/v6/text"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

const (
	// rowsMax bounds the table of runs; the worst ones are kept.
	rowsMax = 100
	// runsWidth is how wide the table of runs is with all its columns, faultsWidth that of faults without the evidence.
	runsWidth, faultsWidth = 112, 62
	// reasonsMax bounds the reasons printed for one run; its summary has all.
	reasonsMax = 3
)

// Verdict is the worst of the results; an unfinished run counts as INCONCLUSIVE, and so does having made none.
func Verdict(results []Result) checker.Verdict {
	if len(results) == 0 {
		return checker.INCONCLUSIVE
	}
	worst := checker.OK
	for _, r := range results {
		if r.Summary == nil {
			worst = checker.Worst(worst, checker.INCONCLUSIVE)
		} else {
			worst = checker.Worst(worst, r.Summary.Verdict)
		}
	}
	return worst
}

// PrintResults prints the runs, the faults, each kind of failure, and how to see the worst again. No line but that of
// the last two, which are to be copied, is wider than width.
func PrintResults(w io.Writer, results []Result, width int) {
	var done []Result
	for _, r := range results {
		if r.Summary != nil {
			done = append(done, r)
		}
	}
	if len(done) > 0 {
		printRuns(w, done, width)
	}
	printFaults(w, done, width)
	if missing := len(results) - len(done); missing > 0 {
		fmt.Fprintf(w, "%d of %d runs were not finished\n", missing, len(results))
	}
	fmt.Fprintf(w, "verdict: %s\n", harness.Coloured(w, Verdict(results)))
	printFailures(w, done, width)
}

// newTable makes a table whose lines are cut at width, 0 for never.
func newTable(w io.Writer, width int, header ...any) table.Writer {
	t := table.NewWriter()
	t.SetOutputMirror(w)
	t.SetStyle(table.StyleLight)
	t.SetAllowedRowLength(width)
	t.Style().Format.Header, t.Style().Format.Footer = text.FormatDefault, text.FormatDefault
	t.AppendHeader(header)
	return t
}

func alignRight(t table.Writer, columns ...int) {
	var cfgs []table.ColumnConfig
	for _, c := range columns {
		cfgs = append(cfgs, table.ColumnConfig{Number: c, Align: text.AlignRight, AlignHeader: text.AlignRight,
			AlignFooter: text.AlignRight})
	}
	t.SetColumnConfigs(cfgs)
}

func printRuns(w io.Writer, done []Result, width int) {
	shown := shorten(done)
	header := table.Row{
		"workload", "seed", "verdict", "ok", "failed", "unknown", "faults", "virtual s", "wall s", "trace hash",
	}
	columns := len(header)
	if width < runsWidth {
		columns -= 2 // the summary of a run has them
	}
	t := newTable(w, width, header[:columns]...)
	alignRight(t, 2, 4, 5, 6, 7, 8, 9)
	for _, r := range shown {
		s := r.Summary
		t.AppendRow(table.Row{s.Workload, seeds(s.Seed, s.Flags.SecondSeed), harness.Coloured(w, s.Verdict), s.Ops.OK, s.Ops.Failed, s.Ops.Unknown, len(s.Faults),
			fmt.Sprintf("%.1f", s.VirtualS), fmt.Sprintf("%.2f", s.WallS), cmp.Or(s.TraceHash, "-")}[:columns])
	}
	var ops simtest.Ops
	var faults int
	var virtualS, wallS float64
	for _, r := range done {
		s := r.Summary
		ops.OK, ops.Failed, ops.Unknown = ops.OK+s.Ops.OK, ops.Failed+s.Ops.Failed, ops.Unknown+s.Ops.Unknown
		faults, virtualS, wallS = faults+len(s.Faults), virtualS+s.VirtualS, wallS+s.WallS
	}
	t.AppendFooter(table.Row{"all", len(done), "", ops.OK, ops.Failed, ops.Unknown, faults,
		fmt.Sprintf("%.1f", virtualS), fmt.Sprintf("%.2f", wallS), ""}[:columns])
	t.Render()
	if left := len(done) - len(shown); left > 0 {
		fmt.Fprintf(w, "and %d more runs, all no worse than these\n", left)
	}
}

// seeds names a run of a workload.
func seeds(seed, second uint64) string {
	if second == 0 {
		return fmt.Sprint(seed)
	}
	return fmt.Sprintf("%d, second seed %d", seed, second)
}

// shorten keeps rowsMax results, the worst ones, in their order.
func shorten(results []Result) []Result {
	if len(results) <= rowsMax {
		return results
	}
	order := make([]int, len(results))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return checker.CompareWorst(results[a].Summary.Verdict, results[b].Summary.Verdict)
	})
	order = order[:rowsMax]
	slices.Sort(order)
	var kept []Result
	for _, i := range order {
		kept = append(kept, results[i])
	}
	return kept
}

func printFaults(w io.Writer, done []Result, width int) {
	counts := harness.FaultCounts{}
	for _, r := range done {
		counts.Add(r.Summary.Faults)
	}
	if len(counts) == 0 {
		return
	}
	t := newTable(w, width, "fault", "took effect", "applied", "skipped", "evidence")
	alignRight(t, 2, 3, 4)
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		c := counts[kind]
		t.AppendRow(table.Row{kind, c.TookEffect, c.Applied, c.Skipped, text.Trim(c.Example, width-faultsWidth)})
	}
	t.Render()
}

func printReports(w io.Writer, done []Result) {
	for _, r := range done {
		if r.Config.Out == "" {
			continue
		}
		where := r.Config.Out
		if len(done) > 1 {
			where = filepath.Join(filepath.Dir(where), "*")
		}
		some := ""
		if slices.ContainsFunc(done, func(r Result) bool { return r.Config.FailedOnly }) {
			some = ", of runs that ended OK only those of the first seeds (-keep)"
		}
		fmt.Fprintf(w, "reports: %s%s\n", filepath.Join(where, harness.ReportFile), some)
		return
	}
}

// Reasons returns why a run is not OK, on one line.
func Reasons(s *simtest.Summary) string {
	line := strings.Join(s.Reasons[:min(len(s.Reasons), reasonsMax)], "; ")
	if more := len(s.Reasons) - reasonsMax; more > 0 {
		line += fmt.Sprintf("; and %d more", more)
	}
	return strings.Join(strings.Fields(line), " ")
}

// shellQuote quotes a path if a shell would not take it literally.
func shellQuote(path string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' ||
			strings.ContainsRune("/._-+:@%,", r)
	}
	if path != "" && strings.IndexFunc(path, func(r rune) bool { return !plain(r) }) < 0 {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
