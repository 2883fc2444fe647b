package machines

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/serverlog"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// lossLogWindow is the time before and after a loss in which a node's log is related to it.
const lossLogWindow = 2 * time.Second

// logFrom returns the lines of a log that are within lossLogWindow from the given time.
func logFrom(log []nodelog.Line, from world.Time) (lines []string) {
	for _, line := range log {
		if line.At >= from && line.At.Sub(from) <= lossLogWindow {
			lines = append(lines, line.Text)
		}
	}
	return lines
}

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

// Circumstances implements harness.Circumstantial.
func (r *reporter) Circumstances(o harness.Observation) known.Circumstances {
	f := r.occurrence(o)
	concerned := xslices.Filter(r.cluster.nodes, func(m *Machine) bool { return concerns(f, m) })
	c := known.Circumstances{
		Settings:        f.Settings.Values,
		ChangedSettings: changedValues(concerned, o.Seen),
		Log:             recentLogs(concerned, o),
		Operations:      r.operationsOn(o),
	}
	for _, m := range r.cluster.nodes {
		if !concerns(f, m) {
			c.Bystanders = append(c.Bystanders, world.NodeID(m.ID))
		}
	}
	_, c.MajorityLostPower = f.LostData(process.IsPowerLoss)
	for _, l := range f.Losses(process.IsPowerLoss) {
		if f.Reaches(l) {
			log := r.cluster.node(l.Nodes[0]).log.Since(0)
			c.LogBeforePowerLoss = append(c.LogBeforePowerLoss, logFrom(log, l.From().Add(-lossLogWindow))...)
		}
	}
	isUpgrade := func(fault harness.Fault) bool { return fault.Variant == UpgradeVariant }
	if r.cluster.cfg.Upgrade != nil && slices.ContainsFunc(o.Faults, isUpgrade) {
		c.UpgradedTo = r.cluster.cfg.Upgrade.To
	}
	return c
}

// recentLogWindow is the time before a failure in which the nodes' logs are related to it.
const recentLogWindow = 10 * time.Second

// concerns reports whether the cause of the failure may lie on a node: it is one of the failure's nodes or a
// service, or has been a leader during the failure's operations or at most recentLogWindow before them. A
// failure that identifies no node may concern any.
func concerns(f process.Occurrence, m *Machine) bool {
	from := cmp.Or(f.Since, f.Seen).Add(-recentLogWindow)
	// isLeader holds, by region, whether the node was the latest leader before from.
	isLeader := map[uint64]bool{}
	for _, l := range f.Leaders {
		leads := l.Store == world.NodeID(m.ID)
		switch {
		case l.From <= from && l.Store != 0:
			isLeader[l.Region] = leads
		case l.From <= f.Seen && leads:
			return true
		}
	}
	wasLeader := slices.Contains(slices.Collect(maps.Values(isLeader)), true)
	return wasLeader || len(f.Involved) == 0 || slices.Contains(f.Involved, m.Node) || m.Service != ""
}

// recentLogs returns the lines that the nodes have logged during a failure's operations, or at most
// recentLogWindow before them.
func recentLogs(nodes []*Machine, o harness.Observation) (lines []string) {
	from := cmp.Or(o.Since, o.Seen).Add(-recentLogWindow)
	for _, m := range nodes {
		for _, line := range m.log.Since(0) {
			if line.At >= from && line.At <= o.Seen {
				lines = append(lines, line.Text)
			}
		}
	}
	return lines
}

const (
	// operationNote begins the note on a generated operation in a node's log.
	operationNote = "operation "
	// rejectedNote is the part of such a note that marks the operation as rejected.
	rejectedNote = " ago: rejected"
)

// NoteOperation adds a generated operation that has just ended to the log of its node.
func (m *Machine) NoteOperation(request string, took time.Duration, outcome string) {
	m.log.Note(fmt.Sprintf(operationNote+"%s, sent %v ago: %s", request, took, outcome))
}

// operationsOn returns a line for each generated operation that precedes a failure, and shares the
// name of an object with its message. It omits those that were rejected, and so had no effect.
func (r *reporter) operationsOn(o harness.Observation) (lines []string) {
	objects := map[string]bool{}
	for _, name := range namePattern.FindAllString(o.Message, -1) {
		objects[name] = true
	}
	for _, m := range r.cluster.nodes {
		delete(objects, m.Name)
	}
	isObject := func(name string) bool { return objects[name] }
	for _, m := range r.cluster.nodes {
		for _, line := range m.log.Since(0) {
			text, ok := strings.CutPrefix(line.Text, serverlog.NotePrefix+operationNote)
			isEarlier := ok && line.At <= o.Seen && !strings.Contains(text, rejectedNote)
			if isEarlier && slices.ContainsFunc(namePattern.FindAllString(text, -1), isObject) {
				lines = append(lines, text)
			}
		}
	}
	return lines
}

// Documented implements harness.Documenter.
func (r *reporter) Documented(o harness.Observation) *known.Excuse {
	d, ok := r.cluster.cfg.Adapter.(process.Documenter)
	if !ok {
		return nil
	}
	return d.Documented(r.occurrence(o))
}

// occurrence completes an observation with the settings and the events of the run.
func (r *reporter) occurrence(o harness.Observation) process.Occurrence {
	f := process.Occurrence{
		Observation:     o,
		Settings:        r.cluster.settings,
		ChangedSettings: changedValues(r.cluster.nodes, o.Seen),
		Nodes:           r.cluster.cfg.Nodes,
	}
	f.LedTo = func(loss world.FaultRecord, text string) bool {
		lines := logFrom(r.cluster.node(loss.Nodes[0]).log.Since(0), loss.From())
		return slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, text) })
	}
	f.Logged = func(text string, from world.Time) bool {
		matches := func(l nodelog.Line) bool { return l.At >= from && l.At <= o.Seen && strings.Contains(l.Text, text) }
		hasLogged := func(m *Machine) bool { return slices.ContainsFunc(m.log.Since(0), matches) }
		return slices.ContainsFunc(r.cluster.nodes, hasLogged)
	}
	if r.cluster.shards != nil {
		f.Leaders = r.cluster.shards.PastLeaders()
	} else if r.cluster.leaders != nil {
		f.Leaders = r.cluster.leaders.history
	}
	for _, m := range r.cluster.nodes {
		if involves(o.Violation, m) {
			f.Involved = append(f.Involved, m.Node)
		}
	}
	return f
}
