package known

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/checker/anomaly"
	"ordeal/checker/availability"
	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Circumstances is a violation with the part of the run that can have caused it. It distinguishes bugs
// that have the same symptom, and is all that a rule can refer to.
type Circumstances struct {
	checker.Violation
	// Name is the name of the anomaly or the check in lower case, such as "lost write".
	Name string
	// Since is the start of the earliest operation that the wrong response contradicts, or 0 if that
	// is unknown. An earlier loss of data cannot have undone these operations.
	Since world.Time
	// Seen is the time at which the violation became observable, or else the end of the run.
	Seen world.Time
	// Faults holds the run's record of faults until then; see [world.FaultRecord.HasSource].
	Faults []world.FaultRecord
	// Version is the version of the system at the start of the run, or "" if it is unknown.
	Version string

	// The following fields are zero unless the system sets them; see Circumstantial.

	// UpgradedTo is the new version if an upgrade had begun before the failure, and otherwise "".
	UpgradedTo string
	// ReadMode is one of the adapter's read modes, or "" for the default.
	ReadMode string
	// Settings holds the settings with which the run started, by name.
	Settings map[string]string
	// ChangedSettings holds the values that faults had given to a node of the failure before it, by name.
	ChangedSettings map[string][]string
	// Nodes lists all nodes, including services.
	Nodes []world.NodeID
	// DataNodes is the number of data nodes with which the run started.
	DataNodes int
	// NonVoters lists those of them that never vote.
	NonVoters []world.NodeID
	// Involved lists the nodes that the violation identifies.
	Involved []world.NodeID
	// Bystanders lists the nodes on which the cause cannot lie. All others are the nodes of the failure.
	Bystanders []world.NodeID
	// Leaders lists the leader changes of the run, as polls have revealed them.
	Leaders []report.Leader
	// Shards lists the regions that have held the keys of the failure at its time. It is nil if they are
	// unknown.
	Shards []uint64
	// Moves lists the moves of hash slots in the run.
	Moves []SlotMove
	// Log returns the lines that one of Nodes has logged during [from, to].
	Log func(node world.NodeID, from, to world.Time) []string
	// Operations describes the earlier generated operations on the objects that the failure names.
	Operations []string

	// diverged is set if the run has found that replicas have diverged.
	diverged bool
	// refuted is set if a control run has had a failure with this Name, which then has no testable excuse.
	refuted bool
	// documented is set once a rule has given an excuse that is not refuted.
	documented bool
}

// SlotMove is the move of a hash slot between two shards.
type SlotMove struct {
	// Slot is the number of the slot.
	Slot int
	// Regions holds the source and the target, as in Circumstances.Leaders.
	Regions [2]uint64
	// From is when the move began.
	From world.Time
	// To is when the move or its repair ended, or 0 if it never did.
	To world.Time
}

// Circumstantial is implemented by a system that knows more about the circumstances of a violation
// than the record of faults shows.
type Circumstantial interface {
	// AddCircumstances sets the fields of c that only the system knows. The system has stopped.
	AddCircumstances(c *Circumstances)
}

// The name of a node's crash is one of these kinds, or starts with one of them.
const (
	KindPanic     = "panic"
	KindExit      = "exit"
	KindAssertion = "assertion"
)

// KindNewMemberDiffers is the name of the failure of a new member to arrive at the state of the others.
const KindNewMemberDiffers = "new member differs"

// defaultName returns the name of a failure that no rule has named.
func (c Circumstances) defaultName() string {
	if c.Part != "" {
		return c.Name + " (" + c.Part + ")"
	}
	return c.Name
}

// crashSite returns the function that has panicked, such as "store/apply.go:apply", or "".
func (c Circumstances) crashSite() string {
	if site, ok := strings.CutPrefix(c.Check, KindPanic+" in "); ok {
		return site
	}
	return ""
}

// concerns reports whether n is one of the nodes of the failure.
func (c Circumstances) concerns(n world.NodeID) bool { return !slices.Contains(c.Bystanders, n) }

// RecentFaults returns the sorted variants of the faults that were active during the failure's
// operations or at most window before them, and a description of the latest such fault.
func (c Circumstances) RecentFaults(window time.Duration) (variants []string, evidence string) {
	return c.faultsSince(cmp.Or(c.Since, c.Seen).Add(-window))
}

// TransientStaleRead is like RecentFaults, for a system that serves stale reads for at most window
// after a fault. It returns no faults unless such reads explain the failure.
//
// The history often cannot distinguish a stale read from a lost write, because the key was overwritten
// before the next read. The read then counts as stale if it falls within the window itself, and the
// write has not stayed missing for longer.
func (c Circumstances) TransientStaleRead(window time.Duration) (variants []string, evidence string) {
	switch {
	case c.Name == anomaly.StaleRead:
		return c.RecentFaults(window)
	case c.Name == anomaly.LostOrStale && c.Persists <= window:
		return c.faultsSince(c.Seen.Add(-window))
	}
	return nil, ""
}

// faultsSince returns the sorted variants of the faults that were active between from and the
// failure, and a description of the latest such fault.
func (c Circumstances) faultsSince(from world.Time) (variants []string, evidence string) {
	for _, fault := range c.Faults {
		if fault.HasSource() && fault.During(from, c.Seen) {
			variants = append(variants, fault.Variant)
			evidence = fmt.Sprintf("it follows %s at %s", fault.Title(), checker.Clock(fault.From()))
		}
	}
	return xslices.SortedSet(variants), evidence
}

// transferVariant names the fault that transfers the leadership of a system or a shard.
const transferVariant = "transfer-leader/store"

// leaderPollLag bounds the time that a poll takes to reveal a new leader: the interval between two polls
// of a list of shards, and the timeout of one.
const leaderPollLag = 3 * time.Second

// LeaderChanged reports whether the system, or one of c.Shards, got another leader during the failure's
// operations or at most window before them. A change that a leader transfer has caused does not count.
func (c Circumstances) LeaderChanged(window time.Duration) bool {
	from := cmp.Or(c.Since, c.Seen).Add(-window)
	to := c.Seen.Add(leaderPollLag)
	previous := map[uint64]world.NodeID{}
	for _, l := range c.Leaders {
		old := previous[l.Region]
		isTransfer := func(fault world.FaultRecord) bool {
			coincides := fault.Variant == transferVariant && fault.TookEffect && fault.During(l.From, l.From)
			return coincides && !c.wasUnreachable(old, l.Store, fault.From(), l.From)
		}
		changed := old != 0 && l.Store != 0 && l.Store != old && !slices.ContainsFunc(c.Faults, isTransfer)
		if changed && l.From >= from && l.From <= to && (c.Shards == nil || slices.Contains(c.Shards, l.Region)) {
			return true
		}
		previous[l.Region] = cmp.Or(l.Store, old)
	}
	return false
}

// FailedOverInMove reports whether a key of the failure was in a moving slot while the source or the target
// got another leader, as in LeaderChanged. slotOf returns the slot of a key.
func (c Circumstances) FailedOverInMove(slotOf func(key string) int, window time.Duration) bool {
	from := cmp.Or(c.Since, c.Seen).Add(-window)
	return slices.ContainsFunc(c.Moves, func(m SlotMove) bool {
		during := c
		during.Since, during.Seen = max(from, m.From), min(c.Seen, cmp.Or(m.To, c.Seen))
		during.Shards = m.Regions[:]
		isMoving := func(key string) bool { return slotOf(key) == m.Slot }
		return during.Since <= during.Seen && slices.ContainsFunc(c.Objects().Keys, isMoving) && during.LeaderChanged(0)
	})
}

// wasUnreachable reports whether a fault has kept one node from sending to another during all of
// [from, to]. Such a leader cannot have handed over, so its successor was elected without it.
func (c Circumstances) wasUnreachable(sender, receiver world.NodeID, from, to world.Time) bool {
	return slices.ContainsFunc(world.ImpairedAt(c.Faults, from), func(i world.Impairment) bool {
		isCut := i.Kind == world.LinksCut && slices.Contains(i.Peers, receiver)
		isStopped := i.Kind == world.NodeDown || i.Kind == world.NodePaused
		return i.Node == sender && (isCut || isStopped) && i.To() >= to
	})
}

// IsStaleRead reports whether stale reads can explain the failure.
func (c Circumstances) IsStaleRead() bool { return MayBeStaleRead(c.Name) }

// MayBeStaleRead reports whether stale reads can explain the anomaly with the given name.
func MayBeStaleRead(name string) bool {
	return name == anomaly.StaleRead || name == anomaly.LostOrStale
}

// isCrash reports whether the failure is a panic, an exit or a failed assertion of a server.
func (c Circumstances) isCrash() bool {
	return strings.HasPrefix(c.Name, KindPanic) ||
		strings.HasPrefix(c.Name, KindExit) ||
		strings.HasPrefix(c.Name, KindAssertion)
}

// IsOutage reports whether the failure is that the system does not serve, during or after the faults.
func (c Circumstances) IsOutage() bool {
	return isUnrecovered(c.Name) || c.Name == availability.Majority.Title
}

// IsDivergence reports whether the failure is a lasting difference between replicas, for any reason.
func (c Circumstances) IsDivergence() bool {
	return slices.Contains([]string{KindDiverged, KindLagging, KindDiffering, KindNewMemberDiffers}, c.Name)
}

// IsLoss reports whether the loss of acknowledged writes can explain the failure. A lost write
// appears as various anomalies in lists and transactions. It cannot explain a value that was never
// written, a crash or an outage.
func (c Circumstances) IsLoss() bool {
	switch c.Name {
	case anomaly.FromNowhere, anomaly.FromFuture, anomaly.AbortedRead:
		return false
	}
	return !c.isCrash() && !c.IsOutage()
}

// losses returns the records of the selected losses of data between Since and Seen.
func (c Circumstances) losses(selects func(world.FaultRecord) bool) []world.FaultRecord {
	return xslices.Filter(c.Faults, func(l world.FaultRecord) bool {
		return l.Lost != "" && l.During(c.Since, c.Seen) && selects(l)
	})
}

// IsPowerLoss selects the losses of data in which a power loss has reverted writes.
func IsPowerLoss(l world.FaultRecord) bool { return l.Lost == world.UnsyncedWrites }

// describeLoss returns the description of a loss, which names its node, and its time.
func describeLoss(l world.FaultRecord) string {
	return l.Description + " at " + checker.Clock(l.From())
}

// reaches reports whether a loss can have reached the nodes of a failure: its node is one of them,
// or has since become their leader. A failure that identifies no node may concern any.
func (c Circumstances) reaches(l world.FaultRecord) bool {
	led := func(leader report.Leader) bool {
		return leader.Store == l.Nodes[0] && leader.From >= l.From() && leader.From <= c.Seen
	}
	return len(c.Involved) == 0 || slices.Contains(c.Involved, l.Nodes[0]) || slices.ContainsFunc(c.Leaders, led)
}

// LostData describes the selected losses that can explain the failure, or returns "" if none can.
// Such a loss has happened between Since and Seen. It has affected a node of the failure or a later
// leader, unless a majority of the voters has lost data at once, which majority reports.
func (c Circumstances) LostData(selects func(world.FaultRecord) bool) (evidence string, majority bool) {
	losses := c.losses(selects)
	ofVoters := xslices.Filter(losses, func(l world.FaultRecord) bool { return !slices.Contains(c.NonVoters, l.Nodes[0]) })
	for _, l := range losses {
		if texts := describeSimultaneous(ofVoters, l.From()); 2*len(texts) > c.DataNodes-len(c.NonVoters) {
			return strings.Join(texts, ", "), true
		}
		if c.reaches(l) {
			evidence = describeLoss(l)
		}
	}
	return evidence, false
}

// LostElsewhere describes a selected loss between Since and Seen on a node other than those of the
// failure. It returns "" if there is none, or if the failure identifies no node.
func (c Circumstances) LostElsewhere(selects func(world.FaultRecord) bool) string {
	for _, l := range c.losses(selects) {
		if len(c.Involved) > 0 && !slices.Contains(c.Involved, l.Nodes[0]) {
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

const (
	// recentWindow is the time before a failure in which logs and leaders are related to it.
	recentWindow = 10 * time.Second
	// lossLogWindow is the time before and after a loss in which a node's log is related to it.
	lossLogWindow = 2 * time.Second
)

// RecentFrom returns the time from which logs and leaders are related to the failure, which is 10 s
// before its operations.
func (c Circumstances) RecentFrom() world.Time { return cmp.Or(c.Since, c.Seen).Add(-recentWindow) }

// logOf returns the lines that the given nodes have logged during [from, to].
func (c Circumstances) logOf(nodes []world.NodeID, from, to world.Time) (lines []string) {
	if c.Log == nil {
		return nil
	}
	for _, n := range nodes {
		lines = append(lines, c.Log(n, from, to)...)
	}
	return lines
}

// recentLog returns the lines that the nodes of the failure have logged during it or shortly before it.
func (c Circumstances) recentLog() []string {
	return c.logOf(xslices.Filter(c.Nodes, c.concerns), c.RecentFrom(), c.Seen)
}

// logBeforePowerLoss returns the lines that a node has logged just before a power loss that can have
// reached the failure. If replicas have diverged, that includes the losses before Since, because a
// replica with another state also executes later operations differently.
func (c Circumstances) logBeforePowerLoss() (lines []string) {
	if c.diverged {
		c.Since = 0
	}
	for _, l := range xslices.Filter(c.losses(IsPowerLoss), c.reaches) {
		lines = append(lines, c.logOf(l.Nodes, l.From().Add(-lossLogWindow), l.From())...)
	}
	return lines
}

// Logged reports whether any node has logged a line that contains the text, between a time and the
// failure.
func (c Circumstances) Logged(text string, from world.Time) bool {
	return anyContains(c.logOf(c.Nodes, from, c.Seen), text)
}

// LedTo reports whether the node of a loss of data has logged a text within two seconds after it.
func (c Circumstances) LedTo(loss world.FaultRecord, text string) bool {
	return anyContains(c.logOf(loss.Nodes, loss.From(), loss.From().Add(lossLogWindow)), text)
}

// anyContains reports whether one of the lines contains the text.
func anyContains(lines []string, text string) bool {
	return slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, text) })
}
