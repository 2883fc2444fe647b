package search

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"maps"
	"math"
	"slices"
	"strings"

	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/world"
)

//go:embed overlaps.html.tmpl
var overlapsText string

// overlapsTemplate renders an overlapPicture.
var overlapsTemplate = template.Must(template.New("overlaps").Parse(overlapsText))

// overlapPicture has a row for each fault family, and a column for each kind of change.
type overlapPicture struct {
	Columns []report.Count
	// Rows begins with runs.AnyFamily. The families with the most faults follow.
	Rows []overlapRow
	// Others lists the families that have met no change at all, with the numbers of their faults. Some, such
	// as faults of clients, never can.
	Others []string
}

// overlapRow has the bars of one fault family.
type overlapRow struct {
	Family string
	// Faults is the family's share of all faults.
	Faults bar
	// Changes has the share of each column that the family has met.
	Changes []bar
}

// bar is a part of a total.
type bar struct{ Count, Total int }

// Percent returns the length of the bar. It rounds up, so that only an empty bar is invisible.
func (b bar) Percent() int { return int(math.Ceil(100 * float64(b.Count) / float64(max(1, b.Total)))) }

// DrawOverlaps returns a section of a page that shows which faults have met which changes. It is empty if no
// fault has taken effect during a workload.
func (t *Tally) DrawOverlaps() (template.HTML, error) {
	if len(t.Overlaps) == 0 {
		return "", nil
	}
	picture := overlapPicture{Columns: t.ChangeCounts()}
	families := slices.SortedFunc(maps.Keys(t.Overlaps), func(a, b string) int {
		return cmp.Or(t.Overlaps[b].Faults-t.Overlaps[a].Faults, cmp.Compare(a, b))
	})
	families = slices.DeleteFunc(families, func(family string) bool { return family == runs.AnyFamily })
	for _, family := range slices.Insert(families, 0, runs.AnyFamily) {
		o := t.Overlaps[family]
		row := overlapRow{Family: family, Faults: bar{Count: o.Faults, Total: t.Overlaps[runs.AnyFamily].Faults}}
		for _, column := range picture.Columns {
			met := o.Changes[world.ChangeKind(column.One)]
			row.Changes = append(row.Changes, bar{Count: met, Total: column.N})
		}
		hasMet := slices.ContainsFunc(row.Changes, func(b bar) bool { return b.Count > 0 })
		if hasMet || family == runs.AnyFamily || len(picture.Columns) == 0 {
			picture.Rows = append(picture.Rows, row)
		} else {
			picture.Others = append(picture.Others, fmt.Sprintf("%s (%d)", family, o.Faults))
		}
	}
	var section strings.Builder
	err := overlapsTemplate.Execute(&section, picture)
	return template.HTML(section.String()), err
}
