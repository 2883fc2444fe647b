package shrink

import (
	"cmp"
	"context"
	"slices"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/world"
)

// A fault that loses a percentage of the messages hides which of them matter, and loses others in each
// attempt. Shrinking therefore lists the messages that such a fault has affected, and replaces it with as
// few of them as possible. If those are still many, the fault stays.

const (
	// singleMessagesMax bounds the messages that may replace one fault.
	singleMessagesMax = 8
	// messageClassesMax bounds the number of classes of messages that are attempted alone.
	messageClassesMax = 8
	// messageChunksMax bounds the number of chunks into which the messages of a fault are divided.
	messageChunksMax = 2 * singleMessagesMax
)

// randomFault identifies a fault with percentages across the attempts, which move and renumber entries.
type randomFault struct {
	step int
	text string
}

// randomFaults returns the records of the faults with percentages that a candidate can replace.
func (r failedRun) randomFaults() []world.FaultRecord {
	return xslices.Filter(r.summary.Faults, func(f world.FaultRecord) bool {
		schedule := r.plan.Schedule
		if f.Step == nemesis.StartStep {
			schedule = r.plan.Start
		}
		isScheduled := f.Step <= 0 && f.HasSource() && f.Entry < len(schedule)
		return isScheduled && catalog.AffectsRandomMessages(schedule[f.Entry].Fault) &&
			f.Skipped == "" && f.From() <= r.failedAt
	})
}

// replaceRandomFaults replaces the faults with percentages by single messages, the latest first. It repeats
// a fruitless search only once the fault affects at most half as many messages.
func (s *shrinker) replaceRandomFaults(ctx context.Context) {
	var listed *runs.Summary // the best run, with its messages
	for i := len(s.best.randomFaults()) - 1; i >= 0 && !s.best.Wall && s.mayContinue(ctx); i-- {
		faults := s.best.randomFaults()
		if i >= len(faults) {
			continue
		}
		if listed == nil {
			if listed = s.listMessages(ctx); listed == nil {
				return
			}
		}
		f := faults[i]
		messages := xslices.Filter(listed.Messages, func(m nemesis.AffectedMessage) bool {
			isOwn := m.Index == f.Entry
			if m.Index == nemesis.DegradedLinks {
				isOwn = !catalog.IsMessageFault(s.best.entryOf(f).Fault) && f.From() <= m.At && m.At <= f.To()
			}
			return isOwn && m.Step == f.Step && m.At <= s.best.failedAt
		})
		key := randomFault{step: f.Step, text: f.Fault}
		if earlier, searched := s.irreplaceable[key]; searched && 2*len(messages) >= earlier {
			continue
		}
		if s.replaceByMessages(ctx, f, messages) {
			listed = nil
		} else {
			s.irreplaceable[key] = len(messages)
		}
	}
}

// entryOf returns the entry of a record of randomFaults.
func (r failedRun) entryOf(f world.FaultRecord) fault.Entry {
	if f.Step == nemesis.StartStep {
		return r.plan.Start[f.Entry]
	}
	return r.plan.Schedule[f.Entry]
}

// listMessages repeats the best run exactly, and returns it with Summary.Messages, or nil after an error.
func (s *shrinker) listMessages(ctx context.Context) *runs.Summary {
	c := s.best.summary.Config.WithoutFiles()
	c.ListMessages = true
	var listed *runs.Summary
	s.err = s.Runner.Each(ctx, slices.Values([]runs.Config{c}), func(_ int, result *runs.Summary) bool {
		listed = result
		s.spent += result.Cost()
		return true
	})
	return listed
}

// replaceByMessages reports whether it has replaced a fault of the best run by a few of the messages that
// the fault has affected. Otherwise the best run stays as it is.
func (s *shrinker) replaceByMessages(ctx context.Context, f world.FaultRecord, all []nemesis.AffectedMessage) bool {
	before := s.best
	rest := before.without([]part{{partID: partID{step: f.Step, entry: f.Entry + 1}}})
	s.growthAllowed = len(all)
	defer func() { s.growthAllowed = 0 }()

	guesses := guessMessages(all)
	adopted := s.adoptFirst(ctx, xslices.Map(guesses, rest.withMessages))
	if adopted == noCandidate {
		return false
	}
	kept := guesses[adopted]
	for size := (len(kept) + 1) / 2; size > 0 && len(kept) <= size*messageChunksMax; size /= 2 {
		for from := 0; from < len(kept) && len(kept) > 1; {
			fewer := slices.Concat(kept[:from], kept[min(from+size, len(kept)):])
			if s.adoptFirst(ctx, []candidate{rest.withMessages(fewer)}) == noCandidate {
				from += size
			} else {
				kept = fewer
			}
		}
	}
	if len(kept) > singleMessagesMax || (before.size.isSmall() && !s.best.size.isSmall()) {
		s.best = before
		return false
	}
	return true
}

// guessMessages returns the subsets of the messages that may suffice for a failure: none, each of the
// rarest classes, all but the reordered ones, and all. Code that handles a rare event is less well tested,
// and most reordered messages arrive in order anyway.
func guessMessages(all []nemesis.AffectedMessage) [][]nemesis.AffectedMessage {
	severe := xslices.Filter(all, func(m nemesis.AffectedMessage) bool { return !m.Slight })
	var classes [][]nemesis.AffectedMessage
	for _, m := range severe {
		i := slices.IndexFunc(classes, func(c []nemesis.AffectedMessage) bool { return c[0].Class == m.Class })
		if i < 0 {
			i = len(classes)
			classes = append(classes, nil)
		}
		classes[i] = append(classes[i], m)
	}
	slices.SortStableFunc(classes, func(a, b []nemesis.AffectedMessage) int { return cmp.Compare(len(a), len(b)) })

	guesses := append([][]nemesis.AffectedMessage{nil}, classes[:min(len(classes), messageClassesMax)]...)
	if len(classes) > 1 {
		guesses = append(guesses, severe)
	}
	if len(all) > len(severe) {
		guesses = append(guesses, all)
	}
	return guesses
}

// withMessages returns c with an entry for each of the messages.
func (c candidate) withMessages(messages []nemesis.AffectedMessage) candidate {
	c.plan.Start = slices.Clone(c.plan.Start)
	c.plan.Schedule = slices.Clone(c.plan.Schedule)
	for _, m := range messages {
		entries, _ := nemesis.ParseSchedule(m.Line) // the run has printed it
		if m.Step == nemesis.StartStep {
			c.plan.Start = append(c.plan.Start, entries...)
		} else {
			c.plan.Schedule = append(c.plan.Schedule, entries...)
		}
	}
	return c
}
