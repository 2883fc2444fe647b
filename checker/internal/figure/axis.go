package figure

import (
	"slices"

	"ordeal/world"
)

// Dimensions of the axis, in pixels.
const (
	axisHeight = 32
	// leadIn shows the roles before the first card.
	leadIn = 70
	// edgeGap is the space that the start or end of a span asks for, and edgeGapsMax bounds that
	// space between two instants.
	edgeGap     = 24
	edgeGapsMax = 96
)

// axis maps times to x coordinates, and keeps their order.
type axis struct {
	left, right int
	// instants holds the times of the cards, in ascending order, and xs their coordinates.
	instants []world.Time
	xs       []int
	// edges holds the other times at which a span starts or ends, in ascending order.
	edges []world.Time
	// starting holds the cards that start at each instant. Their numbers stand side by side.
	starting map[world.Time][]*Card
}

// newAxis returns an axis on which each interval of the evidence is as wide as its box, or as
// nearly so as the width of the figure permits.
func newAxis(f *Figure, evidence []*box) *axis {
	a := &axis{
		left:     namesWidth(f.Lanes),
		right:    width - margin - arrowsWidth(f.Arrows),
		starting: map[world.Time][]*Card{},
	}
	a.collectTimes(f)

	const percentStep = 5
	spare := -1
	for percent := 100; spare < 0 && percent >= 0; percent -= percentStep {
		spare = a.right - a.space(evidence, percent)
	}
	for i := range a.xs {
		a.xs[i] += spare * (2*i + 1) / (2 * len(a.xs)) // each end gets half a share
	}
	return a
}

// collectTimes sets the instants and the edges.
func (a *axis) collectTimes(f *Figure) {
	for _, cards := range [][]Card{f.Causes, f.Evidence} {
		for i := range cards {
			c := &cards[i]
			a.starting[c.From] = append(a.starting[c.From], c)
			a.instants = append(a.instants, c.From)
			if !c.Open && !c.isInstant() {
				a.instants = append(a.instants, c.To)
			}
		}
	}
	slices.Sort(a.instants)
	a.instants = slices.Compact(a.instants)

	for _, lane := range f.Lanes {
		for _, s := range slices.Concat(lane.Roles, lane.Faults) {
			a.edges = append(a.edges, s.From, s.To)
		}
	}
	slices.Sort(a.edges)
	a.edges = slices.DeleteFunc(slices.Compact(a.edges), func(t world.Time) bool {
		return slices.Contains(a.instants, t)
	})
}

// space gives each instant the least coordinate that leaves the text a percentage of the space that
// it asks for. It returns the right end of the result.
func (a *axis) space(evidence []*box, percent int) (end int) {
	scaled := func(pixels int) int { return pixels * percent / 100 }
	rightOf := func(b *box) int { return a.x(b.From) + scaled(b.width-b.lead()) }

	a.xs = make([]int, len(a.instants))
	x := a.left + badgeRadius
	if len(a.edges) > 0 {
		x += scaled(leadIn)
	}
	for i, t := range a.instants {
		if i > 0 {
			x += scaled(min(edgeGap*a.countEdges(a.instants[i-1], t), edgeGapsMax))
		}
		free := a.left // the right end of the boxes that have ended
		for _, b := range evidence {
			switch {
			case b.From == t:
				x = max(x, free+scaled(b.lead()))
			case b.From > t || b.Open:
			case b.To == t:
				x = max(x, rightOf(b))
			case b.To < t:
				free = max(free, rightOf(b)+boxGap)
			}
		}
		a.xs[i] = x
		x += badgePitch * max(1, len(a.starting[t]))
	}
	for _, b := range evidence {
		x = max(x, rightOf(b))
	}
	return x
}

// countEdges returns the number of edges in [from, to).
func (a *axis) countEdges(from, to world.Time) int {
	first, _ := slices.BinarySearch(a.edges, from)
	end, _ := slices.BinarySearch(a.edges, to)
	return end - first
}

// x returns the coordinate of an instant or an edge. The edges between two instants are spaced
// evenly, and those beyond all instants are at the ends of the axis.
func (a *axis) x(t world.Time) int {
	i, isInstant := slices.BinarySearch(a.instants, t)
	switch {
	case isInstant:
		return a.xs[i]
	case i == 0:
		return a.left
	case i == len(a.instants):
		return a.right
	}
	rank := a.countEdges(a.instants[i-1], t) + 1
	parts := a.countEdges(a.instants[i-1], a.instants[i]) + 1
	return a.xs[i-1] + (a.xs[i]-a.xs[i-1])*rank/parts
}

// slot returns the coordinate that is reserved for the number of a card, at its start.
func (a *axis) slot(c *Card) int {
	return a.x(c.From) + badgePitch*slices.Index(a.starting[c.From], c)
}

// interval returns the coordinates of the start and the end of a card.
func (a *axis) interval(c *Card) (from, to int) {
	switch {
	case c.Open:
		return a.x(c.From), a.right
	case c.isInstant():
		return a.slot(c), a.slot(c)
	}
	return a.x(c.From), a.x(c.To)
}

// drawAxis draws the axis, and labels as many instants as fit, beginning with the last.
func (c *canvas) drawAxis(a *axis, format func(world.Time) string) {
	const labelY, lineY = 8, 21
	c.back.path("axis", "M%d %dH%dm-6 -4l6 4l-6 4", a.left, lineY, a.right)
	limit := width
	previous := ""
	for i, t := range slices.Backward(a.instants) {
		label := format(t)
		size := small.measure(label)
		x := max(0, min(a.xs[i]-size/2, width-size))
		if label == "" || label == previous || x+size > limit {
			continue
		}
		c.back.path("axis", "M%d %dv-5", a.xs[i], lineY)
		c.front.text(x, labelY, Paragraph{Text: label, Font: small, Class: "note"})
		limit = x - boxGap
		previous = label
	}
	c.height = axisHeight
}
