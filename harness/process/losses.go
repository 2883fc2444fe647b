package process

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/world"
)

// Loss is a fault that has taken data from one node: a power loss that has reverted writes, a
// damaged file, or a wipe in place.
type Loss struct {
	// At is the time of the loss on the run's clock.
	At world.Time
	// Power is set for a power loss.
	Power bool
	// Description states what was lost. For a damaged file, it ends with the file's path.
	Description string

	node *machine
}

// String returns the node, the time and the description.
func (l Loss) String() string {
	return fmt.Sprintf("%s at %s: %s", l.node.Name, checker.Clock(l.At), l.Description)
}

// lossLogWindow is the time before and after a loss in which a node's log is related to it.
const lossLogWindow = 2 * time.Second

// logFrom returns the lines that the node has logged within lossLogWindow from the given time.
func (l Loss) logFrom(from world.Time) (lines []string) {
	for _, line := range l.node.log.Since(0) {
		if line.At >= from && line.At.Sub(from) <= lossLogWindow {
			lines = append(lines, line.Text)
		}
	}
	return lines
}

// LedTo reports whether the node has logged a text within two seconds after the loss.
func (l Loss) LedTo(text string) bool {
	return slices.ContainsFunc(l.logFrom(l.At), func(line string) bool { return strings.Contains(line, text) })
}

// recordLoss records that the node has just lost data.
func (m *machine) recordLoss(l Loss) {
	m.causesMu.Lock()
	defer m.causesMu.Unlock()
	l.At = m.log.now()
	l.node = m
	m.losses = append(m.losses, l)
}

// recordPowerLoss records a power loss of the node, which also discards the data of its failed
// syncs.
func (m *machine) recordPowerLoss(lost nemesis.LostWrites) {
	if lost.Count > 0 {
		m.recordLoss(Loss{Power: true, Description: "a power loss reverted " + nemesis.Plural(lost.Count, lost.Unit)})
	}
	m.causesMu.Lock()
	defer m.causesMu.Unlock()
	if m.untilWiped == "" {
		m.untilWiped = m.failedSync
	}
}

// lossesBetween returns the losses of all nodes during [from, to], by node and then by time.
func (s *System) lossesBetween(from, to world.Time) (all []Loss) {
	for _, m := range s.nodes {
		m.causesMu.Lock()
		all = append(all, m.losses...)
		m.causesMu.Unlock()
	}
	return slices.DeleteFunc(all, func(l Loss) bool { return l.At < from || l.At > to })
}

// namePattern matches the words of a message that may name nodes or objects, such as n1.
var namePattern = regexp.MustCompile(`\b[A-Za-z][A-Za-z_-]*\d\w*`)

// involves reports whether a node has served an operation of a violation, or is named by it.
func involves(v checker.Violation, m *machine) bool {
	served := func(op checker.Op) bool { return op.Store == uint64(m.ID) }
	return slices.ContainsFunc(v.Ops, served) || slices.Contains(namePattern.FindAllString(v.Message, -1), m.Name)
}

// reaches reports whether a loss can have reached the nodes of a failure: its node is one of them,
// or has since become their leader. A failure that identifies no node may concern any.
func (f Failure) reaches(l Loss) bool {
	led := func(leader report.Leader) bool {
		return leader.Store == world.NodeID(l.node.ID) && leader.From >= l.At && leader.From <= f.Seen
	}
	return len(f.involved) == 0 || slices.Contains(f.involved, l.node) || slices.ContainsFunc(f.leaders, led)
}

// LostData describes the selected losses that can explain the failure, or returns "" if none can.
// Such a loss has happened between Since and Seen. It has affected a node of the failure or a later
// leader, unless a majority has lost data at once, which majority reports.
func (f Failure) LostData(selects func(Loss) bool) (evidence string, majority bool) {
	losses := slices.DeleteFunc(slices.Clone(f.losses), func(l Loss) bool { return !selects(l) })
	for _, l := range losses {
		if texts := describeSimultaneous(losses, l.At); 2*len(texts) > f.Nodes {
			return strings.Join(texts, ", "), true
		}
		if f.reaches(l) {
			evidence = l.String()
		}
	}
	return evidence, false
}

// LostElsewhere describes a selected loss between Since and Seen on a node other than those of the
// failure. It returns "" if there is none, or if the failure identifies no node.
func (f Failure) LostElsewhere(selects func(Loss) bool) string {
	for _, l := range f.losses {
		if selects(l) && len(f.involved) > 0 && !slices.Contains(f.involved, l.node) {
			return l.String()
		}
	}
	return ""
}

// simultaneousWindow bounds the time between losses that count as simultaneous. The nodes of a
// blackout revert their writes one after another.
const simultaneousWindow = 500 * time.Millisecond

// describeSimultaneous describes one loss of each node that has any in the simultaneousWindow that
// starts at from.
func describeSimultaneous(losses []Loss, from world.Time) (texts []string) {
	seen := map[*machine]bool{}
	for _, l := range losses {
		if l.At >= from && l.At.Sub(from) <= simultaneousWindow && !seen[l.node] {
			seen[l.node] = true
			texts = append(texts, l.String())
		}
	}
	return texts
}

// Circumstances implements harness.Circumstantial.
func (s *System) Circumstances(o harness.Observation) harness.Circumstances {
	f := s.failure(o)
	concerned := xslices.Filter(s.nodes, f.concerns)
	c := harness.Circumstances{
		Settings:        f.Settings.Values,
		ChangedSettings: changedValues(concerned, o.Seen),
		Log:             recentLogs(concerned, o),
		Operations:      s.operationsOn(o),
	}
	for _, m := range s.nodes {
		if !f.concerns(m) {
			c.Bystanders = append(c.Bystanders, world.NodeID(m.ID))
		}
	}
	_, c.MajorityLostPower = f.LostData(func(l Loss) bool { return l.Power })
	for _, l := range f.losses {
		if l.Power && f.reaches(l) {
			c.LogBeforePowerLoss = append(c.LogBeforePowerLoss, l.logFrom(l.At.Add(-lossLogWindow))...)
		}
	}
	isUpgrade := func(fault harness.Fault) bool { return fault.Kind == upgradeFamily }
	if s.cfg.upgrade != nil && slices.ContainsFunc(o.Faults, isUpgrade) {
		c.UpgradedTo = s.cfg.upgrade.To
	}
	return c
}

// recentLogWindow is the time before a failure in which the nodes' logs are related to it.
const recentLogWindow = 10 * time.Second

// concerns reports whether the cause of the failure may lie on a node: it is one of the failure's nodes or a
// service, or has been a leader during the failure's operations or at most recentLogWindow before them. A
// failure that identifies no node may concern any.
func (f Failure) concerns(m *machine) bool {
	from := cmp.Or(f.Since, f.Seen).Add(-recentLogWindow)
	// isLeader holds, by region, whether the node was the latest leader before from.
	isLeader := map[uint64]bool{}
	for _, l := range f.leaders {
		leads := l.Store == world.NodeID(m.ID)
		switch {
		case l.From <= from && l.Store != 0:
			isLeader[l.Region] = leads
		case l.From <= f.Seen && leads:
			return true
		}
	}
	wasLeader := slices.Contains(slices.Collect(maps.Values(isLeader)), true)
	return wasLeader || len(f.involved) == 0 || slices.Contains(f.involved, m) || m.Service != ""
}

// recentLogs returns the lines that the nodes have logged during a failure's operations, or at most
// recentLogWindow before them.
func recentLogs(nodes []*machine, o harness.Observation) (lines []string) {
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

// rejectedNote is the part of the note on an operation that marks it as rejected; see operations.callOf.
const rejectedNote = " ago: rejected"

// operationsOn returns a line for each generated operation that precedes a failure, and shares the
// name of an object with its message. It omits those that were rejected, and so had no effect.
func (s *System) operationsOn(o harness.Observation) (lines []string) {
	objects := map[string]bool{}
	for _, name := range namePattern.FindAllString(o.Message, -1) {
		objects[name] = true
	}
	for _, m := range s.nodes {
		delete(objects, m.Name)
	}
	isObject := func(name string) bool { return objects[name] }
	for _, m := range s.nodes {
		for _, line := range m.log.Since(0) {
			text, ok := strings.CutPrefix(line.Text, notePrefix+operationNote)
			isEarlier := ok && line.At <= o.Seen && !strings.Contains(text, rejectedNote)
			if isEarlier && slices.ContainsFunc(namePattern.FindAllString(text, -1), isObject) {
				lines = append(lines, text)
			}
		}
	}
	return lines
}
