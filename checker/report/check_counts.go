package report

import "slices"

// looked lists what was checked: what was broken first, then what never had anything to look at, which is not the same
// as what held.
func (v *view) looked(d *Data) {
	var broken, idle, held []checkRow
	for _, l := range d.Looked {
		row := checkRow{Promise: l.Text, Name: l.Title}
		for i := range d.Violations {
			row.Broken = row.Broken || d.Violations[i].Check == l.Title
		}
		if l.Times > 0 {
			row.Times = grouped(int(l.Times))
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
