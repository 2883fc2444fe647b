package figure

import "slices"

// placeEvidence puts each box over its interval, as high as the earlier boxes permit.
func (c *canvas) placeEvidence(boxes []*box, a *axis, arrows []Arrow) {
	top := c.height
	var taken []rectangle
	for i, b := range boxes {
		from, to := a.interval(b.Card)
		if to-from > b.width {
			b.wrap(to - from)
			b.width = to - from
		}
		b.x = max(margin, min(from-b.lead(), a.right-b.width))
		b.y = top

		// The arrows of a box need the space to its right, and two lines.
		hasArrow := slices.ContainsFunc(arrows, func(r Arrow) bool { return r.From.Card == i || r.To.Card == i })
		area := b.rectangle
		if hasArrow {
			b.height = max(b.height, 2*lineHeight+paddingY)
			area = rectangle{x: b.x, y: top, width: width - b.x, height: b.height}
		}
		area.y = dropBelow(area, taken, boxGap)
		b.y = area.y
		taken = append(taken, area)
		c.height = max(c.height, b.bottom())
	}
}

// anchorEvidence chooses the position of each link within its interval. A link keeps clear of the
// other numbers. If it can, it ends at a role that serves, passes behind no box, and is near the
// middle.
func anchorEvidence(boxes []*box, a *axis, lanes []Lane) {
	var taken []int
	for _, t := range a.instants {
		for _, card := range a.starting[t] {
			taken = append(taken, a.slot(card))
		}
	}
	for _, b := range boxes {
		from, to := a.interval(b.Card)
		var serving []rectangle
		for _, lane := range b.Lanes {
			for _, s := range lanes[lane].Roles {
				if s.Serves {
					serving = append(serving, rectangle{x: a.x(s.From), width: a.x(s.To) - a.x(s.From)})
				}
			}
		}
		cost := func(x int) int {
			total := distance(x, (from+to)/2)
			if b.Open {
				total = distance(x, from+badgePitch)
			}
			holdsNumber := func(r rectangle) bool { return r.x+badgeRadius < x && x < r.right()-badgeRadius }
			if !slices.ContainsFunc(serving, holdsNumber) {
				total += width * len(boxes)
			}
			for _, other := range boxes {
				if other.y > b.y && other.x-paddingY < x && x < other.right()+paddingY {
					total += width
				}
			}
			return total
		}
		b.anchor = a.slot(b.Card)
		taken = slices.DeleteFunc(taken, func(x int) bool { return x == b.anchor })
		for x := from; x <= to-badgeRadius; x++ {
			isTaken := slices.ContainsFunc(taken, func(other int) bool { return distance(x, other) < badgePitch })
			if !isTaken && cost(x) < cost(b.anchor) {
				b.anchor = x
			}
		}
		taken = append(taken, b.anchor)
	}
}

// distance returns the distance between two coordinates.
func distance(a, b int) int { return max(a-b, b-a) }

// drawEvidence draws the boxes with their links. A box may be wider than its interval, which a bar
// on its lower edge therefore shows.
func (c *canvas) drawEvidence(boxes []*box, a *axis, centers []int) {
	for _, b := range boxes {
		c.drawBox(b, centers)
		if from, to := a.interval(b.Card); from < to {
			c.front.path("duration "+b.Class, "M%d %dH%d", from, b.bottom()-1, to)
		}
		if len(b.Lanes) > 0 {
			c.links.path("link "+b.Class, "M%d %dV%d", b.anchor, b.bottom(), centers[slices.Max(b.Lanes)])
		}
	}
}

// trackGap is the distance between the vertical parts of two arrows, in pixels.
const trackGap = 12

// arrowsWidth returns the width of the column that is reserved for the labels and tracks of arrows.
func arrowsWidth(arrows []Arrow) int {
	labels := 0
	for _, r := range arrows {
		labels = max(labels, Bold.measure(r.Label)+2*boxGap)
	}
	return labels + trackGap*len(arrows)
}

// drawArrows leads each arrow out of the right side of its box, through its label, along a vertical
// track of its own, and back to the other box. At most one arrow may leave a box, as in a cycle.
func (c *canvas) drawArrows(boxes []*box, arrows []Arrow) {
	lineOf := func(e Endpoint) int { return boxes[e.Card].lineOf(e.Paragraph) }
	for i, r := range arrows {
		source, target := boxes[r.From.Card], boxes[r.To.Card]
		fromY, toY := lineOf(r.From), lineOf(r.To)
		if slices.ContainsFunc(arrows, func(other Arrow) bool { return lineOf(other.From) == toY }) {
			// The line is taken by the arrow that leaves the target.
			if toY == target.lineOf(0) {
				toY += lineHeight
			} else {
				toY = target.lineOf(0)
			}
		}
		labelX := source.right() + boxGap
		track := width - margin - trackGap*(len(arrows)-1-i)
		c.links.path("arrow", "M%d %dH%dM%d %dH%dV%dH%dm8 -5l-8 5l8 5",
			source.right(), fromY, labelX-2*margin,
			labelX+Bold.measure(r.Label)+margin, fromY, track, toY, target.right()+margin)
		c.front.text(labelX, fromY, Paragraph{Text: r.Label, Font: Bold, Class: "bad"})
	}
}
