// Package figure lays out the picture of a failure, and writes it as SVG.
//
// A figure has three bands on one axis of time:
//
//	evidence   [2 put x = 1 → ok]        [3 get x → absent]
//	                  │                         │
//	lanes      s1 ════●═ leader ════════════════│════
//	           s2 ─①──── follower ──────────────●────
//	               │
//	causes     [1 partition]
//
// The axis keeps the order of all times, but spaces them as the text requires. No text overlaps
// other text. The package knows nothing about violations, and leaves all colors to a style sheet.
package figure

import (
	"fmt"
	"html"
	"strings"

	"ordeal/world"
)

// The size of a figure, in pixels. With the headline and the replay command, it fills a window of
// 1,280 by 900 pixels.
const (
	width = 1110
	// heightMax is exceeded only if even the briefest cards need more. The page then scales the
	// figure.
	heightMax = 620
)

// Figure is the content of a picture.
type Figure struct {
	// Evidence holds the cards above the lanes, sorted by their start.
	Evidence []Card
	// Arrows connects cards of Evidence.
	Arrows []Arrow
	Lanes  []Lane
	// Causes holds the cards below the lanes, sorted by their start. Each needs a lane.
	Causes []Card
	// FormatTime returns the label of a time on the axis, or "" for none.
	FormatTime func(world.Time) string
}

// Card is a numbered box of text about an instant or an interval.
type Card struct {
	Number int
	// Class holds the CSS classes.
	Class string
	// From and To are equal for an instant. A cause has only From.
	From, To world.Time
	// Open is set if the interval has no end. To is then ignored.
	Open bool
	// Essential exempts the card from the abbreviations of a crowded figure.
	Essential bool
	// Paragraphs begins with the title.
	Paragraphs []Paragraph
	// Lanes holds the indexes of the lanes to which the card is linked.
	Lanes []int
}

// isInstant reports whether the card has no duration.
func (c *Card) isInstant() bool { return !c.Open && c.To <= c.From }

// Arrow leads from one paragraph of the evidence to another.
type Arrow struct {
	From, To Endpoint
	Label    string
}

// Endpoint holds the indexes of a card and of one of its paragraphs.
type Endpoint struct{ Card, Paragraph int }

// Lane shows one node over time.
type Lane struct {
	Name string
	// Roles must not overlap.
	Roles []Span
	// Faults may overlap. They are drawn below the roles.
	Faults []Span
}

// Span is a labeled interval of a lane. The figure shows only the part within the times of its
// cards.
type Span struct {
	From, To world.Time
	// Class holds the CSS classes.
	Class string
	// Labels lists one or more alternatives, from the longest to the shortest.
	Labels []string
	// Serves marks a role in which a node is likely to serve requests. Their links prefer it.
	Serves bool
}

// style determines how much text the cards of a figure have.
type style struct {
	// lettersMax bounds a paragraph.
	lettersMax int
	// joined merges the paragraphs of each card of the evidence.
	joined bool
}

// styles is ordered from the most detailed to the briefest.
var styles = []style{
	{lettersMax: 200},
	{lettersMax: 200, joined: true},
	{lettersMax: 110, joined: true},
	{lettersMax: 70, joined: true},
	{lettersMax: 40, joined: true},
}

// cardWidths lists the widths at which the evidence may be wrapped, in the order of preference.
var cardWidths = []int{460, 360, 290, 230, 180}

// SVG returns an svg element with the most detailed layout that fits. The figure must have a card.
func (f *Figure) SVG() string {
	var best *canvas
	for _, s := range styles {
		for _, cardWidth := range cardWidths {
			if c := f.draw(s, cardWidth); best == nil || c.height < best.height {
				best = c
			}
		}
		if best.height <= heightMax {
			break
		}
	}
	return fmt.Sprintf(`<svg viewBox="0 0 %d %d" aria-hidden="true">%s%s%s</svg>`,
		width, best.height, &best.back, &best.links, &best.front)
}

// draw lays out the bands from top to bottom.
func (f *Figure) draw(s style, cardWidth int) *canvas {
	evidence := newBoxes(f.Evidence, s, cardWidth)
	axis := newAxis(f, evidence)
	c := &canvas{}
	c.drawAxis(axis, f.FormatTime)
	c.placeEvidence(evidence, axis, f.Arrows)
	anchorEvidence(evidence, axis, f.Lanes)
	c.drawArrows(evidence, f.Arrows)

	causes := arrangeCauses(f.Causes, s, axis)
	centers := c.drawLanes(f.Lanes, axis, append(causes, evidence...))
	c.drawEvidence(evidence, axis, centers)
	c.drawCauses(causes, centers)
	c.height += margin
	return c
}

// margin keeps the outlines of shapes within the figure.
const margin = 2

// canvas collects the elements of a figure in three layers, so that a link never covers text.
type canvas struct {
	back, links, front layer
	// height is the bottom of the elements that have been laid out so far.
	height int
}

// layer is a sequence of SVG elements. Its methods escape all strings.
type layer struct{ strings.Builder }

// rectangle is an area, in pixels from the top left.
type rectangle struct{ x, y, width, height int }

func (r rectangle) right() int  { return r.x + r.width }
func (r rectangle) bottom() int { return r.y + r.height }

// group wraps the elements that draw adds. A browser shows the tooltip when they are pointed at.
func (l *layer) group(class, tooltip string, draw func()) {
	fmt.Fprintf(l, `<g class="%s"><title>%s</title>`, html.EscapeString(class), html.EscapeString(tooltip))
	draw()
	l.WriteString("</g>\n")
}

// rect adds a rectangle with rounded corners.
func (l *layer) rect(class string, r rectangle) {
	fmt.Fprintf(l, `<rect class="%s" x="%d" y="%d" width="%d" height="%d" rx="4"></rect>`,
		html.EscapeString(class), r.x, r.y, r.width, r.height)
}

// path adds a path with formatted data.
func (l *layer) path(class, format string, coordinates ...any) {
	fmt.Fprintf(l, `<path class="%s" d="%s"></path>`, html.EscapeString(class), fmt.Sprintf(format, coordinates...))
}

// text adds one line that begins at x, and is centered on y.
func (l *layer) text(x, y int, p Paragraph) {
	font := fonts[p.Font]
	fmt.Fprintf(l, `<text class="%s" x="%d" y="%d" font-size="%g">%s</text>`,
		html.EscapeString(strings.TrimSpace(font.class+" "+p.Class)), x, y, font.size, html.EscapeString(p.Text))
}

const (
	// badgeRadius is the radius of the circle around a number.
	badgeRadius = 9
	// badgePitch is the minimum distance between the centers of two such circles.
	badgePitch = 2*badgeRadius + 2
)

// badge adds the number of a card in a circle.
func (l *layer) badge(x, y int, card *Card) {
	fmt.Fprintf(l, `<circle class="%s" cx="%d" cy="%d" r="%d"></circle>`,
		html.EscapeString(card.Class), x, y, badgeRadius)
	l.text(x, y, Paragraph{Text: fmt.Sprint(card.Number), Font: small, Class: "number"})
}
