package figure

import "slices"

// Dimensions of a lane, in pixels.
const (
	roleHeight  = 22
	faultHeight = 15
	laneGap     = 11
	// labelPadding is the space on each side of the label of a span.
	labelPadding = 5
	// spanWidthMin keeps a brief fault visible.
	spanWidthMin = 4
)

// nameLettersMax bounds the name of a lane.
const nameLettersMax = 20

// label returns the name of a lane as it is drawn.
func (l *Lane) label() Paragraph {
	return Paragraph{Text: Code.abbreviate(l.Name, nameLettersMax), Font: Bold, Class: "name"}
}

// namesWidth returns the width of the column that has the names of the lanes.
func namesWidth(lanes []Lane) int {
	widest := margin
	for _, lane := range lanes {
		widest = max(widest, Bold.measure(lane.label().Text)+boxGap)
	}
	return widest
}

// drawLanes draws the lanes, and returns the y coordinates of their centers. Labels keep clear of
// the numbers of the boxes.
func (c *canvas) drawLanes(lanes []Lane, a *axis, boxes []*box) (centers []int) {
	c.height += laneGap
	for i, lane := range lanes {
		var numbers, links []int
		for _, b := range boxes {
			if slices.Contains(b.Lanes, i) {
				numbers = append(numbers, b.anchor)
			}
			links = append(links, b.anchor)
		}
		top := c.height + laneGap
		center := top + roleHeight/2
		centers = append(centers, center)
		c.front.text(0, center, lane.label())
		c.back.path("lane", "M%d %dH%d", a.left, center, a.right)
		for _, s := range lane.Roles {
			r := rectangle{x: a.x(s.From), y: top, width: a.x(s.To) - a.x(s.From) - margin, height: roleHeight}
			if r.width > 0 {
				c.drawSpan(s, r)
				c.labelSpan(s, r, links, numbers)
			}
		}
		c.height = top + roleHeight
		c.drawFaults(lane.Faults, a, links)
	}
	return centers
}

// drawFaults draws the faults of a lane in as few rows as possible. A label that does not fit into
// its span stands next to it.
func (c *canvas) drawFaults(faults []Span, a *axis, links []int) {
	top := c.height + 1
	var taken []rectangle
	for _, s := range faults {
		from, to := a.x(s.From), a.x(s.To)
		if to == a.left || from == a.right {
			continue
		}
		bar := rectangle{x: from, y: top, width: max(to-from, spanWidthMin), height: faultHeight}
		label, area := bar, bar
		outside := false
		if needed := small.measure(s.Labels[len(s.Labels)-1]) + 2*labelPadding; needed > bar.width {
			outside = true
			label.x, label.width = bar.right(), needed
			area.width += needed
			if label.right() > width {
				label.x = bar.x - needed
				area.x = label.x
			}
		}
		area.y = dropBelow(area, taken, 1)
		bar.y, label.y = area.y, area.y
		taken = append(taken, area)
		c.drawSpan(s, bar)
		if outside {
			s.Class = "" // the label lacks the background of the bar
		}
		c.labelSpan(s, label, links, nil)
		c.height = max(c.height, area.bottom())
	}
}

// drawSpan draws the bar of a span.
func (c *canvas) drawSpan(s Span, r rectangle) {
	c.back.group(s.Class, s.Labels[0], func() { c.back.rect("span", r) })
}

// labelSpan writes the longest label that fits into r, if any does. It avoids the x coordinates of
// links if it can, and always those of numbers.
func (c *canvas) labelSpan(s Span, r rectangle, links, numbers []int) {
	for _, label := range s.Labels {
		for _, obstacles := range [][]int{links, numbers} {
			if x, ok := findGap(r, small.measure(label)+2*labelPadding, obstacles); ok {
				p := Paragraph{Text: label, Font: small, Class: "label " + s.Class}
				c.front.text(x+labelPadding, r.y+r.height/2, p)
				return
			}
		}
	}
}

// findGap returns the start of the first stretch of r that has the given size, and is clear of a
// badge at each of the obstacles.
func findGap(r rectangle, size int, obstacles []int) (x int, ok bool) {
	x = r.x
	for _, obstacle := range slices.Sorted(slices.Values(obstacles)) {
		if obstacle-badgeRadius < x+size {
			x = max(x, obstacle+badgeRadius)
		}
	}
	return x, x+size <= r.right()
}
