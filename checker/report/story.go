package report

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/internal/nodelog"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// The story of an object is everything that is known to concern it, in the order of time. The steps of a
// report are the few things that the failure is likely to need. The story also has what the nodes made of
// them.

// PrintEvent is the nodelog.Line.Event of the values that a replay has printed.
const PrintEvent = "print"

// Further kinds of entries, in addition to those of steps.
const (
	entryMessage = "message"
	entryLog     = "log"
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

// epilogue is the time for which a story continues after the failure. A log line may take that long to be read.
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

// abridgeStory keeps the entries of each kind that are nearest to the start of a step, in their order.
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

// WriteStory writes the requests, faults, actions, messages and log lines that concern an object, one per
// line and in the order of time, until shortly after the first violation. messages holds all that are known,
// sorted by the time of sending.
//
// object is "region=7", "node=s2", a key or a stream. If it is "", the objects are those of the first
// violation, and a long story keeps only the entries near its steps. WriteStory returns an error
// that names the nearest choice if the run has no such object.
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
			plural(omitted, "line"))
	}
	for _, e := range entries {
		fmt.Fprintf(out, "%13s  %-7s  %-13s  %s\n", e.When(), e.Kind, e.Actor, escapeControls(e.Text))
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

// faultEntries returns the starts and the ends of the faults, and the actions, that may concern the subject.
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
		all = append(all, e)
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

// A subject is the set of objects that a story or a diagram is about. It decides what concerns them.
type subject struct {
	d     *Data
	focus Focus
	// end is the time of the first violation, or Open.
	end world.Time
	// names holds the keys, and the Raft groups that replicate them.
	names []string
	// hasGroups is set if names has such groups.
	hasGroups bool
	// others holds the names of other objects that logs may mention.
	others []string
	// nodes names the nodes, if the subject has neither keys nor regions.
	nodes []string
}

// failedSubject returns the objects of the first violation, which d must have.
func (d *Data) failedSubject() *subject { return d.subjectOf(&d.Violations[0]) }

// subjectOf returns the objects of a violation.
func (d *Data) subjectOf(v *checker.Violation) *subject {
	s := &subject{d: d, focus: NewFocus(v, d.Ranges), end: endOf(v)}
	objects := slices.Sorted(maps.Keys(d.Groups))
	if !s.focus.Failed.HasKeys() { // a check of a whole node may still name the object that it has found wrong
		s.focus.Failed.Keys = xslices.Filter(objects, func(object string) bool { return mentions(v.Message, object) })
	}
	s.names = slices.Clone(s.focus.Failed.Keys)
	for _, object := range objects {
		if slices.ContainsFunc(s.focus.Failed.Keys, func(key string) bool { return mentions(key, object) }) {
			s.names = append(s.names, d.Groups[object]...)
			s.hasGroups = true
		}
	}
	for _, f := range d.Faults {
		objects = append(objects, f.Keys...)
	}
	s.others = slices.DeleteFunc(xslices.SortedSet(objects), func(object string) bool {
		return len(object) < clueMin || s.isNamedIn(object)
	})
	if !s.focus.Failed.HasKeys() && !s.hasRegions() {
		s.nodes = xslices.Map(s.focus.Failed.Nodes, d.nodeName)
	}
	return s
}

// parseSubject returns the subject that a user has named: "region=7", "node=s2", or a key or a stream,
// optionally after "key=". It returns an error if the run has no such object.
func (d *Data) parseSubject(text string) (*subject, error) {
	v := &checker.Violation{}
	if len(d.Violations) > 0 {
		v.At = span(&d.Violations[0]).to
	}
	kind, name, hasKind := strings.Cut(text, "=")
	var valid []string
	switch {
	case hasKind && kind == "region":
		id, _ := strconv.ParseUint(name, 10, 64) // valid lacks any other text
		v.Concerns.Regions = []uint64{id}
		valid = xslices.Map(d.Ranges, func(r Range) string { return strconv.FormatUint(r.Region, 10) })
	case hasKind && kind == "node":
		v.Concerns.Nodes = []world.NodeID{xslices.Find(d.Nodes, func(n Node) bool { return n.Name == name }).ID}
		valid = xslices.Map(d.Nodes, func(n Node) string { return n.Name })
	default:
		kind, name = "key or stream", strings.TrimPrefix(text, "key=")
		v.Concerns.Keys = []string{name}
		valid = d.objectNames()
	}
	if !slices.Contains(valid, name) {
		return nil, fmt.Errorf("the run has no %s %q%s", kind, name, phrase.SuggestNearest(name, valid))
	}
	return d.subjectOf(v), nil
}

// objectNames returns the keys and streams that the run has used, with repetitions.
func (d *Data) objectNames() []string {
	names := slices.Sorted(maps.Keys(d.Groups))
	for _, r := range d.allRequests() {
		names = append(names, r.Keys...)
	}
	for _, f := range d.Faults {
		names = append(names, f.Keys...)
	}
	for i := range d.Violations {
		names = append(names, d.Violations[i].Objects().Keys...)
	}
	return names
}

// hasRegions reports whether the subject is limited to some of the system's regions.
func (s *subject) hasRegions() bool {
	return s.d.hasSeveralRegions() && len(s.focus.Lineage)+len(s.focus.Failed.Regions) > 0
}

// hasRegionAt reports whether a region concerns the subject at a time. A lagging replica may still be in a
// state that its region has left.
func (s *subject) hasRegionAt(id uint64, at world.Time) bool {
	return s.focus.hasRegion(id, timeRange{from: at.Add(-logAround), to: at})
}

// hasNode reports whether the subject is not limited to other nodes than the named one.
func (s *subject) hasNode(name string) bool {
	return len(s.nodes) == 0 || slices.Contains(s.nodes, name)
}

// isNamedIn reports whether a text mentions one of the subject's keys or groups.
func (s *subject) isNamedIn(text string) bool {
	return namesAny(text, s.names) || (strings.ContainsAny(text, "%_") && namesAny(unescape(text), s.names))
}

// escapedByte matches a byte of a key as a URL has it, or as the bundled client for HTTP sends it.
var escapedByte = regexp.MustCompile(`[%_][0-9a-fA-F]{2}`)

// unescape replaces each escapedByte of a text with that byte.
func unescape(text string) string {
	return escapedByte.ReplaceAllStringFunc(text, func(escape string) string {
		b, _ := hex.DecodeString(escape[1:]) // the pattern has validated the digits
		return string(b)
	})
}

// mentions reports whether text has name as a whole word.
func mentions(text, name string) bool {
	isWord := func(i int) bool {
		if i < 0 || i >= len(text) {
			return false
		}
		c := text[i]
		return ('0' <= c && c <= '9') || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
	}
	for from := 0; name != ""; {
		i := strings.Index(text[from:], name)
		if i < 0 {
			return false
		}
		start := from + i
		if !isWord(start-1) && !isWord(start+len(name)) {
			return true
		}
		from = start + 1
	}
	return false
}

// hasMessage reports whether a message concerns the subject.
func (s *subject) hasMessage(m *Message) bool {
	switch {
	case m.About != "" && len(s.names) > 0:
		return s.isNamedIn(m.About)
	case s.hasRegions():
		return s.hasRegionAt(m.Region, m.Sent)
	case len(s.names) > 0:
		return m.From != Clients && m.To != Clients
	}
	return s.hasNode(m.From) || s.hasNode(m.To)
}

// regionInLog matches the ways in which servers name a region in their logs, and captures its ID.
var regionInLog = regexp.MustCompile(`(?i)\b(?:region|shard)[ _-]?(?:id)?"?[ =:]*(\d+)`)

// hasLogLine reports whether a log line concerns the subject or its Raft group.
func (s *subject) hasLogLine(l *nodelog.Line) bool {
	if l.Event == PrintEvent {
		return true
	}
	if l.Event != "" && s.hasRegions() {
		isOfFailedNode := func(n world.NodeID) bool { return s.d.nodeName(n) == l.Node }
		return s.hasRegionAt(l.Region, l.At) ||
			(l.Region == 0 && slices.ContainsFunc(s.focus.Failed.Nodes, isOfFailedNode))
	}
	if l.Event != "" || (len(s.names) == 0 && !s.hasRegions()) {
		return s.hasNode(l.Node)
	}
	if s.isNamedIn(l.Text) {
		return true
	}
	if match := regionInLog.FindStringSubmatch(l.Text); match != nil && s.hasRegions() {
		id, _ := strconv.ParseUint(match[1], 10, 64) // no region has a larger ID
		return s.hasRegionAt(id, l.At)
	}
	// If nothing distinguishes the groups, all lines of Raft may be those of the subject's group.
	level := parseLogLine(l).Level
	hasOneGroup := !s.hasGroups && !s.hasRegions()
	isOfRaft := level == levelWarn || strings.Contains(strings.ToLower(l.Text), "raft")
	isOfOther := func(object string) bool { return mentions(l.Text, object) }
	return (level == levelError || level == levelHarness || (hasOneGroup && isOfRaft)) &&
		!slices.ContainsFunc(s.others, isOfOther)
}

// hasRequest reports whether a request concerns the subject.
func (s *subject) hasRequest(r *Request) bool {
	if keys := s.focus.keys(); keys.HasKeys() {
		return r.Involved || keys.SharesKeys(world.Objects{Keys: r.Keys})
	}
	return r.Node == 0 || s.hasNode(s.d.nodeName(r.Node))
}
