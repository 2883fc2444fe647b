package report

import (
	"cmp"
	"fmt"
	"html/template"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
	"ordeal/checker/internal/figure"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The picture of a failure shows its steps, with the same numbers. This file puts them into words
// and drawing_lanes.go adds the nodes. Package figure does the layout.

const (
	// cardOpsMax bounds the operations in the card of one request. As many more may be wrong ones,
	// and those with an arrow are always shown.
	cardOpsMax = 3
	// legalShownMax bounds the legal responses in a card.
	legalShownMax = 4
)

// CSS classes of cards. The other cards have the kind of their step as their class.
const (
	// classWrong marks the wrong request, or the failure itself.
	classWrong = "wrong"
	// classConflict marks requests that contradict each other, if no single one can be blamed.
	classConflict = "conflict"
)

// drawing is the picture of a failure.
type drawing struct {
	SVG template.HTML
	// Legend explains the colors that the picture has. Each name is a CSS class.
	Legend []Fact
	// Notes has sentences that explain the axis and the terms.
	Notes []string
}

// legend lists the entries that a drawing's legend can have.
var legend = []Fact{
	{Name: classWrong, Text: "what went wrong"},
	{Name: classConflict, Text: "requests that cannot all be right"},
	{Name: stepRequest, Text: "request, from sending to response"},
	{Name: stepFault, Text: "injected fault"},
	{Name: stepChange, Text: "change in the cluster"},
	{Name: roleClasses[Deposed], Text: "deposed: acts as the leader, but has a successor"},
}

// illustrator turns the steps of the first violation into a figure.
type illustrator struct {
	d *Data
	v *checker.Violation
	// steps holds the steps that are drawn. All have a time.
	steps []reportStep
	// invented lists the times that were given to steps without one.
	invented []world.Time
	// nodes holds the node of each lane.
	nodes []world.NodeID
	// endpoints locates the drawn operations, by their index in v.Ops.
	endpoints map[int]figure.Endpoint
	figure    figure.Figure
}

// newDrawing draws the steps of the first violation, of which there is at least one.
func newDrawing(d *Data, steps []reportStep) *drawing {
	il := illustrate(d, steps)
	return &drawing{SVG: template.HTML(il.figure.SVG()), Legend: xslices.Filter(legend, il.uses), Notes: il.notes()}
}

// uses reports whether the figure has something that an entry of the legend explains.
func (il *illustrator) uses(entry Fact) bool {
	isCard := func(c figure.Card) bool { return slices.Contains(strings.Fields(c.Class), entry.Name) }
	isRole := func(s figure.Span) bool { return s.Class == entry.Name }
	hasRole := func(l figure.Lane) bool { return slices.ContainsFunc(l.Roles, isRole) }
	f := &il.figure
	return slices.ContainsFunc(slices.Concat(f.Evidence, f.Causes), isCard) || slices.ContainsFunc(f.Lanes, hasRole)
}

// notes returns the sentences below the picture.
func (il *illustrator) notes() []string {
	notes := []string{"Time runs to the right, not to scale."}
	add := func(applies bool, note string) {
		if applies {
			notes = append(notes, note)
		}
	}
	isOfPD := func(r Role) bool { return r.Region == CoordinatorGroup && slices.Contains(il.nodes, r.Node) }
	isUntimed := func(s reportStep) bool { return slices.Contains(il.invented, s.from) }
	isUnproven := func(s reportStep) bool { return s.Reason != "" && !s.isNeeded }
	untimed := xslices.Select(il.steps, isUntimed, func(s reportStep) string { return fmt.Sprint("step ", s.Number) })
	omitted := len(il.v.Ops) - len(il.endpoints)
	add(omitted > 0, "The counterexample has "+phrase.Plural(omitted, "more operation")+".")
	add(len(untimed) > 0, "The time of "+strings.Join(untimed, ", ")+" is unknown.")
	add(il.d.hasSeveralRegions(), "A region is a shard of the keys, with its own leader.")
	add(slices.ContainsFunc(il.d.Roles, isOfPD), "PD assigns the regions to the nodes.")
	add(slices.ContainsFunc(il.steps, isUnproven), "Only a step that is marked as needed is a proven cause.")
	add(il.d.NeedsNoFault, "No fault was injected.")
	return notes
}

// illustrate returns an illustrator whose figure is complete.
func illustrate(d *Data, steps []reportStep) *illustrator {
	il := &illustrator{d: d, v: &d.Violations[0], endpoints: map[int]figure.Endpoint{}}
	il.figure.FormatTime = il.formatTime
	il.setSteps(steps)
	il.addLanes()
	for _, s := range il.steps {
		switch {
		case s.Kind == stepRequest:
			il.addRequest(s)
		case isEvidence(s):
			il.addEvent(s)
		default:
			il.addCause(s)
		}
	}
	il.addArrows()
	return il
}

// isEvidence reports whether a step shows the violation, as opposed to a possible cause.
func isEvidence(s reportStep) bool {
	return s.Kind == stepRequest || s.Kind == stepEvent || s.Kind == stepFailure
}

// setSteps gives each step its place in time. One without a time directly precedes the failure, and
// a lasting failure, such as an outage, extends back to its beginning.
func (il *illustrator) setSteps(steps []reportStep) {
	end := il.v.At
	if end == 0 {
		for _, s := range steps {
			end = max(end, s.from+stepsMax)
		}
	}
	for i, s := range steps {
		switch {
		case s.timeRange == timeRange{} && len(il.v.Ops) == 0:
			s.timeRange = instant(end - world.Time(len(steps)-1-i))
			il.invented = append(il.invented, s.from)
		case s.Kind == stepEvent && il.v.Since != 0 && s.node == 0 && (s.from == il.v.Since || s.from == end):
			continue // the bar of the failure already shows its beginning and its end
		case s.Kind == stepFailure && il.v.Since != 0:
			s.from = min(s.from, il.v.Since)
		}
		il.steps = append(il.steps, s)
	}
	slices.SortStableFunc(il.steps, func(a, b reportStep) int { return cmp.Compare(a.from, b.from) })
}

// formatTime returns the label of a time on the axis.
func (il *illustrator) formatTime(t world.Time) string {
	switch {
	case slices.Contains(il.invented, t):
		return ""
	case il.d.Source != "" || t <= 0:
		return checker.Clock(t)
	}
	return reportStep{timeRange: instant(t)}.When()
}

// newCard returns the card of a step, with its title.
func (il *illustrator) newCard(s reportStep, title string) figure.Card {
	return figure.Card{
		Number:     s.Number,
		Class:      s.Kind,
		From:       s.from,
		To:         s.to,
		Open:       s.to == Open,
		Paragraphs: []figure.Paragraph{{Text: phrase.EscapeControls(title), Font: figure.Bold, Class: "title"}},
		Lanes:      il.lanesOf(s),
	}
}

// write adds a paragraph to a card, unless the text is empty.
func write(c *figure.Card, font figure.Font, class, text string) {
	if text != "" {
		text = phrase.EscapeControls(oneLine(clipTo(text, requestMax)))
		c.Paragraphs = append(c.Paragraphs, figure.Paragraph{Text: text, Font: font, Class: class})
	}
}

// addRequest adds the card of a request. Of a request in the counterexample, it shows the parts
// that matter.
func (il *illustrator) addRequest(s reportStep) {
	c := il.newCard(s, "Client "+s.Actor)
	if s.from <= checker.Beginning {
		c = il.newCard(s, "Initial state")
	}
	responseClass := ""
	switch {
	case s.Wrong:
		c.Class, c.Essential = classWrong, true
		responseClass = "bad"
	case len(s.ops) > 0 && il.v.Wrong == 0:
		c.Class = classConflict
	}

	if len(s.ops) == 0 {
		write(&c, figure.Code, "", s.Code)
		write(&c, figure.Code, responseClass, "→ "+s.Result)
	}
	il.writeOps(&c, s.ops)
	for _, attempt := range s.hidden {
		write(&c, figure.Bold, "bad", checker.Capitalize(attempt))
	}
	write(&c, figure.Plain, "note", s.Reason)
	if s.Wrong {
		c.Paragraphs[0].Text += ": wrong response"
		write(&c, figure.Bold, "legal", describeLegal(il.v.Legal))
		isShown := func(o checker.Op) bool { return slices.Contains(il.v.Legal, strconv.Quote(o.Value)) }
		if len(il.v.Legal) > 1 || (len(il.v.Legal) == 1 && !slices.ContainsFunc(il.v.Ops, isShown)) {
			write(&c, figure.Plain, "note", "(counting all writes, shown or not)")
		}
		if len(il.v.Legal) == 0 && len(s.ops) > 0 {
			il.writeExpected(&c)
		}
	}
	if c.Open {
		c.Class += " open"
	}
	il.figure.Evidence = append(il.figure.Evidence, c)
}

// writeOps adds operations of the counterexample to the next card of the evidence.
func (il *illustrator) writeOps(c *figure.Card, indexes []int) {
	omitted := 0
	for position, i := range indexes {
		o := &il.v.Ops[i]
		hasArrow := slices.ContainsFunc(il.v.Arrows, func(a checker.Arrow) bool { return a.From == i || a.To == i })
		// The operations of a transaction share their ID, so all of them may count as wrong.
		isCrowded := position >= cardOpsMax && (!isWrong(il.v, o) || len(c.Paragraphs) > 2*cardOpsMax)
		if isCrowded && !hasArrow {
			omitted++
			continue
		}
		il.endpoints[i] = figure.Endpoint{Card: len(il.figure.Evidence), Paragraph: len(c.Paragraphs)}
		c.Open = c.Open || isOpenEnded(o)
		class := ""
		if isWrong(il.v, o) {
			class = "bad"
		} else if len(il.v.Arrows) > 0 && !hasArrow {
			class = "note"
		}
		if len(indexes) > 1 || len(il.v.Arrows) > 0 {
			write(c, figure.Code, class, o.Call()+" → "+o.Response())
			continue
		}
		write(c, figure.Code, "", o.Call())
		write(c, figure.Code, class, "→ "+responseOf(o))
		write(c, figure.Plain, "note", itemAt(il.v.Notes, i))
	}
	if omitted > 0 {
		write(c, figure.Plain, "note", "and "+phrase.Plural(omitted, "more operation"))
	}
}

// writeExpected adds the behavior of a correct system to a card, if it is known.
func (il *illustrator) writeExpected(c *figure.Card) {
	if expected := cmp.Or(il.v.Expected(), guaranteeOf(il.d, il.v)); expected != "" {
		write(c, figure.Plain, "legal", "Expected: "+expected)
	}
}

// describeLegal lists the responses that would have been right. It returns "" if they are unknown.
func describeLegal(legal []string) string {
	if len(legal) == 0 {
		return ""
	}
	text := "Should be: " + strings.Join(head(legal, legalShownMax), " or ")
	if more := len(legal) - legalShownMax; more > 0 {
		text += fmt.Sprintf(", or %d more", more)
	}
	return text
}

// addArrows adds the edges of a cycle between the drawn operations.
func (il *illustrator) addArrows() {
	for _, a := range il.v.Arrows {
		from, hasFrom := il.endpoints[a.From]
		to, hasTo := il.endpoints[a.To]
		if hasFrom && hasTo {
			label := fmt.Sprint(a.Why, " step ", il.figure.Evidence[to.Card].Number)
			il.figure.Arrows = append(il.figure.Arrows, figure.Arrow{From: from, To: to, Label: label})
		}
	}
}

// addEvent adds the card of one of the violation's events, or of the failure itself.
func (il *illustrator) addEvent(s reportStep) {
	c := il.newCard(s, il.v.Name())
	if s.Kind == stepEvent {
		c.Paragraphs = nil
	}
	if s.Kind == stepFailure && !endsWithEvent(il.v) {
		s.Text = il.v.Sentence() // the title of the card has the name
	}
	write(&c, figure.Plain, "", s.Text)
	if s.Kind == stepFailure {
		c.Class, c.Essential = classWrong, true
		il.writeExpected(&c)
	}
	il.figure.Evidence = append(il.figure.Evidence, c)
}

// addCause adds the card of a fault, an action, a change or an earlier violation.
func (il *illustrator) addCause(s reportStep) {
	s.to = s.from // the lanes show the duration
	c := il.newCard(s, causeTitle(s))
	write(&c, figure.Plain, "", cmp.Or(s.Text, s.Result))
	write(&c, figure.Plain, "note", s.Reason)
	il.figure.Causes = append(il.figure.Causes, c)
}

// faultTitles names the faults that have only one kind of impairment.
var faultTitles = map[world.ImpairmentKind]string{
	world.NodeDown:       "Node stopped",
	world.NodePaused:     "Node paused",
	world.LinksCut:       "Network partition",
	world.LinksDegraded:  "Network fault",
	world.DiskImpaired:   "Disk fault",
	world.DataDamaged:    "Data damaged",
	world.ClockChanged:   "Clock fault",
	world.ClientImpaired: "Fault of a client",
}

// causeTitle returns the title of the card of a cause.
func causeTitle(s reportStep) string {
	switch s.Kind {
	case stepFault:
		kinds := distinct(s.impairments, func(i *world.Impairment) world.ImpairmentKind { return i.Kind })
		if len(kinds) == 1 && faultTitles[kinds[0]] != "" {
			return faultTitles[kinds[0]]
		}
		return "Fault: " + strings.ReplaceAll(s.Label, "-", " ")
	case stepPlan, stepStage:
		return "Phase of the test"
	case stepAction:
		if s.Actor != "" {
			return "Test action"
		}
	case stepInvariant:
		return "Earlier violation"
	}
	return checker.Capitalize(s.Label)
}

// clientsOf returns the clients of ops, in order of their first operation.
func clientsOf(ops []checker.Op) []int {
	return distinct(ops, func(o *checker.Op) int { return o.Client })
}

// isOpenEnded reports whether an operation may take effect at any later time.
func isOpenEnded(o *checker.Op) bool {
	return o.Outcome == checker.Unknown || o.Return == checker.Never
}
