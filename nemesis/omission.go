package nemesis

import (
	"regexp"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Some entries depend on other faults: held-store selects the node of a hold, and a condition may wait
// for a state that a fault causes. A plan that merely lacks one fault would lose those entries too. They
// are therefore pinned to the node and the time that they had in the run. Without the hold,
//
//	+1s for 2s hold-goroutine all in rare code pick(75)
//	+1s for 1s when goroutine-held after 0.1s within 3s: partition isolate(held-store)
//
// may become
//
//	+1.350s for 1s partition isolate(store(2))

// Omission describes the repetition of a run without some of its faults.
type Omission struct {
	// Plan and Records are those of the run.
	Plan    Plan
	Records []world.FaultRecord
	// Start is the time at which Plan.Schedule began.
	Start world.Time
	// Variants are omitted from all schedules, and from the choices of the steps.
	Variants Selection
	// Faults has the texts of further faults to omit.
	Faults []string
	// Pinned has the records of entries to pin, in addition to those that refer to an omitted fault.
	Pinned []world.FaultRecord
}

// Remainder returns the plan without the omitted faults, and with the entries that depend on them pinned.
func (o Omission) Remainder() Plan {
	less := o.Plan
	if len(o.Variants) > 0 {
		less = less.Without(o.Variants)
	}
	less.Start = xslices.Filter(o.Plan.Start, o.keeps)
	less.Schedule = o.scheduleOf(0).remainder()
	less.Steps = slices.Clone(less.Steps)
	for i := range less.Steps {
		less.Steps[i].Schedule = o.scheduleOf(i + 1).remainder()
	}
	return less
}

// Missed returns the records of the remaining entries that took effect in the run, but were skipped in
// its repetition. repeated has the records of a run of the Remainder.
func (o Omission) Missed(repeated []world.FaultRecord) (missed []world.FaultRecord) {
	for step := range len(o.Plan.Steps) + 1 {
		kept := xslices.Filter(o.scheduleOf(step).entries, func(e recordedEntry) bool { return o.keeps(e.Entry) })
		for _, r := range repeated {
			isOfSchedule := r.Step == step && 0 <= r.Entry && r.Entry < len(kept) && r.HasSource()
			if isOfSchedule && r.Skipped != "" && kept[r.Entry].record.TookEffect {
				missed = append(missed, kept[r.Entry].record)
			}
		}
	}
	return missed
}

func (o Omission) keeps(e fault.Entry) bool {
	return !o.Variants.Includes(fault.VariantOf(e.Fault)) && !slices.Contains(o.Faults, fault.Text(e.Fault))
}

// recordedEntry is an entry with its record, which is zero if the entry has not come due.
type recordedEntry struct {
	fault.Entry
	record world.FaultRecord
}

func (e recordedEntry) wasAttempted() bool { return e.record.WasAttempted() }

// recordedSchedule is one schedule of the plan of an Omission.
type recordedSchedule struct {
	omission Omission
	// step is as in world.FaultRecord.
	step    int
	entries []recordedEntry
}

// scheduleOf returns the schedule of the step at a position, or that of the workload for 0.
func (o Omission) scheduleOf(step int) recordedSchedule {
	schedule := o.Plan.Schedule
	if step > 0 {
		schedule = o.Plan.Steps[step-1].Schedule
	}
	entries := xslices.Map(schedule, func(e fault.Entry) recordedEntry { return recordedEntry{Entry: e} })
	for _, r := range o.Records {
		isOfSchedule := r.Step == step && 0 <= r.Entry && r.Entry < len(entries)
		if isOfSchedule && r.Fault == fault.Text(entries[r.Entry].Fault) {
			entries[r.Entry].record = r
		}
	}
	return recordedSchedule{omission: o, step: step, entries: entries}
}

// remainder implements Omission.Remainder for one schedule. It keeps the order of the entries.
func (s recordedSchedule) remainder() (less Schedule) {
	for _, e := range s.entries {
		switch {
		case !s.omission.keeps(e.Entry):
		case e.wasAttempted():
			less = append(less, s.pin(e))
		default:
			less = append(less, e.Entry)
		}
	}
	return less
}

// dependentSelector matches the selectors that refer to an earlier fault or to the match of a condition.
var dependentSelector = regexp.MustCompile(
	`\b(held-store|healed-store|matched-store|matched-peer|its-leader|other-leader)\b`)

// pin returns an attempted entry without its references to omitted faults. It returns the entry unchanged
// if the records do not identify a node that it needs.
func (s recordedSchedule) pin(e recordedEntry) fault.Entry {
	isForced := slices.ContainsFunc(s.omission.Pinned, func(r world.FaultRecord) bool {
		return r.Step == s.step && r.Entry == e.record.Entry
	})
	pinned := e.Entry
	announcer := s.announcer(e)
	losesCondition := fault.IsConditional(e.Fault) && (isForced || s.isOmitted(announcer))
	if losesCondition {
		pinned = s.withoutCondition(e)
	}

	isComplete := true
	text := dependentSelector.ReplaceAllStringFunc(pinned.String(), func(selector string) string {
		source, isLost := e, losesCondition
		switch {
		case selector == fault.HeldStore.String():
			source = s.latestHold(e.record.Armed(), HoldsWindow)
			isLost = isForced || s.isOmitted(source)
		case selector == fault.HealedStore.String():
			source = s.latestHealed(e)
			isLost = isForced || s.isOmitted(source)
		case selector == fault.MatchedStore.String() && announcer.wasAttempted():
			source = announcer
		}
		if !isLost {
			return selector
		}
		nodes := source.record.Nodes
		if len(nodes) == 0 || len(nodes) > 1 && selector != fault.HeldStore.String() {
			isComplete = false
			return selector
		}
		return fault.Store(nodes[0]).String()
	})
	parsed, err := ParseSchedule(text)
	if err != nil || !isComplete {
		return e.Entry
	}
	return parsed[0]
}

// isOmitted reports whether e was attempted in the run, and is omitted now. e may be zero.
func (s recordedSchedule) isOmitted(e recordedEntry) bool {
	return e.wasAttempted() && !s.omission.keeps(e.Entry)
}

// announcer returns the hold for which e has waited, or zero.
func (s recordedSchedule) announcer(e recordedEntry) recordedEntry {
	f, _ := e.Fault.(fault.When)
	if f.Cond.State != target.GoroutineHeld || f.Cond.Then != "" {
		return recordedEntry{}
	}
	holdsGoroutine := func(f fault.Fault) bool {
		_, ok := f.(catalog.HoldGoroutine)
		return ok
	}
	return s.latestHold(e.record.Armed().Add(-f.Cond.After), holdsGoroutine)
}

// recordPrecision covers the rounding of the times in records.
const recordPrecision = time.Microsecond

// latestHold returns the last entry that began by the given time and whose fault satisfies holds, or zero.
func (s recordedSchedule) latestHold(by world.Time, holds func(fault.Fault) bool) (latest recordedEntry) {
	for _, e := range s.entries {
		isEarlier := e.wasAttempted() && e.record.From() <= by.Add(recordPrecision)
		if isEarlier && holds(fault.UnwrapWhen(e.Fault)) && e.record.AtS >= latest.record.AtS {
			latest = e
		}
	}
	return latest
}

// latestHealed returns the last entry on a single node that ended before next began, or zero.
func (s recordedSchedule) latestHealed(next recordedEntry) (latest recordedEntry) {
	for _, e := range s.entries {
		hasEnded := e.wasAttempted() && e.For > 0 && e.record.To() <= next.record.Armed().Add(recordPrecision)
		if hasEnded && len(e.record.Nodes) == 1 && e.record.HealS >= latest.record.HealS {
			latest = e
		}
	}
	return latest
}

// withoutCondition returns the inner fault of a conditional entry, with its times in the run.
func (s recordedSchedule) withoutCondition(e recordedEntry) fault.Entry {
	f := e.Fault.(fault.When)
	at := s.withoutWaits(e.record.Armed()).Sub(s.start())
	pinned := fault.Entry{At: at.Round(time.Millisecond), For: e.For, Fault: f.Fault}
	if f.Until.State != "" && !e.record.Active {
		lasted := e.record.To().Sub(e.record.Armed())
		pinned.For = max(time.Millisecond, lasted.Round(time.Millisecond))
	}
	return pinned
}

// start returns the time at which the schedule began. That of a step is not recorded, so it is
// estimated from the entry that was the least late.
func (s recordedSchedule) start() world.Time {
	if s.step == 0 {
		return s.omission.Start
	}
	hasRecord := func(e recordedEntry) bool { return e.record.HasSource() }
	return slices.Min(xslices.Select(s.entries, hasRecord, func(e recordedEntry) world.Time {
		return s.withoutWaits(e.record.Armed()).Add(-e.At)
	}))
}

// withoutWaits returns t minus the time for which the schedule's clock had been stopped until then.
func (s recordedSchedule) withoutWaits(t world.Time) world.Time {
	var waited time.Duration
	for _, e := range s.entries {
		if _, waits := e.Fault.(catalog.Await); waits && e.record.From() < t {
			waited += min(t, e.record.To()).Sub(e.record.From())
		}
	}
	return t.Add(-waited)
}
