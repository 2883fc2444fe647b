package machines

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/world"
)

// reporter describes a cluster that has stopped, and the circumstances of its failures.
type reporter struct{ cluster *Cluster }

// describeOwnIDs returns a reason that lists the arguments of SetOwnID, or "" if there are none.
func describeOwnIDs(nodes []*Machine) string {
	known := xslices.Filter(nodes, func(m *Machine) bool { return m.state.OwnID.Load() != nil })
	if len(known) == 0 {
		return ""
	}
	describe := func(m *Machine) string { return m.Name + " is " + *m.state.OwnID.Load() }
	return "IDs in the system's own logs: " + xslices.Join(known, ", ", describe)
}

// PowerLosses selects the faults that lose unsynced writes.
var PowerLosses = nemesis.Selection{"kill", "crash"}

// Gaps returns a gap if power losses could not undo some writes.
func (r *reporter) Gaps() []runs.Gap {
	var notes []string
	for _, m := range r.cluster.nodes {
		if b, ok := m.backend.(*backend.Local); ok {
			notes = append(notes, b.DiskNotes()...)
		}
	}
	if notes == nil {
		return nil
	}
	notes = xslices.SortedSet(notes)
	if more := len(notes) - diskNotesMax; more > 0 {
		notes = append(notes[:diskNotesMax], fmt.Sprintf("and %d more", more))
	}
	reason := "a power loss cannot undo some writes: " + strings.Join(notes, "; ")
	return []runs.Gap{{Name: runs.GapUntrackedWrites, Reason: reason, Faults: PowerLosses}}
}

// diskNotesMax bounds the notes in that gap. The nodes' logs have all of them.
const diskNotesMax = 3

// AddToSummary implements harness.Reporter. It adds the run's settings, failpoints and
// milestones.
//
// A milestone's count is the number of log lines and paths that match it. One that was never
// reached is listed with 0.
func (r *reporter) AddToSummary(sum *runs.Summary) {
	sum.Settings = r.cluster.settings.Values
	if ids := describeOwnIDs(r.cluster.nodes); ids != "" && sum.Verdict == checker.FAIL {
		sum.Reasons = append(sum.Reasons, ids)
		sum.Background = append(sum.Background, ids)
	}
	for _, m := range r.cluster.nodes {
		if text, ok := m.log.Unforgiven(); ok && sum.Verdict == checker.FAIL {
			sum.Reasons = append(sum.Reasons, text)
			sum.Background = append(sum.Background, text)
		}
	}
	sum.Reached = r.cluster.failpoints.countReached()
	r.cluster.rollout.addReached(sum.Reached)
	r.cluster.state.Clients.AddReached(sum.Reached)
	milestones := servers.TraitsOf(r.cluster.cfg.Adapter).Milestones
	if len(milestones) == 0 {
		return
	}

	var texts []string
	for _, m := range r.cluster.nodes {
		for _, line := range m.log.Since(0) {
			texts = append(texts, line.Text)
		}
		_ = filepath.WalkDir(m.Dir, func(path string, _ fs.DirEntry, _ error) error { // skips unreadable directories
			texts = append(texts, strings.TrimPrefix(path, m.Dir))
			return nil
		})
	}
	for name, pattern := range milestones {
		// A client may have a state of the same name.
		sum.Reached[name] += uint64(xslices.Count(texts, pattern.MatchString))
	}
}

// AddToReport implements harness.Reporter. It adds the regions, the leaders and the logs.
func (r *reporter) AddToReport(page *report.Data) {
	if r.cluster.shards != nil {
		r.cluster.shards.AddToReport(page)
	} else if r.cluster.leaders != nil {
		page.Ranges = []report.Range{{Region: report.SingleRegion, To: report.Open}}
		isStore := func(role report.Role) bool { return r.cluster.node(role.Node).Role == target.RoleStore }
		page.Roles = xslices.Filter(r.cluster.leaders.roles.Roles(), isStore)
	}
	if r.cluster.coordinator != nil {
		for _, role := range r.cluster.coordinator.roles.Roles() {
			role.Region = report.CoordinatorGroup
			page.Roles = append(page.Roles, role)
		}
	}
	page.Groups = r.cluster.state.Groups.All()
	page.Nodes = nil // the harness lists only those that are still members
	for _, m := range r.cluster.nodes {
		if m.Role != target.RoleClient {
			page.Nodes = append(page.Nodes, report.Node{ID: world.NodeID(m.ID), Name: m.Name})
		}
		page.Logs = append(page.Logs, m.log.Since(0)...)
	}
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

// AddCircumstances implements known.Circumstantial.
func (r *reporter) AddCircumstances(c *known.Circumstances) {
	c.ReadMode = r.cluster.settings.Read
	c.Settings = r.cluster.settings.Values
	c.DataNodes = r.cluster.cfg.Nodes
	c.Log = r.logBetween
	c.Operations = r.operationsOn(c)
	if r.cluster.shards != nil {
		c.Leaders = r.cluster.shards.PastLeaders()
		if objects := c.Objects(); len(objects.Ranges) == 0 {
			c.Shards = r.cluster.shards.PastHolders(objects.Keys, cmp.Or(c.Since, c.Seen), c.Seen)
		}
		c.Moves = r.cluster.shards.PastMoves()
	} else if r.cluster.leaders != nil {
		c.Leaders = r.cluster.leaders.history
	}
	isUpgrade := func(fault world.FaultRecord) bool { return fault.Variant == UpgradeVariant }
	if r.cluster.cfg.Upgrade != nil && slices.ContainsFunc(c.Faults, isUpgrade) {
		c.UpgradedTo = r.cluster.cfg.Upgrade.To
	}

	for _, m := range r.cluster.nodes {
		c.Nodes = append(c.Nodes, world.NodeID(m.ID))
		if m.NonVoter {
			c.NonVoters = append(c.NonVoters, world.NodeID(m.ID))
		}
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
		m.causesMu.Lock()
		defer m.causesMu.Unlock()
		m.operations = append(m.operations, checker.Event{At: m.log.Now(), Text: text})
	}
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
		m.causesMu.Lock()
		for _, op := range m.operations {
			if op.At <= c.Seen && slices.ContainsFunc(namePattern.FindAllString(op.Text, -1), isObject) {
				lines = append(lines, op.Text)
			}
		}
		m.causesMu.Unlock()
	}
	return lines
}
