package runner

import (
	"fmt"
	"io"
	"slices"

	"github.com/jedib0t/go-pretty/v6/table"
)

// mutantLinesMax bounds the lines of a survivor that are printed; JSON has all.
const mutantLinesMax = 12

// PrintMutants prints how many mutants of each file met which fate, and then each survivor with the command that tries
// it again. Those that changed runs come first: there somebody could have noticed. Others were never reached, or are no
// mistakes.
func PrintMutants(w io.Writer, trials []MutantResult) {
	columns := []MutantStatus{Refused, KilledByTests, KilledByRuns, Survived, Unfinished}
	t := newTable(w, 0, "file", "mutants", "refused", "killed by tests", "killed by runs", "survived", "unfinished")
	alignRight(t, 2, 3, 4, 5, 6, 7)
	row := func(name string, own []MutantResult) table.Row {
		cells := table.Row{name, len(own)}
		for _, f := range columns {
			cells = append(cells, count(own, f))
		}
		return cells
	}
	var files []string
	for _, c := range trials {
		files = append(files, c.File)
	}
	slices.Sort(files)
	for _, f := range slices.Compact(files) {
		t.AppendRow(row(f, slices.DeleteFunc(slices.Clone(trials), func(c MutantResult) bool { return c.File != f })))
	}
	t.AppendFooter(row("all", trials))
	t.Render()
	survivors := slices.DeleteFunc(slices.Clone(trials), func(c MutantResult) bool { return c.Fate != Survived })
	slices.SortStableFunc(survivors, func(a, b MutantResult) int { return b.Changed - a.Changed })
	for _, c := range survivors {
		fmt.Fprintln(w)
		c.print(w)
	}
}

func count(trials []MutantResult, f MutantStatus) (n int) {
	for _, t := range trials {
		if t.Fate == f {
			n++
		}
	}
	return n
}

// print shows a survivor as a diff.
func (t *MutantResult) print(w io.Writer) {
	fmt.Fprintf(w, "%s:%d: %s, %d runs, ", t.File, t.Line, t.Operator, t.Runs)
	if t.Changed == 0 {
		fmt.Fprintln(w, "none of which it changed")
	} else {
		fmt.Fprintf(w, "%d of which it changed\n", t.Changed)
	}
	printed := 0
	for _, side := range []struct {
		mark  string
		lines []string
	}{{"-", t.Old}, {"+", t.New}} {
		for _, line := range side.lines {
			if printed++; printed <= mutantLinesMax {
				fmt.Fprintln(w, side.mark+line)
			}
		}
	}
	if printed > mutantLinesMax {
		fmt.Fprintf(w, "and %d more lines\n", printed-mutantLinesMax)
	}
	fmt.Fprintf(w, "again: %s mutants %s -only=%s -runs=100\n", Command(), t.Package, t.Name)
}
