package search

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// checkTally counts what some runs have checked. The zero value is empty.
type checkTally struct {
	// Histories counts the checked histories by their guarantees, and Held those that satisfy them.
	Histories map[string]int `json:"histories,omitempty"`
	Held      map[string]int `json:"held,omitempty"`
	// Invariants counts the runs that have evaluated each invariant.
	Invariants map[string]int `json:"invariants,omitempty"`
	// Common counts the runs by the elements of Summary.CommonChecks.
	Common map[string]int `json:"common,omitempty"`
	// Runs counts the runs with operations, to all of which those checks apply.
	Runs int `json:"runs,omitempty"`
	// Cases is the largest number of cases that have passed in one search.
	Cases int `json:"cases,omitempty"`
}

// checksOf returns the checks of one run.
func checksOf(s *runs.Summary) checkTally {
	c := checkTally{
		Histories:  map[string]int{},
		Held:       map[string]int{},
		Invariants: map[string]int{},
		Common:     map[string]int{},
	}
	if s.Ops.Total() > 0 {
		c.Runs = 1
	}
	for _, h := range s.Histories {
		c.Histories[h.Guarantee]++
		if h.Holds {
			c.Held[h.Guarantee]++
		}
	}
	for _, check := range s.Checks {
		if check.Invariant && check.Times > 0 {
			c.Invariants[check.Title] = 1
		}
	}
	for _, check := range s.CommonChecks() {
		c.Common[check] = 1
	}
	return c
}

// merge adds the checks of other runs.
func (c *checkTally) merge(o checkTally) {
	c.Histories = runs.AddCounts(c.Histories, o.Histories)
	c.Held = runs.AddCounts(c.Held, o.Held)
	c.Invariants = runs.AddCounts(c.Invariants, o.Invariants)
	c.Common = runs.AddCounts(c.Common, o.Common)
	c.Runs += o.Runs
	c.Cases = max(c.Cases, o.Cases)
}

// describe returns a line about the histories and one about the other checks, as far as there were any.
func (c checkTally) describe() (lines []string) {
	label := "checked: "
	if len(c.Histories) > 0 {
		guarantees := slices.Sorted(maps.Keys(c.Histories))
		lines = append(lines, "histories checked: "+xslices.Join(guarantees, ", ", c.describeHistories))
		label = "also checked: "
	}
	var others []string
	if len(c.Invariants) > 0 {
		others = append(others, phrase.Plural(len(c.Invariants), "invariant")+" of the nodes' state")
	}
	for _, check := range slices.Sorted(maps.Keys(c.Common)) {
		if runs := c.Common[check]; runs < c.Runs {
			check += " (in " + phrase.Plural(runs, "run") + ")"
		}
		others = append(others, check)
	}
	if c.Cases > 0 {
		others = append(others, phrase.Plural(c.Cases, "regression test"))
	}
	if len(others) > 0 {
		lines = append(lines, label+strings.Join(others, ", "))
	}
	return lines
}

// describeHistories returns a text such as "19 of 20 linearizable".
func (c checkTally) describeHistories(guarantee string) string {
	return fmt.Sprintf("%d of %d %s", c.Held[guarantee], c.Histories[guarantee], guarantee)
}
