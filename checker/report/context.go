package report

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

const (
	// contextWindow is how long before a violation an event still counts as context.
	contextWindow = 500 * time.Millisecond
	// contextEventsMax is the maximum number of context events of each kind.
	contextEventsMax = 4
)

// Span returns the time range of a violation, including 500 ms of preceding context. to is 0 if the
// time is unknown.
func Span(v *checker.Violation) (from, to world.Time) {
	from, to = span(v)
	return max(0, from.Add(-contextWindow)), to
}

// violationContext describes the context of a violation: faults, and the leader and range changes of the
// regions that served its operations.
func violationContext(d *Data, v *checker.Violation) []string {
	from, to := Span(v)
	if to == 0 {
		return nil
	}
	var all []string
	add := func(what []string, more string) {
		all = append(all, what[:min(len(what), contextEventsMax)]...)
		if n := len(what) - contextEventsMax; n > 0 {
			all = append(all, fmt.Sprintf(more, n))
		}
	}
	if len(d.Violations) == 0 || v != &d.Violations[0] {
		// the causal chain lists the faults of the first violation
		add(faultsAround(d, from, to), "and %d more faults")
	}
	regions := regionsOf(v)
	add(leadersAround(d, regions, from, to), "and %d more leader changes")
	add(rangesAround(d, regions, from, to), "and %d more range changes")
	return all
}

// regionPattern and storePattern match region and store IDs in messages.
var regionPattern, storePattern = regexp.MustCompile(`\bregion (\d+)`), regexp.MustCompile(`\bstore (\d+)`)

// regionsOf returns the regions that served a violation's operations or that its message names.
func regionsOf(v *checker.Violation) (all []uint64) {
	for i := range v.Ops {
		if id := v.Ops[i].Region; id != 0 && !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	for _, id := range regionsInText(v.Message) {
		if !slices.Contains(all, id) {
			all = append(all, id)
		}
	}
	return all
}

// regionsInText returns the IDs of the regions that text names.
func regionsInText(text string) (all []uint64) {
	for _, m := range regionPattern.FindAllStringSubmatch(text, -1) {
		if id, err := strconv.ParseUint(m[1], 10, 64); err == nil {
			all = append(all, id)
		}
	}
	return all
}

func faultsAround(d *Data, from, to world.Time) []string {
	var all []string
	for _, f := range d.Faults {
		if f.During(from, to) {
			s := fmt.Sprintf("Fault %s, %s to %s", f.Fault, checker.Clock(f.From()), checker.Clock(f.To()))
			if f.Evidence != "" {
				s += ": " + f.Evidence
			}
			all = append(all, clip(s+"."))
		}
	}
	return all
}

func leadersAround(d *Data, regions []uint64, from, to world.Time) []string {
	var all []string
	for i, l := range d.Leaders {
		if l.From < from || l.From > to || !slices.Contains(regions, l.Region) {
			continue
		}
		s := fmt.Sprintf("Region %d: %s became leader at %s in term %d", l.Region, storeName(l.Store), checker.Clock(l.From), l.Term)
		if i > 0 && d.Leaders[i-1].Region == l.Region {
			s += fmt.Sprintf(", after %s in term %d", storeName(d.Leaders[i-1].Store), d.Leaders[i-1].Term)
		}
		all = append(all, s+".")
	}
	return all
}

func rangesAround(d *Data, regions []uint64, from, to world.Time) []string {
	var all []string
	for _, r := range d.Ranges {
		if r.From >= from && r.From <= to && slices.Contains(regions, r.Region) {
			all = append(all, clip(fmt.Sprintf("Region %d covers %s as of %s.", r.Region, keyRange(r.Start, r.End), checker.Clock(r.From))))
		}
	}
	return all
}
