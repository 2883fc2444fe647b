package figure

import (
	"slices"

	"ordeal/internal/xslices"
)

// Dimensions of a box, in pixels.
const (
	lineHeight = 17
	paddingX   = 9
	paddingY   = 7
	// firstLine is the center of the first line, from the top of the box.
	firstLine = paddingY + lineHeight/2
	// titleIndent leaves space for the number.
	titleIndent = badgePitch + 3
	// boxGap is the distance between two boxes, and between two paragraphs on one line.
	boxGap = 10
)

// box is a card with its layout.
type box struct {
	*Card
	rectangle
	style style
	// fragments holds the wrapped text.
	fragments []fragment
	// anchor is the x coordinate of the link to the lanes.
	anchor int
}

// fragment is the part of a paragraph that is on one line.
type fragment struct {
	Paragraph
	// index is that of the paragraph in its card.
	index int
	// x and y are relative to the box.
	x, y int
}

// newBoxes returns the smallest boxes that hold the cards, and are at most limit pixels wide.
func newBoxes(cards []Card, s style, limit int) (boxes []*box) {
	for i := range cards {
		b := &box{Card: &cards[i], style: s}
		if b.Essential {
			b.style = styles[0]
			b.wrap(max(limit, essentialWidthMin))
		} else {
			b.wrap(limit)
		}
		boxes = append(boxes, b)
	}
	return boxes
}

// essentialWidthMin is the least width at which an essential card is wrapped.
const essentialWidthMin = 290

// wrap breaks the text into lines for a box of at most limit pixels, and sets the size of the box.
func (b *box) wrap(limit int) {
	b.fragments = nil
	b.width = 0
	x := paddingX + titleIndent
	y := firstLine
	for i, p := range b.Paragraphs {
		rest := p.Font.abbreviate(p.Text, b.style.lettersMax)
		for rest != "" {
			joins := b.style.joined && x+p.Font.measure(rest) <= limit-paddingX
			if len(b.fragments) > 0 && !joins {
				x = paddingX
				y += lineHeight
			}
			p.Text, rest = p.Font.breakLine(rest, limit-paddingX-x)
			b.fragments = append(b.fragments, fragment{Paragraph: p, index: i, x: x, y: y})
			x += p.Font.measure(p.Text)
			b.width = max(b.width, x+paddingX)
			x += boxGap
		}
	}
	b.height = y + lineHeight/2 + paddingY + margin
}

// overhang is how far the box of an instant extends to the right of it, in pixels.
const overhang = 50

// lead returns how far a box extends to the left of its start. The box of an instant hangs over its
// causes, which leaves them more of the axis.
func (b *box) lead() int {
	if b.isInstant() {
		return max(b.width-overhang, b.width/2)
	}
	return 0
}

// lineOf returns the y coordinate of the first line of a paragraph.
func (b *box) lineOf(paragraph int) int {
	i := slices.IndexFunc(b.fragments, func(f fragment) bool { return f.index == paragraph })
	if i < 0 { // the paragraph is empty
		return b.y + firstLine
	}
	return b.y + b.fragments[i].y
}

// drawBox draws a box, and its number on each of its lanes, whose y coordinates centers holds.
func (c *canvas) drawBox(b *box, centers []int) {
	fullText := xslices.Join(b.Paragraphs, "\n", func(p Paragraph) string { return p.Text })
	c.front.group("box "+b.Class, fullText, func() {
		c.front.rect("frame", b.rectangle)
		c.front.badge(b.x+paddingX+badgeRadius-margin, b.lineOf(0)-1, b.Card)
		for _, f := range b.fragments {
			c.front.text(b.x+f.x, b.y+f.y, f.Paragraph)
		}
	})
	for _, lane := range b.Lanes {
		c.front.badge(b.anchor, centers[lane], b.Card)
	}
}

// dropBelow returns the least y coordinate, from r.y on, at which r keeps a distance of gap above
// and below from all others.
func dropBelow(r rectangle, others []rectangle, gap int) int {
	collides := func(o rectangle) bool {
		return r.x < o.right() && o.x < r.right() && r.y < o.bottom()+gap && o.y < r.bottom()+gap
	}
	for {
		i := slices.IndexFunc(others, collides)
		if i < 0 {
			return r.y
		}
		r.y = others[i].bottom() + gap
	}
}
