package report

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The story of an object is everything that is known to concern it, in the order of time. The steps
// of a report are the few things that the failure is likely to need. The story also shows how the
// nodes have reacted to them.

// PrintEvent is the nodelog.Line.Event of the values that a replay has printed.
const PrintEvent = "print"

// Further kinds of entries, in addition to those of steps.
const (
	entryMessage = "message"
	entryLog     = "log"
	entryAttempt = "attempt"
)

// storyEntry is one line of a story.
type storyEntry struct {
	at world.Time
	// Kind is the kind of a step, or one of the further kinds.
	Kind string
	// Actor is a node or a client, or both ends of a message.
	Actor string
	Text  string
	// Level is that of a log line, or levelError for a loss or a failure.
	Level string
}

// When formats the time of the entry.
func (e storyEntry) When() string { return exactTime(e.at) }

// story is the story of the failed objects, abridged to fit into a page.
type story struct {
	// Subject names the objects, or is "".
	Subject string
	Entries []storyEntry
	// Omitted is the number of the entries that Entries lacks.
	Omitted int
}

// epilogue is the time for which a story continues after the failure. A log line may take that long
// to be read.
const epilogue = 15 * time.Millisecond

// storyEntriesPerKind bounds the entries of each kind in the story of a failure.
const storyEntriesPerKind = 120

// newStory returns the abridged story of the first violation, which d must have.
func newStory(d *Data) *story {
	subject := d.failedSubject()
	var messages []Message
	if d.Inspected != nil {
		messages = d.Inspected.Messages
		// Those around earlier steps have gaps between them.
		messages = tail(messages[:firstSentFrom(messages, subject.end)], messagesPerStep)
	}
	s := &story{Subject: describeFocus(d, subject.focus)}
	s.Entries, s.Omitted = abridgeStory(d, subject.entries(messages))
	for i := range s.Entries {
		s.Entries[i].Text = clipTo(s.Entries[i].Text, logLineMax)
	}
	return s
}

// abridgeStory keeps the entries of each kind that are nearest to the start of a step, in their
// order.
func abridgeStory(d *Data, all []storyEntry) (kept []storyEntry, omitted int) {
	steps, _ := listSteps(d)
	end := endOf(&d.Violations[0])
	distances := make([]time.Duration, len(all))
	order := make([]int, len(all))
	for i, e := range all {
		order[i] = i
		distances[i] = end.Sub(e.at).Abs()
		for _, s := range steps {
			if s.from != 0 {
				distances[i] = min(distances[i], s.from.Sub(e.at).Abs())
			}
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(distances[a], distances[b]) })
	counts := map[string]int{}
	order = xslices.Filter(order, func(i int) bool {
		counts[all[i].Kind]++
		return counts[all[i].Kind] <= storyEntriesPerKind
	})
	slices.Sort(order)
	return xslices.Map(order, func(i int) storyEntry { return all[i] }), len(all) - len(order)
}

// WriteStory writes the requests, faults, actions, messages and log lines that concern an object,
// one per line and in the order of time, until shortly after the first violation. messages holds
// all that are known, sorted by the time of sending.
//
// object is "region=7", "node=s2", a key or a stream. If it is "", the objects are those of the
// first violation, and a long story keeps only the entries near its steps. WriteStory returns an
// error that names the nearest choice if the run has no such object.
func WriteStory(w io.Writer, d Data, messages []Message, object string) (err error) {
	var s *subject
	switch {
	case object != "":
		if s, err = d.parseSubject(object); err != nil {
			return err
		}
	case len(d.Violations) > 0:
		s = d.failedSubject()
	default:
		return errors.New("the run has no violation, so name a key, a stream, region=ID or node=NAME")
	}
	out := bufio.NewWriter(w)
	fmt.Fprintln(out, "the story of", cmp.Or(describeFocus(&d, s.focus), object, "the failure"))
	entries, omitted := s.entries(messages), 0
	if object == "" {
		entries, omitted = abridgeStory(&d, entries)
	}
	if omitted > 0 {
		fmt.Fprintf(out, "without %s far from the steps; for all lines, name a key, a stream, region=ID or node=NAME\n",
			phrase.Plural(omitted, "line"))
	}
	for _, e := range entries {
		fmt.Fprintf(out, "%13s  %-7s  %-13s  %s\n", e.When(), e.Kind, e.Actor, phrase.Printable(strings.ReplaceAll(e.Text, "\n", `\n`)))
	}
	return out.Flush()
}

// entries returns the whole story of the subject.
func (s *subject) entries(messages []Message) []storyEntry {
	all := slices.Concat(s.faultEntries(), s.requestEntries(), s.logEntries(), s.messageEntries(messages))
	if len(s.d.Violations) > 0 {
		v := &s.d.Violations[0]
		for _, e := range v.Events {
			if e.At != 0 && e.At != s.end {
				all = append(all, storyEntry{at: e.At, Kind: stepEvent, Text: oneLine(e.Text), Level: levelWarn})
			}
		}
		if isTimed(v) {
			all = append(all, storyEntry{at: s.end, Kind: stepFailure, Text: oneLine(v.Title()), Level: levelError})
		}
	}
	all = slices.DeleteFunc(all, func(e storyEntry) bool { return e.at.Sub(s.end) > epilogue })
	slices.SortStableFunc(all, func(a, b storyEntry) int { return cmp.Compare(a.at, b.at) })
	return all
}

// faultEntries returns the starts and the ends of the faults, and the actions, that may concern the
// subject.
func (s *subject) faultEntries() (all []storyEntry) {
	for _, f := range s.d.Faults {
		if s.focus.RateFault(f) == Unrelated {
			continue
		}
		e := storyEntry{at: f.From(), Kind: stepAction, Actor: f.StepName}
		if f.IsFault() {
			e.Kind, e.Level = stepFault, levelWarn
		}
		e.Text = oneLine(strings.TrimSuffix(f.Description+" → "+f.Evidence, " → "))
		if f.HasSource() {
			e.Text = oneLine(strings.TrimSuffix(f.Title()+": "+f.Evidence, ": "))
		}
		all = append(all, e)
		if f.HasSource() && f.To() > f.From() {
			e.at, e.Text = f.To(), "end of "+f.Title()
			all = append(all, e)
		}
	}
	return all
}

// allRequests returns the requests or, if they were not recorded, one for each operation.
func (d *Data) allRequests() []Request {
	if len(d.Requests) > 0 {
		return d.Requests
	}
	return xslices.Map(d.ops(), func(o checker.Op) Request {
		r := requestOf(&o)
		r.Keys = []string{o.Key}
		r.Involved = false
		return r
	})
}

// requestEntries returns the requests that concern the subject, each with its response.
func (s *subject) requestEntries() (all []storyEntry) {
	for _, r := range s.d.allRequests() {
		if !s.hasRequest(&r) {
			continue
		}
		e := storyEntry{at: r.Sent, Kind: stepRequest, Actor: r.Client}
		response := cmp.Or(r.Response, "no response")
		e.Text = clipTo(oneLine(r.Text), logLineMax) + " → " + clipTo(oneLine(response), logLineMax)
		if r.Returned != Open {
			e.Text += " (at " + exactTime(r.Returned) + ")"
		}
		if r.Node != 0 {
			e.Actor += " → " + s.d.nodeName(r.Node)
		}
		if r.Involved {
			e.Text += " [in the counterexample]"
			e.Level = levelWarn
		}
		all = append(append(all, e), s.d.attemptEntries(&r)...)
	}
	return all
}

// logEntries returns the log lines that concern the subject.
func (s *subject) logEntries() (all []storyEntry) {
	for i := range s.d.Logs {
		l := &s.d.Logs[i]
		if l.At.Sub(s.end) > epilogue || !s.hasLogLine(l) {
			continue
		}
		entry := parseLogLine(l)
		text := oneLine(entry.Level + " " + entry.Text + " " + entry.Fields)
		if l.Region != 0 {
			text = fmt.Sprintf("region %d: %s", l.Region, text)
		}
		all = append(all, storyEntry{at: l.At, Kind: entryLog, Actor: l.Node, Text: text, Level: entry.Level})
	}
	return all
}

// messageEntries returns those of the messages that concern the subject.
func (s *subject) messageEntries(messages []Message) []storyEntry {
	related := xslices.Filter(messages, func(m Message) bool { return s.hasMessage(&m) })
	withRegion := s.d.hasSeveralRegions()
	return xslices.Map(foldRepeats(related), func(m repeatedMessage) storyEntry {
		e := storyEntry{at: m.Sent, Kind: entryMessage, Actor: m.From + " → " + m.To, Text: m.label(withRegion)}
		if m.Loss != "" {
			e.Text += " [LOST: " + m.Loss + "]"
			e.Level = levelError
		} else {
			e.Text += " (arrived at " + exactTime(m.Arrived) + ")"
		}
		return e
	})
}
