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
	Roles, Absences []string
	Rows            []interruptionRow
	// Met counts the cells in which a fault has met the state, and Possible all cells of the table.
	Met, Possible int
}

// interruptionRow is the row of one state.
type interruptionRow struct {
	State string
	// Columns has the brief and the long cell of each absence of each role, or none if they cannot occur.
	Columns [][]interruptionMark
}

// interruptionMark shows one cell.
type interruptionMark struct {
	steps.Cell
	// Count is the number of faults that have met the state.
	Count int
	// Attempted is set if some run has aimed for the cell.
	Attempted bool
}

// DrawInterruptions returns a section of a page that shows which absences have met which states of changes.
// It omits the states, roles and absences that no run has attempted, which a system may lack, and is empty
// if that leaves none.
func (t *Tally) DrawInterruptions() (template.HTML, error) {
	marks := xslices.Map(steps.Cells(), func(c steps.Cell) interruptionMark {
		count, attempted := t.Interruptions[c.String()]
		return interruptionMark{Cell: c, Count: count, Attempted: attempted}
	})
	// attempted returns the values of one dimension that some run has attempted, in the table's order.
	attempted := func(dimension func(interruptionMark) string) (values []string) {
		for _, value := range xslices.Map(marks, dimension) {
			hasValue := func(m interruptionMark) bool { return m.Attempted && dimension(m) == value }
			if !slices.Contains(values, value) && slices.ContainsFunc(marks, hasValue) {
				values = append(values, value)
			}
		}
		return values
	}
	table := interruptionTable{
		Roles:    attempted(func(m interruptionMark) string { return m.Role }),
		Absences: attempted(func(m interruptionMark) string { return m.Absence }),
	}
	for _, state := range attempted(func(m interruptionMark) string { return m.State }) {
		table.addRow(state, marks)
	}
	if len(table.Rows) == 0 {
		return "", nil
	}
	var section strings.Builder
	err := interruptionsTemplate.Execute(&section, table)
	return template.HTML(section.String()), err
}

// addRow adds and counts the marks of a state.
func (t *interruptionTable) addRow(state string, marks []interruptionMark) {
	row := interruptionRow{State: state}
	for _, role := range t.Roles {
		for _, absence := range t.Absences {
			column := xslices.Filter(marks, func(m interruptionMark) bool {
				return m.State == state && m.Role == role && m.Absence == absence
			})
			row.Columns = append(row.Columns, column)
			t.Possible += len(column)
			t.Met += xslices.Count(column, func(m interruptionMark) bool { return m.Count > 0 })
		}
	}
	t.Rows = append(t.Rows, row)
}
