package delve

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// columnWidthMax bounds the width to which a value widens its column. A longer one shifts only its own row.
const columnWidthMax = 30

// Table returns a row for each line, with a mark at the time of the failure in seconds unless that is 0. Each
// statement has columns of its own, whose headings precede its first row.
func Table(lines []Printed, failedAt float64) (rows []string) {
	widths := map[string][]int{} // by statement
	for _, l := range lines {
		columns := widths[l.statement()]
		for i, cell := range l.cells() {
			if i == len(columns) {
				columns = append(columns, utf8.RuneCountInString(l.headings()[i]))
			}
			columns[i] = max(columns[i], min(utf8.RuneCountInString(cell), columnWidthMax))
		}
		widths[l.statement()] = columns
	}
	hasHeadings := map[string]bool{}
	for _, l := range lines {
		if failedAt != 0 && l.Seconds > failedAt {
			rows = append(rows, fmt.Sprintf("%11.6f  ---- the failure", failedAt))
			failedAt = 0
		}
		if !hasHeadings[l.statement()] {
			rows = append(rows, formatRow(l.headings(), widths[l.statement()]))
			hasHeadings[l.statement()] = true
		}
		rows = append(rows, formatRow(l.cells(), widths[l.statement()]))
	}
	return rows
}

// statement identifies the lines that share their columns.
func (p Printed) statement() string { return strings.Join(p.headings(), "\n") }

// headings returns the heading of each cell.
func (p Printed) headings() []string {
	return slices.Concat([]string{"", "", p.Location}, p.Expressions)
}

// cells returns the time, the node, the location and the values.
func (p Printed) cells() []string {
	return slices.Concat([]string{fmt.Sprintf("%11.6f", p.Seconds), p.Node, p.Location}, p.Values)
}

// formatRow pads each cell to its width.
func formatRow(cells []string, widths []int) string {
	var row strings.Builder
	for i, cell := range cells {
		fmt.Fprintf(&row, "%-*s  ", widths[i], cell)
	}
	return strings.TrimRight(row.String(), " ")
}
