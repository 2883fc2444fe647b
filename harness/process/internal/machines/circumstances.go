package machines

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// namePattern matches the words of a message that may name nodes or objects, such as n1.
var namePattern = regexp.MustCompile(`\b[A-Za-z][A-Za-z_-]*\d\w*`)

// involves reports whether a node has served an operation of a violation. If no node has, the message
// decides: it may be the error of an adapter or a server, which has no other way to identify a node.
func involves(v checker.Violation, m *Machine) bool {
	if slices.ContainsFunc(v.Ops, func(op checker.Op) bool { return op.Store != 0 }) {
		return slices.Contains(v.Objects().Nodes, world.NodeID(m.ID))
	}
	return slices.Contains(namePattern.FindAllString(v.Message, -1), m.Name)
}

// AddCircumstances implements known.Circumstantial.
func (r *reporter) AddCircumstances(c *known.Circumstances) {
	c.ReadMode = r.cluster.settings.Read
	c.Settings = r.cluster.settings.Values
	c.DataNodes = r.cluster.cfg.Nodes
	c.Log = r.logBetween
	c.Operations = r.operationsOn(c)
	if r.cluster.shards != nil {
		c.Leaders = r.cluster.shards.PastLeaders()
	} else if r.cluster.leaders != nil {
		c.Leaders = r.cluster.leaders.history
	}
	isUpgrade := func(fault world.FaultRecord) bool { return fault.Variant == UpgradeVariant }
	if r.cluster.cfg.Upgrade != nil && slices.ContainsFunc(c.Faults, isUpgrade) {
		c.UpgradedTo = r.cluster.cfg.Upgrade.To
	}

	for _, m := range r.cluster.nodes {
		c.Nodes = append(c.Nodes, world.NodeID(m.ID))
		if involves(c.Violation, m) {
			c.Involved = append(c.Involved, world.NodeID(m.ID))
		}
	}
	var concerned []*Machine
	for _, m := range r.cluster.nodes {
		if concerns(c, m) {
			concerned = append(concerned, m)
		} else {
			c.Bystanders = append(c.Bystanders, world.NodeID(m.ID))
		}
	}
	c.ChangedSettings = changedValues(concerned, c.Seen)
}

// logBetween returns the lines that a node has logged during [from, to].
func (r *reporter) logBetween(node world.NodeID, from, to world.Time) (lines []string) {
	for _, line := range r.cluster.node(node).log.Since(0) {
		if line.At >= from && line.At <= to {
			lines = append(lines, line.Text)
		}
	}
	return lines
}

// concerns reports whether the cause of the failure may lie on a node: it is one of the failure's nodes or a
// service, or has been a leader during the failure's operations or shortly before them. A
// failure that identifies no node may concern any.
func concerns(c *known.Circumstances, m *Machine) bool {
	from := c.RecentFrom()
	// isLeader holds, by region, whether the node was the latest leader before from.
	isLeader := map[uint64]bool{}
	for _, l := range c.Leaders {
		leads := l.Store == world.NodeID(m.ID)
		switch {
		case l.From <= from && l.Store != 0:
			isLeader[l.Region] = leads
		case l.From <= c.Seen && leads:
			return true
		}
	}
	wasLeader := slices.Contains(slices.Collect(maps.Values(isLeader)), true)
	return wasLeader || len(c.Involved) == 0 || slices.Contains(c.Involved, world.NodeID(m.ID)) || m.Service != ""
}

// NoteOperation adds a generated operation that has just ended to the log of its node. Unless it was
// rejected, it also becomes a circumstance of later failures.
func (m *Machine) NoteOperation(request string, took time.Duration, outcome string, rejected bool) {
	text := fmt.Sprintf("%s, sent %v ago: %s", request, took, outcome)
	m.log.Note("operation " + text)
	if !rejected {
		m.operations.add(checker.Event{At: m.log.Now(), Text: text})
	}
}

// eventList is a list of events that is safe for concurrent use.
type eventList struct {
	mu     sync.Mutex
	events []checker.Event
}

// add appends an event.
func (l *eventList) add(e checker.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, e)
}

// until returns the events up to a time.
func (l *eventList) until(end world.Time) []checker.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	return xslices.Filter(l.events, func(e checker.Event) bool { return e.At <= end })
}

// operationsOn returns a line for each generated operation that precedes a failure, and shares the
// name of an object with its message. It omits those that were rejected, and so had no effect.
func (r *reporter) operationsOn(c *known.Circumstances) (lines []string) {
	objects := map[string]bool{}
	for _, name := range namePattern.FindAllString(c.Message, -1) {
		objects[name] = true
	}
	for _, m := range r.cluster.nodes {
		delete(objects, m.Name)
	}
	isObject := func(name string) bool { return objects[name] }
	for _, m := range r.cluster.nodes {
		for _, op := range m.operations.until(c.Seen) {
			if slices.ContainsFunc(namePattern.FindAllString(op.Text, -1), isObject) {
				lines = append(lines, op.Text)
			}
		}
	}
	return lines
}
