package report

import (
	"encoding/hex"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ordeal/checker"
	"ordeal/internal/nodelog"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A subject is the set of objects that a story or a diagram is about. It decides what concerns
// them.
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

// parseSubject returns the subject that a user has named: "region=7", "node=s2", or a key or a
// stream, optionally after "key=". It returns an error if the run has no such object.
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

// hasRegionAt reports whether a region concerns the subject at a time. A lagging replica may still
// be in a state that its region has left.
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
