package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// describeRegions returns a line for each of the splits, merges, elections and operators in the lineage
// of a violation that are nearest to it, in the order of time. These are what the system did by itself,
// or in response to the steps. There are none unless the system has several regions.
func describeRegions(d *Data, v *checker.Violation) []string {
	if !isTimed(v) || !d.hasSeveralRegions() {
		return nil
	}
	focus := NewFocus(v, d.Ranges)
	isLater := func(e checker.Event) bool { return e.At > span(v).to }
	timeOf := func(e checker.Event) timeRange { return instant(e.At) }
	var chosen []checker.Event
	omitted := 0
	for _, events := range [][]checker.Event{rangeChanges(d, focus), elections(d, focus), operatorStarts(d, focus)} {
		events = slices.DeleteFunc(events, isLater)
		near := nearest(events, contextEventsMax, onset(v), timeOf)
		slices.Reverse(near) // simultaneous events keep their order
		chosen = append(chosen, near...)
		omitted += len(events) - len(near)
	}
	slices.SortStableFunc(chosen, func(a, b checker.Event) int { return cmp.Compare(a.At, b.At) })
	lines := xslices.Map(chosen, func(e checker.Event) string {
		return clip(step{timeRange: instant(knownTime(e.At))}.When() + ": " + e.Text)
	})
	if omitted > 0 {
		lines = append(lines, "and "+plural(omitted, "more event")+" further from the failure")
	}
	return lines
}

// hasSeveralRegions reports whether the system divides its keys among regions.
func (d *Data) hasSeveralRegions() bool {
	inOtherRegion := func(l Leader) bool { return l.Region != d.Leaders[0].Region }
	return isSharded(d.Ranges) || slices.ContainsFunc(d.Leaders, inOtherRegion)
}

// rangeChanges returns an event for each key range that a region of the lineage has taken on.
func rangeChanges(d *Data, focus Focus) (events []checker.Event) {
	for i, r := range d.Ranges {
		if !focus.covers(r) {
			continue
		}
		text := fmt.Sprintf("region %d %s the keys %s", r.Region, describeOrigin(r, d.Ranges[:i]), r.keys())
		if len(r.Stores) > 0 {
			text += ", on " + xslices.Join(newDictionary(slices.Clone(r.Stores)), ", ", d.nodeName)
		}
		events = append(events, checker.Event{At: r.From, Text: text})
	}
	return events
}

// describeOrigin returns the words between a region and the keys that it has taken on, given all
// earlier ranges.
func describeOrigin(r Range, earlier []Range) string {
	var before *Range // the region's previous range
	var donor uint64  // the last other region that had keys of r
	for i, e := range earlier {
		if e.Region == r.Region {
			before = &earlier[i]
		}
	}
	for _, e := range earlier {
		gained := e.keys().Overlaps(r.keys()) && (before == nil || !e.keys().Overlaps(before.keys()))
		if gained {
			donor = e.Region
		}
	}
	switch {
	case before == nil && donor == 0:
		return "starts with"
	case before == nil:
		return fmt.Sprintf("is created from region %d, with", donor)
	case donor == 0:
		return "is split, and keeps"
	}
	return fmt.Sprintf("absorbs region %d, and now has", donor)
}

// elections returns an event for each leader of a region of the lineage.
func elections(d *Data, focus Focus) []checker.Event {
	inLineage := func(l Leader) bool { return l.Store != 0 && focus.hasRegion(l.Region, instant(l.From)) }
	return xslices.Select(d.Leaders, inLineage, func(l Leader) checker.Event {
		text := fmt.Sprintf("%s becomes the leader of region %d", d.nodeName(l.Store), l.Region)
		if l.Term != 0 {
			text += fmt.Sprintf(" in term %d", l.Term)
		}
		return checker.Event{At: l.From, Text: text}
	})
}

// operatorStarts returns an event for each of PD's operators on a region of the lineage.
func operatorStarts(d *Data, focus Focus) []checker.Event {
	inLineage := func(o Operator) bool { return focus.hasRegion(o.Region, instant(o.From)) }
	return xslices.Select(d.Operators, inLineage, func(o Operator) checker.Event {
		return checker.Event{At: o.From, Text: "PD starts " + o.describe()}
	})
}

// objectsNamedMax bounds the objects of one kind that describeFocus names.
const objectsNamedMax = 6

// describeFocus names the objects that have failed, and the other regions that held their keys. It
// returns "" if the objects are unknown.
func describeFocus(d *Data, focus Focus) string {
	var parts []string
	add := func(noun string, names []string) {
		if len(names) > 1 && noun != "" {
			noun += "s"
		}
		if more := len(names) - objectsNamedMax; more > 0 {
			names = append(names[:objectsNamedMax], fmt.Sprintf("and %d more", more))
		}
		if len(names) > 0 {
			parts = append(parts, oneLine(noun+" "+xslices.Join(names, ", ", clip)))
		}
	}
	number := func(id uint64) string { return fmt.Sprint(id) }
	failed := focus.Failed
	add("key", xslices.Map(failed.Keys, keyName))
	add("key range", xslices.Map(failed.Ranges, world.KeyRange.String))
	if d.hasSeveralRegions() {
		add("region", xslices.Map(failed.Regions, number))
	}
	add("", xslices.Map(failed.Nodes, d.nodeName))
	lineage := distinct(focus.Lineage, func(t *Tenure) uint64 { return t.Region })
	slices.Reverse(lineage)
	isOther := func(id uint64) bool { return !slices.Contains(failed.Regions, id) }
	add("the keys were in region", xslices.Select(lineage, isOther, number))
	return strings.Join(parts, "; ")
}
