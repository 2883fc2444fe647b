package runner

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"text/tabwriter"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

// CostTable returns the contents of cluster/simtest/costs.txt: a bound for each cost, derived from
// the runs with the verdict OK. The command that produced the runs is recorded in the header.
func CostTable(runs []*harness.Summary, command string) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "# Made by: %s\n# A bound is the highest value of sound runs, times the margin of its cost in costs.go.\n", command)
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "# cost\tbound\tmedian\tp99\thighest\tin\truns\tunit")
	for _, c := range simtest.Costs {
		have := slices.DeleteFunc(slices.Clone(runs), func(r *harness.Summary) bool {
			_, measured := r.Costs[c.Name]
			cfg, err := simtest.Decode(r.Config)
			return !measured || r.Verdict != checker.OK || err != nil || !cfg.Bounded()
		})
		if len(have) == 0 {
			continue
		}
		of := func(r *harness.Summary) float64 { return r.Costs[c.Name] }
		slices.SortStableFunc(have, func(a, b *harness.Summary) int { return cmp.Compare(of(a), of(b)) })
		top := have[len(have)-1]
		fmt.Fprintf(w, "%s\t%g\t%g\t%g\t%g\t%s-%d\t%d\t%s\n", c.Name, math.Ceil(max(of(top), 1)*c.Margin*10)/10,
			of(have[len(have)/2]), of(have[len(have)*99/100]), of(top), top.Workload, top.Seed, len(have), c.Unit)
	}
	_ = w.Flush() // writing to a buffer cannot fail
	return b.Bytes()
}
