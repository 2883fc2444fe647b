package report

import (
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/internal/nodelog"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// Data is the input of a report. Only Verdict is required.
type Data struct {
	// System is the name and the version of the system under test, or "".
	System string
	// Warnings lists what the verdict does not cover.
	Warnings []string
	// NeedsNoFault is set if the run has failed although no fault was injected.
	NeedsNoFault bool
	// Conditions describes the settings that disturb the system, but are not among the faults.
	Conditions []string
	// Workload is the name of the workload.
	Workload string
	// Seed is the seed of the run.
	Seed uint64
	// Settings lists the settings of the server that the seed has chosen, each as name=value.
	Settings []string
	// Source is the file of an imported history, or "" for a run of Ordeal. If it is set, Workload
	// names the model that the history was checked against.
	Source string

	Verdict checker.Verdict
	// Linearizable reports that the history was checked for linearizability, rather than for a
	// weaker or different property. It selects the headline of a passing run.
	Linearizable bool
	// Advice holds preformatted lines that explain how to declare the failure known, or is empty.
	Advice []string
	// Reasons explains why the verdict is not OK, without repeating Violations; see
	// [checker.Result.Notes].
	Reasons []string
	// Violations holds the violations. The headline and the steps describe the first.
	Violations []checker.Violation
	// Cause is an invariant violation that preceded the first client-visible violation or a node's
	// panic, or nil if none is known.
	Cause *checker.Violation
	// DetectedBy names the check that found the first violation. It defaults to the violation's
	// Check.
	DetectedBy string
	// Sites holds the places at which the first violation of each check was detected, by Violation.Check.
	Sites map[string][]Site
	// Due lists the checks that the run had to perform.
	Due []checker.DueCheck
	// Checked lists the checked properties, with the number of times each was checked.
	Checked []checker.CheckCount
	// Known lists the failures of the run that are known or documented.
	Known []Known
	// Replay is the command that reproduces the run.
	Replay string
	// Reproduction has the commands for another machine.
	Reproduction Reproduction
	// Issue, if not "", replaces the bug report that the other fields yield.
	Issue string
	// Brief makes the page omit most actions and log lines, which a replay can restore.
	Brief bool

	// Virtual is the duration of the run on the world's clock. If it is 0, the timeline ends at the
	// last event.
	Virtual time.Duration
	// Wall is the wall-clock duration of the run.
	Wall time.Duration
	// Events is the number of events that the simulation executed. It is 0 for a run that was not
	// simulated.
	Events uint64
	// TraceHash identifies the execution of a simulated run. It is shown only if Events is not 0.
	TraceHash string

	// Facts holds further rows for the table that describes the run, such as its flags.
	Facts []Fact

	// Nodes lists the servers. Each has a lane on the timeline.
	Nodes []Node
	// Faults is the run's record of faults, with the other actions of its steps, sorted by their
	// start.
	Faults []world.FaultRecord
	// Stages lists the periods of the run and the steps of its plan, sorted by their start.
	Stages []Stage
	// Outage is the longest outage of a healthy majority, or zero.
	Outage availability.Outage
	// Outcome, if not "", is shown instead of Verdict, such as "FAIL (known)".
	Outcome string
	// FaultCounts counts the faults during the workload, as a search does.
	FaultCounts []Count
	// SkippedFaults counts the faults that could not be injected. They are not in Faults.
	SkippedFaults int
	// Logs holds the log lines of the nodes. There is no limit: the page keeps the lines nearest to
	// a violation.
	Logs []nodelog.Line
	// Groups maps the names of objects, such as streams, to the names by which logs and messages
	// call their Raft groups.
	Groups map[string][]string
	// Requests lists the requests of a failed run in the order in which they were sent.
	Requests []Request
	// History may be nil.
	History *checker.History
	// Order is a linearization of the operations on one key. The page shows its beginning.
	Order []checker.Op

	RegionHistory
	FollowUp
}

// FollowUp holds what replays and shrinking have found out after the run. It is added to the data
// of a report that has already been written once; see [Encode].
type FollowUp struct {
	// Divergence is the warning that a replay of the run has diverged, or "".
	Divergence string
	// Shrunk links to the report of a smaller run that fails in the same way, or is nil.
	Shrunk *Link
	// Shrinking is nil unless the run was shrunk, or is the result of shrinking.
	Shrinking *Shrinking
	// Case is nil unless a case has been made of the failure.
	Case *Case
	// Inspected is nil unless an exact replay has inspected the run.
	Inspected *Inspected
}

// Fact is a labeled text about a run. A page omits one whose Text is "".
type Fact struct {
	Name string
	Text string
}

// Node is a server of the system under test.
type Node struct {
	ID world.NodeID
	// Name is the name by which all texts and log lines call the node, such as "n2".
	Name string
}

// nodeName returns the name of a node. The default is that of a store, such as "s2".
func (d *Data) nodeName(id world.NodeID) string {
	if i := slices.IndexFunc(d.Nodes, func(n Node) bool { return n.ID == id }); i >= 0 {
		return d.Nodes[i].Name
	}
	return phrase.Store(id).String()
}

// hasNode reports whether a node is one of the listed servers.
func (d *Data) hasNode(id world.NodeID) bool {
	return slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.ID == id })
}

// Request is a call as a client has made it. The history may have any number of operations for it.
type Request struct {
	// Client is a name such as "c3".
	Client string
	// Node is the node that received the request, or 0 if that is unknown.
	Node world.NodeID
	// Sent is the time of the invocation.
	Sent world.Time
	// Returned is the time of the response, or [Open].
	Returned world.Time
	// Text describes the request, with all its parts.
	Text string
	// Keys lists the keys of the request, as far as they are known.
	Keys []string
	// Response describes the response or the error.
	Response string
	// Involved is set if the counterexample of the first violation has one of its operations.
	Involved bool
	// Final is set if the harness made the request to check the healed system.
	Final bool
}

// Shrinking describes a search for a smaller run with the same failure.
type Shrinking struct {
	// Attempts is the number of runs that were tried.
	Attempts int
	// TimedOut is set if the search was cut short, so that its result may have unnecessary parts.
	TimedOut bool
	// RemovedFaults holds the indexes in Data.Faults of the faults that the smaller run lacks.
	RemovedFaults []int
}

// Case describes the file with which other builds can be tested for a failure.
type Case struct {
	// File is the name of the file in the run's directory.
	File string
	// Rate is a phrase such as "12 of 14 attempts".
	Rate string
	// Pauses describes the pauses of goroutines that make the failure likely.
	Pauses []string
}

// Link is a link to another page.
type Link struct {
	// Address is a URL, which may be relative to the report.
	Address string
	// Text is the text of the link.
	Text string
}

// ops returns the operations of the history, if there is one.
func (d *Data) ops() []checker.Op {
	if d.History == nil {
		return nil
	}
	return d.History.Ops
}

// Count is a number of events of one kind.
type Count struct {
	N int
	// One and Many name the kind in the singular and in the plural.
	One, Many string
}

// String returns a text such as "1 crash" or "3 crashes".
func (c Count) String() string {
	if c.N == 1 {
		return "1 " + c.One
	}
	return fmt.Sprintf("%d %s", c.N, c.Many)
}

// countedFaults returns the records that count as faults.
func (d *Data) countedFaults() []world.FaultRecord {
	return xslices.Filter(d.Faults, world.FaultRecord.IsFault)
}

// isRemoved reports whether shrinking has removed d.Faults[i].
func (d *Data) isRemoved(i int) bool {
	return d.Shrinking != nil && slices.Contains(d.Shrinking.RemovedFaults, i)
}

// isShrunk reports whether the run is as small as shrinking could make it.
func (d *Data) isShrunk() bool { return d.Shrinking != nil && d.Shrunk == nil }

// Open is the end time of an interval that was still open at the end of the run.
const Open = checker.Never

// Known describes a failure of the run that was known before it.
type Known struct {
	// Name is the name of the failure, such as "stale read".
	Name string
	// Status is "known" or "documented".
	Status string
	// Other is set if the failure is not the main one of its run.
	Other bool
	// Note cites the system's documentation with the evidence that it applies, or is "".
	Note string
	// Link is the URL or the path of a bug report, or "".
	Link string
}

// Label introduces the failure, such as "Known failure (documented)".
func (k Known) Label() string {
	if k.Other {
		return "Another failure of this run (" + k.Status + ")"
	}
	if k.Status == "known" {
		return "Known failure"
	}
	return "Known failure (" + k.Status + ")"
}
