package search

import (
	_ "embed"
	"html/template"
	"slices"
	"strings"

	"ordeal/internal/xslices"
	"ordeal/nemesis/steps"
)

//go:embed interruptions.html.tmpl
var interruptionsText string

// interruptionsTemplate renders an interruptionTable.
var interruptionsTemplate = template.Must(template.New("interruptions").Parse(interruptionsText))

// interruptionTable has a row for each state of a change, and a column for each role and absence.
type interruptionTable struct {
	States, Roles, Absences []string
	// Counts is Tally.Interruptions.
	Counts map[string]int
	// Cells holds the cells of all rows and columns.
	Cells []steps.Cell
}

// At returns the brief and the long cell of a row and a column, or none if they cannot occur.
func (t interruptionTable) At(state, role, absence string) []steps.Cell {
	return xslices.Filter(t.Cells, func(c steps.Cell) bool {
		return c.State == state && c.Role == role && c.Absence == absence
	})
}

// IsAttempted reports whether some run has aimed for a cell.
func (t interruptionTable) IsAttempted(c steps.Cell) bool {
	_, isAttempted := t.Counts[c.String()]
	return isAttempted
}

// Met counts the cells in which a fault has met the state.
func (t interruptionTable) Met() int {
	return xslices.Count(t.Cells, func(c steps.Cell) bool { return t.Counts[c.String()] > 0 })
}

// DrawInterruptions returns a section of a page that shows which absences have met which states of changes.
// It omits the states, roles and absences that no run has attempted, which a system may lack, and is empty
// if that leaves none.
func (t *Tally) DrawInterruptions() (template.HTML, error) {
	table := interruptionTable{Counts: t.Interruptions, Cells: steps.Cells()}
	attempted := xslices.Filter(table.Cells, table.IsAttempted)
	if len(attempted) == 0 {
		return "", nil
	}
	// narrow drops the cells whose value in one dimension no run has attempted. It returns the other values,
	// in the table's order.
	narrow := func(dimension func(steps.Cell) string) (values []string) {
		for _, value := range xslices.Map(steps.Cells(), dimension) {
			if !slices.Contains(values, value) && slices.Contains(xslices.Map(attempted, dimension), value) {
				values = append(values, value)
			}
		}
		table.Cells = xslices.Filter(table.Cells, func(c steps.Cell) bool {
			return slices.Contains(values, dimension(c))
		})
		return values
	}
	table.States = narrow(func(c steps.Cell) string { return c.State })
	table.Roles = narrow(func(c steps.Cell) string { return c.Role })
	table.Absences = narrow(func(c steps.Cell) string { return c.Absence })
	var section strings.Builder
	err := interruptionsTemplate.Execute(&section, table)
	return template.HTML(section.String()), err
}
