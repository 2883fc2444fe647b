package machines

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/process"
	"ordeal/harness/process/internal/backend"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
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

// diskWarnings returns a warning if the power losses of a run could not undo some writes.
func (r *reporter) diskWarnings() []string {
	var notes []string
	for _, m := range r.cluster.nodes {
		if b, ok := m.backend.(*backend.Local); ok {
			notes = append(notes, b.DiskNotes()...)
		}
	}
	if notes == nil {
		return nil
	}
	slices.Sort(notes)
	notes = slices.Compact(notes)
	if more := len(notes) - diskNotesMax; more > 0 {
		notes = append(notes[:diskNotesMax], fmt.Sprintf("and %d more", more))
	}
	return []string{"a power loss cannot undo some writes: " + strings.Join(notes, "; ")}
}

// diskNotesMax bounds the notes in that warning. The nodes' logs have all of them.
const diskNotesMax = 3

// AddToSummary implements harness.Reporter. It adds the run's settings, failpoints and
// milestones.
//
// A milestone's count is the number of log lines and paths that match it. One that was never
// reached is listed with 0.
func (r *reporter) AddToSummary(sum *harness.Summary) {
	sum.Settings = r.cluster.settings.Values
	sum.Warnings = append(sum.Warnings, r.diskWarnings()...)
	if ids := describeOwnIDs(r.cluster.nodes); ids != "" && sum.Verdict == checker.FAIL {
		sum.Reasons = append(sum.Reasons, ids)
		sum.Background = append(sum.Background, ids)
	}
	sum.Reached = r.cluster.failpoints.countReached()
	r.cluster.rollout.addReached(sum.Reached)
	r.cluster.crashes.points.addReached(sum.Reached)
	r.cluster.state.Clients.AddReached(sum.Reached)
	milestones := process.TraitsOf(r.cluster.cfg.Adapter).Milestones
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
		sum.Reached[name] += 0 // a client may have a state of the same name
		for _, text := range texts {
			if pattern.MatchString(text) {
				sum.Reached[name]++
			}
		}
	}
}

// AddToReport implements harness.Reporter. It adds the regions, the leaders and the logs.
func (r *reporter) AddToReport(page *report.Data) {
	if r.cluster.shards != nil {
		r.cluster.shards.AddToReport(page)
	} else if r.cluster.leaders != nil {
		page.Ranges = []report.Range{{Region: singleRegion, To: report.Open}}
		page.Leaders = r.cluster.leaders.history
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
