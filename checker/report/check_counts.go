package report

import "slices"

// addChecks lists the checked properties: first the violated ones, then those that were never
// exercised, and finally those that held.
func (v *view) addChecks(d *Data) {
	var broken, idle, held []checkRow
	for _, l := range d.Checked {
		row := checkRow{Promise: l.Text, Name: l.Title}
		for i := range d.Violations {
			row.Broken = row.Broken || d.Violations[i].Check == l.Title
		}
		if l.Times > 0 {
			row.Times = formatCount(int(l.Times))
		}
		switch {
		case row.Broken:
			broken = append(broken, row)
		case l.Times == 0:
			idle = append(idle, row)
		default:
			held = append(held, row)
		}
	}
	v.Checks, v.Idle = slices.Concat(broken, idle, held), len(idle)
}
