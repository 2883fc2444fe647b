package figure

import "slices"

// Dimensions of the causes, in pixels.
const (
	causeWidthMax = 300
	// causeWidthMin is the width below which the causes take two rows.
	causeWidthMin = 170
	// bendHeight is the space in which a link bends from its time to its box.
	bendHeight = 26
)

// causeLettersMin keeps a cause intelligible, however crowded the evidence is.
const causeLettersMin = 90

// arrangeCauses returns the boxes of the causes, each as near to its time as the others permit.
// Their y coordinates count from the top of the band.
//
// Many boxes alternate between two rows, like bricks. The link to a lower box then passes between
// two upper ones, so that no link crosses a box or another link.
func arrangeCauses(cards []Card, s style, a *axis) []*box {
	if len(cards) == 0 {
		return nil
	}
	const available = width - 2*margin + boxGap
	rows := 1
	if available/len(cards)-boxGap < causeWidthMin {
		rows = 2
	}
	pitch := min(available/(len(cards)+rows-1), (causeWidthMax+boxGap)/rows)
	size := pitch*rows - boxGap
	boxes := newBoxes(cards, style{lettersMax: max(s.lettersMax, causeLettersMin)}, size)

	leftmost := margin
	upperHeight := 0
	for i, b := range boxes {
		b.anchor = a.slot(b.Card)
		b.width = size
		rightmost := width - margin - size - pitch*(len(boxes)-1-i)
		b.x = min(max(b.anchor-size/2, leftmost), rightmost)
		leftmost = b.x + pitch
		if i%rows == 0 {
			upperHeight = max(upperHeight, b.height)
		}
	}
	for i, b := range boxes {
		b.y = i % rows * (upperHeight + boxGap)
	}
	return boxes
}

// drawCauses draws the boxes below the lanes, with their links.
func (c *canvas) drawCauses(boxes []*box, centers []int) {
	start := c.height
	middle := start + bendHeight/2
	end := start + bendHeight
	for _, b := range boxes {
		b.y += end
		x := b.x + b.width/2
		c.links.path("link "+b.Class, "M%d %dV%dC%d %d %d %d %d %dV%d",
			b.anchor, centers[slices.Min(b.Lanes)], start, b.anchor, middle, x, middle, x, end, b.y)
		c.drawBox(b, centers)
		c.height = max(c.height, b.bottom())
	}
}
