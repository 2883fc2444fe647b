package serve

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"ordeal/harness"
)

// comparison is two runs side by side.
type comparison struct {
	A, B Run
	Code []row
	// Events says in words how the events of the runs compare where there is no first difference.
	Events string
	*harness.Difference
	Groups []group
}

type group struct {
	Name string
	Rows []row
}

// row compares one property of both runs.
type row struct{ Name, A, B string }

func newComparison(dir fs.FS, a, b Run) comparison {
	c := comparison{A: a, B: b}
	c.compareEvents(dir)
	add := func(name string, rows ...row) {
		rows = slices.DeleteFunc(rows, func(r row) bool { return r.A == "" && r.B == "" })
		c.Groups = append(c.Groups, group{name, rows})
	}
	both := func(name string, of func(Run) any) row {
		return row{name, fmt.Sprint(of(a)), fmt.Sprint(of(b))}
	}
	c.Code = []row{both("revision", func(r Run) any { return r.Revision }), both("Go", func(r Run) any { return r.Go })}
	add("Outcome", both("kind of failure", func(r Run) any { return r.Kind }),
		both("reasons", func(r Run) any { return cut(strings.Join(r.Reasons, "; ")) }),
		both("trace hash", func(r Run) any { return r.TraceHash }))
	add("Flags", pairs(flags(a), flags(b))...)
	add("Operations", both("ok", func(r Run) any { return r.Ops.OK }), both("failed", func(r Run) any { return r.Ops.Failed }),
		both("unknown", func(r Run) any { return r.Ops.Unknown }),
		both("virtual time", func(r Run) any { return fmt.Sprintf("%.1f s", r.VirtualS) }),
		both("wall time", func(r Run) any { return fmt.Sprintf("%.2f s", r.WallS) }),
		both("events", func(r Run) any { return r.Events }))
	add("Faults that took effect, of those applied", pairs(effective(a), effective(b))...)
	add("Operators of PD", pairs(operators(a), operators(b))...)
	return c
}

// compareEvents finds the first event in which two runs differ.
func (c *comparison) compareEvents(dir fs.FS) {
	switch {
	case c.A.TraceHash == "" && c.B.TraceHash == "":
		c.Events = "Only runs in simulated time can be compared event by event."
		return
	case c.A.TraceHash == c.B.TraceHash:
		c.Events = "This is the same run, event by event."
		return
	}
	of := func(r Run) fs.FS {
		sub, err := fs.Sub(dir, r.Path)
		if err != nil {
			panic(fmt.Sprintf("serve: the path %q was valid before: %v", r.Path, err))
		}
		return sub
	}
	found, err := harness.FirstDifference(of(c.A), of(c.B))
	if c.Difference = found; err != nil {
		c.Events = fmt.Sprintf("The first event that differs is not known: %v.", err)
	} else if found == nil {
		c.Events = "Logs, operations and faults are the same: only messages differ."
	}
}

// flags are those that a run was made with.
func flags(r Run) map[string]string {
	cfg, all := r.Flags, map[string]string{}
	cfg.Workload, cfg.Seed = r.Workload, r.Seed
	words := cfg.Args()
	if r.Again != "" {
		words = strings.Fields(r.Again)
	}
	for _, word := range words {
		if name, value, flag := strings.Cut(word, "="); flag {
			all[name] = value
		}
	}
	return all
}

// effective counts the faults of each kind that took effect.
func effective(r Run) map[string]string {
	counts, text := harness.FaultCounts{}, map[string]string{}
	counts.Add(r.Faults)
	for family, n := range counts {
		if n.Applied > 0 {
			text[family] = fmt.Sprintf("%d of %d", n.TookEffect, n.Applied)
		}
	}
	return text
}

func operators(r Run) map[string]string {
	text := map[string]string{}
	for k, n := range r.Operators {
		text[string(k)] = fmt.Sprint(n)
	}
	return text
}

// pairs returns rows for all names that either of two runs has.
func pairs(a, b map[string]string) []row {
	names := slices.Concat(sortedKeys(a), sortedKeys(b))
	slices.Sort(names)
	var rows []row
	for _, name := range slices.Compact(names) {
		rows = append(rows, row{name, a[name], b[name]})
	}
	return rows
}
