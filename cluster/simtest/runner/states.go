package runner

import (
	"fmt"
	"io"

	"github.com/jedib0t/go-pretty/v6/table"

	"ordeal/cluster"
	"ordeal/internal/coverage"
)

// unreachedFrom is the number of runs from which a state that none has reached is reported.
const unreachedFrom = 100

// PrintStates prints how many of the declared states the runs have reached, with all also a table of them, the rarest
// first. After many runs it names each state that none has reached: bugs there go unnoticed.
func PrintStates(w io.Writer, results []Result, all bool) {
	var runs []coverage.Counts
	for _, r := range results {
		if r.Summary != nil && r.Summary.Reached != nil {
			runs = append(runs, r.Summary.Reached)
		}
	}
	if len(runs) == 0 {
		return
	}
	rows := coverage.Sum(runs, cluster.States())
	coverage.Rarest(rows)
	unreached := 0
	for unreached < len(rows) && rows[unreached].Runs == 0 {
		unreached++
	}
	if all {
		t := newTable(w, 0, "state", "runs", "times", "what it is")
		alignRight(t, 2, 3)
		for _, row := range rows {
			t.AppendRow(table.Row{row.Name, row.Runs, row.Times, row.About})
		}
		t.Render()
	}
	hint := "; -states lists them"
	if all {
		hint = ""
	}
	fmt.Fprintf(w, "states: %d of %d declared ones were reached in %d runs%s\n", len(rows)-unreached, len(rows),
		len(runs), hint)
	if len(runs) < unreachedFrom {
		return
	}
	for _, row := range rows[:unreached] {
		fmt.Fprintf(w, "NOT REACHED: none of %d runs came to %q: %s\n", len(runs), row.Name, row.About)
	}
}
