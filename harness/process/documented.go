package process

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/process/internal/violations"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Documenter is implemented by an adapter that can identify failures that the system's authors have
// documented. Such a run still has the verdict FAIL, and its reasons include the note.
type Documenter interface {
	// Documented returns the excuse for a failure, or nil if the failure must not happen with these
	// settings and faults.
	Documented(f Occurrence) *known.Excuse
}

// Occurrence is one occurrence of a failure, with the settings and the events of its run.
type Occurrence struct {
	harness.Observation
	// Settings includes the values that the run's seed has chosen.
	Settings Settings
	// ChangedSettings holds the values that faults had given to any node by the time of the failure, by
	// the name of the setting.
	ChangedSettings map[string][]string
	// Nodes is the number of data nodes.
	Nodes int
	// Logged reports whether any node has logged a line that contains the text, between a time and the
	// failure.
	Logged func(text string, from world.Time) bool
	// LedTo reports whether the node of a loss of data has logged a text within two seconds after it.
	LedTo func(loss world.FaultRecord, text string) bool
	// Involved lists the nodes that the violation identifies.
	Involved []*Node
	// Leaders lists the leader changes of the run, as polls have revealed them.
	Leaders []report.Leader
}

// RecentFaults returns the sorted variants of the faults that were active during the failure's
// operations or at most window before them, and a description of the latest such fault.
func (f Occurrence) RecentFaults(window time.Duration) (variants []string, evidence string) {
	return f.faultsSince(cmp.Or(f.Since, f.Seen).Add(-window))
}

// TransientStaleRead is like RecentFaults, for a system that serves stale reads for at most window
// after a fault. It returns no faults unless such reads explain the failure.
//
// The history often cannot distinguish a stale read from a lost write, because the key was overwritten
// before the next read. The read then counts as stale if it falls within the window itself, and the
// write has not stayed missing for longer.
func (f Occurrence) TransientStaleRead(window time.Duration) (variants []string, evidence string) {
	switch {
	case f.Name == anomaly.StaleRead:
		return f.RecentFaults(window)
	case f.Name == anomaly.LostOrStale && f.Persists <= window:
		return f.faultsSince(f.Seen.Add(-window))
	}
	return nil, ""
}

// faultsSince returns the sorted variants of the faults that were active between from and the
// failure, and a description of the latest such fault.
func (f Occurrence) faultsSince(from world.Time) (variants []string, evidence string) {
	for _, fault := range f.Faults {
		if fault.HasSource() && fault.During(from, f.Seen) {
			variants = append(variants, fault.Variant)
			evidence = fmt.Sprintf("it follows %s at %s", fault.Title(), checker.Clock(fault.From()))
		}
	}
	slices.Sort(variants)
	return slices.Compact(variants), evidence
}

// leaderPollLag bounds the time that a poll takes to reveal a new leader: the interval between two polls
// of a list of shards, and the timeout of one.
const leaderPollLag = 3 * time.Second

// LeaderChanged reports whether the system, or one of its shards, got another leader during the failure's
// operations or at most window before them. A change that a leader transfer has caused does not count.
func (f Occurrence) LeaderChanged(window time.Duration) bool {
	from := cmp.Or(f.Since, f.Seen).Add(-window)
	to := f.Seen.Add(leaderPollLag)
	previous := map[uint64]world.NodeID{}
	for _, l := range f.Leaders {
		old := previous[l.Region]
		isTransfer := func(fault harness.Fault) bool {
			return fault.Variant == TransferVariant && fault.TookEffect && fault.During(l.From, l.From)
		}
		changed := old != 0 && l.Store != 0 && l.Store != old && !slices.ContainsFunc(f.Faults, isTransfer)
		if changed && l.From >= from && l.From <= to {
			return true
		}
		previous[l.Region] = cmp.Or(l.Store, old)
	}
	return false
}

// IsStaleRead reports whether stale reads can explain the failure.
func (f Occurrence) IsStaleRead() bool {
	return f.Name == anomaly.StaleRead || f.Name == anomaly.LostOrStale
}

// isCrash reports whether the failure is a panic, an exit or a failed assertion of a server.
func (f Occurrence) isCrash() bool {
	return strings.HasPrefix(f.Name, known.KindPanic) ||
		strings.HasPrefix(f.Name, known.KindExit) ||
		strings.HasPrefix(f.Name, known.KindAssertion)
}

// IsDivergence reports whether the failure is a lasting difference between replicas.
func (f Occurrence) IsDivergence() bool {
	return f.Name == known.KindDiverged || f.Name == violations.NewMember.Title
}

// IsLoss reports whether the loss of acknowledged writes can explain the failure. A lost write
// appears as various anomalies in lists and transactions. It cannot explain a value that was never
// written, nor a crash.
func (f Occurrence) IsLoss() bool {
	switch f.Name {
	case known.KindNoRecovery, anomaly.FromNowhere, anomaly.FromFuture, anomaly.AbortedRead:
		return false
	}
	return !f.isCrash()
}

// Losses returns the records of the selected losses of data between Since and Seen.
func (f Occurrence) Losses(selects func(world.FaultRecord) bool) []world.FaultRecord {
	return xslices.Filter(f.Faults, func(l world.FaultRecord) bool {
		return l.Lost != "" && l.During(f.Since, f.Seen) && selects(l)
	})
}

// IsPowerLoss selects the losses of data in which a power loss has reverted writes.
func IsPowerLoss(l world.FaultRecord) bool { return l.Lost == world.UnsyncedWrites }

// describeLoss returns the description of a loss, which names its node, and its time.
func describeLoss(l world.FaultRecord) string {
	return l.Description + " at " + checker.Clock(l.From())
}

// involves reports whether the violation identifies the node of a loss.
func (f Occurrence) involves(l world.FaultRecord) bool {
	return slices.ContainsFunc(f.Involved, func(n *Node) bool { return world.NodeID(n.ID) == l.Nodes[0] })
}

// Reaches reports whether a loss can have reached the nodes of a failure: its node is one of them,
// or has since become their leader. A failure that identifies no node may concern any.
func (f Occurrence) Reaches(l world.FaultRecord) bool {
	led := func(leader report.Leader) bool {
		return leader.Store == l.Nodes[0] && leader.From >= l.From() && leader.From <= f.Seen
	}
	return len(f.Involved) == 0 || f.involves(l) || slices.ContainsFunc(f.Leaders, led)
}

// LostData describes the selected losses that can explain the failure, or returns "" if none can.
// Such a loss has happened between Since and Seen. It has affected a node of the failure or a later
// leader, unless a majority has lost data at once, which majority reports.
func (f Occurrence) LostData(selects func(world.FaultRecord) bool) (evidence string, majority bool) {
	losses := f.Losses(selects)
	for _, l := range losses {
		if texts := describeSimultaneous(losses, l.From()); 2*len(texts) > f.Nodes {
			return strings.Join(texts, ", "), true
		}
		if f.Reaches(l) {
			evidence = describeLoss(l)
		}
	}
	return evidence, false
}

// LostElsewhere describes a selected loss between Since and Seen on a node other than those of the
// failure. It returns "" if there is none, or if the failure identifies no node.
func (f Occurrence) LostElsewhere(selects func(world.FaultRecord) bool) string {
	for _, l := range f.Losses(selects) {
		if len(f.Involved) > 0 && !f.involves(l) {
			return describeLoss(l)
		}
	}
	return ""
}

// simultaneousWindow bounds the time between losses that count as simultaneous. The nodes of a
// blackout revert their writes one after another.
const simultaneousWindow = 500 * time.Millisecond

// describeSimultaneous describes one loss of each node that has any in the simultaneousWindow that
// starts at from.
func describeSimultaneous(losses []world.FaultRecord, from world.Time) (texts []string) {
	seen := map[world.NodeID]bool{}
	for _, l := range losses {
		if l.From() >= from && l.From().Sub(from) <= simultaneousWindow && !seen[l.Nodes[0]] {
			seen[l.Nodes[0]] = true
			texts = append(texts, describeLoss(l))
		}
	}
	return texts
}
