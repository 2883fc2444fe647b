package invariants

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// fail records a violation with the events that led to it. The events are in chronological order.
// The first violation of each invariant also counts the later ones.
func (ob *Observer) fail(c *check, events ...violationEvent) {
	if ob.enforced != nil && !slices.Contains(ob.enforced, c) {
		return
	}
	to := ob
	if ob.parent != nil {
		to = ob.parent
		for i := range events {
			// The members of PD's group are nodes too, but the group is no region.
			nodes := phrase.Mention("", world.Objects{Nodes: events[i].text.Objects().Nodes})
			events[i].text = phrase.Format("%s%s", events[i].text.Rename(ob.names), nodes)
		}
	}

	to.count++
	first := slices.IndexFunc(to.violations, func(v checker.Violation) bool { return v.Check == c.Title })
	if first >= 0 {
		to.violations[first].Count++
		if to.violations[first].Count > repeatsMax {
			return
		}
	}

	found := checker.Violation{At: ob.clock(), Count: 1}
	found.SetProperty(c.Property)
	setEvents(&found, events...)
	texts := xslices.Map(found.Events, func(e checker.Event) string { return e.Text })
	prefix := ""
	if found.At != 0 {
		prefix = "at " + checker.Clock(found.At) + ": "
	}
	found.Message = prefix + strings.Join(texts, "; ")
	found.JoinsEvents = true
	found.Brief = summarize(events)
	to.violations = append(to.violations, found)
}

// summarize joins the brief forms of the events that have one.
func summarize(events []violationEvent) string {
	if !slices.ContainsFunc(events, func(e violationEvent) bool { return e.at == 0 }) {
		slices.SortStableFunc(events, func(a, b violationEvent) int { return cmp.Compare(a.at, b.at) })
	}
	briefs := xslices.Map(events, func(e violationEvent) string { return e.text.Brief() })
	return strings.Join(xslices.Without(briefs, ""), "; ")
}

// violationEvent is a [checker.Event] whose text still knows the objects that it mentions.
type violationEvent struct {
	// at is the time of the event, or 0 if it is unknown.
	at world.Time
	// text describes the event.
	text phrase.Text
	// isOnset is set if the event begins the lasting condition that the check forbids.
	isOnset bool
}

// asDetail returns an event that the headline omits.
func (e violationEvent) asDetail() violationEvent {
	return violationEvent{at: e.at, text: phrase.Detail("%s", e.text)}
}

// setEvents sets the events of v, and the objects that they mention. Each event is attributed to
// the first node that it mentions. If the events together mention only one node, the last event is
// attributed to that node too, since it may just say "the store".
func setEvents(v *checker.Violation, events ...violationEvent) {
	v.Concerns = phrase.Join(xslices.Map(events, func(e violationEvent) phrase.Text { return e.text }), "").Objects()
	plain := xslices.Map(events, func(e violationEvent) checker.Event {
		return checker.Event{At: e.at, Text: e.text.String(), Node: cmp.Or(e.text.Objects().Nodes...)}
	})
	if len(v.Concerns.Nodes) == 1 {
		plain[len(plain)-1].Node = v.Concerns.Nodes[0]
	}
	v.SetEvents(plain...)
	v.Since = xslices.Find(events, func(e violationEvent) bool { return e.isOnset }).at
}

// eventAt returns an event at the given time. A time of 0 means unknown. Pass keys, regions and
// stores as [phrase.Key], [phrase.Region] and [phrase.Store], so that the report can show their
// context.
func eventAt(at world.Time, format string, args ...any) violationEvent {
	return violationEvent{at: at, text: phrase.Format(format, args...)}
}

// untimedEvent returns an event at an unknown time.
func untimedEvent(format string, args ...any) violationEvent { return eventAt(0, format, args...) }

// onsetEvent returns the event with which a lasting condition began some time ago. A report looks for the
// causes there, and not at the time of the detection.
func (ob *Observer) onsetEvent(elapsed time.Duration, format string, args ...any) violationEvent {
	return violationEvent{at: max(0, ob.clock().Add(-elapsed)), text: phrase.Format(format, args...), isOnset: true}
}

// eventNow returns an event at the current time.
func (ob *Observer) eventNow(format string, args ...any) violationEvent {
	return eventAt(ob.clock(), format, args...)
}
