package runs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/checker/report"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/generate"
	"ordeal/workloads"
	"ordeal/world"
)

// Summary is the outcome of a run of any system. It is written to the run's directory as
// summary.json. Runner.Record masks the secrets in it, except in the fields from which other runs
// are derived; see MarshalJSON for those.
type Summary struct {
	// System identifies the system under test.
	System Subject `json:"system,omitzero"`
	// Workload is the name of the workload.
	Workload string `json:"workload"`
	// Seed is the seed of the run; Config has the second seed.
	Seed uint64 `json:"seed"`
	// Verdict is the worst result of all checks.
	Verdict checker.Verdict `json:"verdict"`
	// Consistency is the isolation level checked for transactions, or "" without transactions.
	Consistency string `json:"consistency,omitempty"`
	// Reasons explains a verdict other than OK.
	Reasons []string `json:"reasons"`
	// Background repeats those of Reasons that describe the circumstances of the main failure, such
	// as the absence of faults.
	Background []string `json:"background,omitempty"`
	// Due lists the checks that the run had to perform, with their results.
	Due []checker.DueCheck `json:"due,omitempty"`
	// Gaps lists what the run could not test, apart from what the user has accepted. A run with a gap
	// is never OK.
	Gaps []Gap `json:"gaps,omitempty"`
	// Warnings holds advice, such as that most operations have failed.
	Warnings []string `json:"warnings,omitempty"`
	// Headline describes the failure in one line. It is "" if the run has not failed.
	Headline string `json:"headline,omitempty"`
	// Stack is the stack trace or the last output of the node whose crash is the main failure, the
	// whole text of an internal error, or "".
	Stack string `json:"stack,omitempty"`
	// Code has a few lines that name the check that has failed, and the code of simulated actors that was
	// running then. A replay adds the code that is likeliest to have done the damage.
	Code []string `json:"code,omitempty"`
	// Locations has a few lines about where the code was at the failure, once a replay has
	// inspected it.
	Locations []string `json:"locations,omitempty"`
	// Indivisible is set by an Executor whose runs have no faults, steps or calls, so that nothing
	// can be removed from them or moved in time.
	Indivisible bool `json:"indivisible,omitempty"`
	// Breakpoint is zero unless the Executor writes no report, and describes the failure itself.
	Breakpoint Breakpoint `json:"breakpoint,omitzero"`
	// Excused counts what the checks have passed over because of an injected fault, a measured
	// stall of the machine or a declaration, by reasons such as "exit (disk error)".
	Excused map[string]int `json:"excused,omitempty"`
	// Checks lists the checked properties, with the number of times each was evaluated.
	Checks []checker.CheckCount `json:"checks,omitempty"`
	// Histories has an entry for each workload with successful operations whose checker has reached
	// a verdict.
	Histories []CheckedHistory `json:"histories,omitempty"`
	// Kind names the check or the harness condition that the shrinker preserves. It never depends
	// on message text, and is "" if the verdict is OK. Runs are grouped by Cause instead.
	Kind string `json:"kind,omitempty"`
	// Failures groups the violations of a failed run, beginning with that of Headline. An Executor
	// may also use it to name the Cause of an INCONCLUSIVE run.
	Failures known.Failures `json:"findings,omitempty"`
	// Focus holds the keys, regions and nodes of the failure that Headline describes. It is zero if
	// the run has not failed.
	Focus report.Focus `json:"focus,omitzero"`
	// Precursors lists the kinds of events that have preceded the wrong response of that failure, or is nil.
	Precursors []report.Precursor `json:"precursors,omitempty"`
	// LatestChanges selects the faults that request changes like those which the regions of Focus have
	// had just before the failure. The system may have made those changes by itself.
	LatestChanges nemesis.Selection `json:"latest_changes,omitempty"`
	// Times dates the fault phase and the failure.
	Times Times `json:"times,omitzero"`
	// Ops counts the operations of all clients.
	Ops checker.Counts `json:"ops"`
	// Successes counts the successful operations of each kind that the clients have sent.
	Successes map[checker.OpKind]int `json:"successes,omitempty"`
	// Faults records all that the run has done to the system, in the order of the starts. It
	// includes skipped faults. If the verdict is OK, it omits the actions of
	// harness.StepRun.RecordLater.
	Faults []world.FaultRecord `json:"faults"`
	// Stages divides the run into consecutive periods.
	Stages []Stage `json:"stages,omitempty"`
	// FailedIn is the stage in which the failure of Cause became observable. It is nil if the run
	// has not failed, or if its process has died.
	FailedIn *Stage `json:"failed_in,omitempty"`
	// Outage is that of the violation of availability, or else the longest one of a healthy majority.
	Outage availability.Outage `json:"majority_outage,omitzero"`
	// VirtualS is the run's duration on its own clock, in seconds.
	VirtualS float64 `json:"virtual_s"`
	// WallS is the run's real duration, in seconds.
	WallS float64 `json:"wall_s"`
	// ProcessorS is the processor time of the run in seconds, including that of simulated
	// processes. It omits the servers of a run in real time. For a run without an Executor, it
	// includes whatever else the process did meanwhile.
	ProcessorS float64 `json:"processor_s,omitempty"`
	// Events is the number of events that the simulation processed.
	Events uint64 `json:"events"`
	// TraceHash is a hexadecimal hash of the event sequence, or "" if the run was unfinished or not
	// simulated.
	TraceHash string `json:"trace_hash"`
	// HistoryHash is a hexadecimal hash of the operations and the faults; see Reproduces. It is ""
	// in a simulated world of actors, whose traces must be equal.
	HistoryHash string `json:"history_hash,omitempty"`
	// Divergence describes how a replay differed from this run. It is "" if the replay was exact,
	// or if the run was not replayed; see search.Searcher.SetExample.
	Divergence string `json:"divergence,omitempty"`
	// Revision is the version of the code that performed the run, or "" if unknown.
	Revision string `json:"revision,omitempty"`
	// Build identifies the code that performed the run. It is zero unless the run has failed, and
	// has a directory.
	Build Build `json:"build,omitzero" secret:"-"`
	// FruitlessEffort is the largest budget with which no case could be made of the run's failure,
	// or 0.
	FruitlessEffort time.Duration `json:"fruitless_effort_ns,omitempty"`
	// RunsToFind is the mean number of runs that a search has needed for each run with this new failure.
	// It is 0 if no search has performed the run.
	RunsToFind int `json:"runs_to_find,omitempty"`
	// Edited is set if ReadSummary has taken an edited plan from ScheduleFile.
	Edited bool `json:"-"`
	// RunDir is the run's directory, or "".
	RunDir string `json:"run_dir,omitempty" secret:"-"`
	// Logs names the logs that the run has written in RunDir. Any others there are the user's.
	Logs []string `json:"logs,omitempty" secret:"-"`

	// Program is the command that performed the run, without flags.
	Program string `json:"program" secret:"-"`
	// Config is the configuration of the run, before any changes by the system.
	Config Config `json:"config" secret:"-"`
	// Replay is a command that repeats the run.
	Replay string `json:"replay" secret:"-"`
	// Schedule is the text of the plan, whether it was given or generated.
	Schedule string `json:"schedule" secret:"-"`
	// Ineffective names the other requested families and variants of which no fault took effect.
	Ineffective []string `json:"ineffective,omitempty"`
	// NodeEvents is empty unless Config.ListNodeEvents is set. The weightiest event comes first.
	NodeEvents []NodeEvent `json:"node_events,omitempty"`
	// Messages is empty unless Config.ListMessages is set. It lists the messages that faults with
	// percentages have affected, in order.
	Messages []nemesis.AffectedMessage `json:"messages,omitempty"`
	// Coverage is empty unless the Executor measures it. It is too large to be saved with each run.
	Coverage Coverage `json:"-" secret:"-"`
	// Script holds the calls of a failed run, for shrinking. It is nil if there are over 100,000.
	Script *workloads.Script `json:"-"`

	UnderLoad

	// The following fields describe which of the requested faults and workloads the system supports.

	// Available holds the requested faults that the system supports, unless the plan was given.
	Available nemesis.Selection `json:"available,omitempty"`
	// Unavailable has the reason for each requested family or variant that the system does not
	// support.
	Unavailable []string `json:"unavailable"`
	// Supported names the workloads that the client can run. It is nil if no client has started.
	Supported []string `json:"supported_workloads,omitempty"`
	// Usages describes all forms of faults for this system, if Config.ListUsages is set.
	Usages []generate.Usage `json:"usages,omitempty"`

	// The remaining fields hold the results that a harness.Reporter adds.

	// Settings holds the values that the seed has chosen for the settings of a server, by name.
	Settings map[string]string `json:"settings,omitempty" secret:"-"`
	// Conditions describes the system's settings that disturb it as faults do, but are not part of
	// the plan, such as "drifting clocks".
	Conditions []string `json:"conditions,omitempty"`
	// Reached counts how often the run reached each state that the system declares. It may be nil.
	Reached map[string]uint64 `json:"reached"`
	// Counts holds the number of the system's events and messages, by their kinds. It may be nil.
	Counts map[string]uint64 `json:"counts,omitempty"`
	// Details holds anything else that the system reports, in a format of its own. It may be nil.
	Details json.RawMessage `json:"details"`
}

// CheckedHistory is the result of checking the history of one workload.
type CheckedHistory struct {
	// Guarantee is "linearizable", an isolation level, a phrase such as "at read level monotonic",
	// or "valid" for the model of another object, such as a queue.
	Guarantee string `json:"guarantee"`
	// Holds is set if the history satisfies the guarantee.
	Holds bool `json:"holds"`
}

// Cause returns the failure under which a search counts the run; see known.Failures.Cause. It is
// zero if the verdict is OK. A run without failures counts as new, under its Kind. So does an
// INCONCLUSIVE run with only known ones, since it may have missed others.
func (s *Summary) Cause() known.Failure {
	if s.Verdict == checker.OK {
		return known.Failure{}
	}
	cause := s.Failures.Cause()
	if len(s.Failures) == 0 || (s.Verdict != checker.FAIL && cause.Status != known.StatusNew) {
		return known.Failure{Name: s.Kind, Status: known.StatusNew}
	}
	return cause
}

// MainFailure returns the failure that Headline describes. It is zero if the run has not failed.
func (s *Summary) MainFailure() known.Failure {
	switch {
	case len(s.Failures) > 0:
		return s.Failures[0]
	case s.Verdict == checker.FAIL:
		// An Executor may return a summary without failures. Its failure counts as new.
		return known.Failure{Name: s.Kind, Status: known.StatusNew, Symptom: s.Kind, Check: s.Kind}
	}
	return known.Failure{}
}

// HasOtherTrigger reports whether the failures of two runs seem to have different causes, because each lacks the
// first precursor of the other.
func (s *Summary) HasOtherTrigger(other *Summary) bool {
	lacksTrigger := func(a, b *Summary) bool {
		trigger := cmp.Or(cmp.Or(b.Precursors...), report.AfterNothing)
		return trigger != report.AfterNothing && !slices.Contains(a.Precursors, trigger)
	}
	return lacksTrigger(s, other) && lacksTrigger(other, s)
}

// TestedVersion returns the version of the system under test. The built-in store has that of Ordeal.
func (s *Summary) TestedVersion() string { return cmp.Or(s.System.Version, s.Revision) }

// Cost returns the part of a budget that a run has used. That is its processor time. A run in
// real time mostly waits for its servers, so its cost is its duration.
func (s *Summary) Cost() time.Duration {
	seconds := s.ProcessorS
	if s.Config.Wall {
		seconds = s.WallS
	}
	return time.Duration(seconds * float64(time.Second))
}

// FailureTime returns the time of a failure on the run's clock or, if that is unknown, its end.
func (s *Summary) FailureTime() world.Time {
	return cmp.Or(s.Times.Failure, world.Time(s.VirtualS*float64(time.Second)))
}

// HasRecords reports whether a summary shows what has happened. That of a process that died does
// not.
func (s *Summary) HasRecords() bool { return s.VirtualS > 0 }

// HasNewFailure reports whether a run has a failure that is neither known nor documented.
func (s *Summary) HasNewFailure() bool {
	return s.Verdict == checker.FAIL && s.Cause().Status == known.StatusNew
}

// HasOnlyKnownFailures reports whether a run has failed, but only in ways that do not affect the
// verdict of a search.
func (s *Summary) HasOnlyKnownFailures() bool { return s.Verdict == checker.FAIL && !s.HasNewFailure() }

// Outcome returns the verdict as it is shown to the user. A run that has only known failures is no
// plain FAIL, but "FAIL (known)" or "FAIL (documented)", for example.
func (s *Summary) Outcome() string {
	if s.HasOnlyKnownFailures() {
		return fmt.Sprintf("%s (%s)", s.Verdict, s.Cause().Status)
	}
	return string(s.Verdict)
}

// Attempted returns the number of faults that were injected, with or without effect; see
// world.FaultRecord.WasAttempted.
func (s *Summary) Attempted() int { return xslices.Count(s.Faults, world.FaultRecord.WasAttempted) }

// TookEffect returns the number of faults that had an effect.
func (s *Summary) TookEffect() int {
	return xslices.Count(s.Faults, func(f world.FaultRecord) bool { return f.IsFault() && f.TookEffect })
}

// statePrefix precedes the name of a state in the result of EventCounts.
const statePrefix = "state "

// EventCounts returns a new map with Counts, and with the states of Reached.
func (s *Summary) EventCounts() map[string]uint64 {
	counts := map[string]uint64{}
	maps.Copy(counts, s.Counts)
	for _, state := range slices.Sorted(maps.Keys(s.Reached)) {
		counts[statePrefix+state] = s.Reached[state]
	}
	return counts
}

// Undecided reports whether the run is INCONCLUSIVE because Ordeal could not judge it: a checker
// has reached no verdict, or the run was aborted. Such a run may have had any violation.
func (s *Summary) Undecided() bool {
	return s.Verdict == checker.INCONCLUSIVE && (s.Kind == known.KindUndecided || s.IsAborted())
}

// IsAborted reports whether the run has ended with an error or at a limit of Ordeal itself.
func (s *Summary) IsAborted() bool {
	return s.Kind == known.KindInternal || s.Kind == known.KindUnsupported
}

// Reproduces reports whether s is a faithful replay of a simulated run. The verdicts must be equal,
// and so must either the traces, or the histories and the failures.
func (s *Summary) Reproduces(recorded *Summary) bool {
	if s.TraceHash == recorded.TraceHash {
		return s.Verdict == recorded.Verdict
	}
	sameHistory := s.HistoryHash != "" && s.HistoryHash == recorded.HistoryHash
	return sameHistory && s.Verdict == recorded.Verdict && s.Kind == recorded.Kind
}

// Unfinished returns the summary of a run that produced none itself.
func Unfinished(v checker.Verdict, reason string) *Summary {
	return &Summary{Verdict: v, Reasons: []string{reason}, Faults: []world.FaultRecord{}}
}

// Revision returns the version of this program's module, as the Go toolchain has recorded it.
func Revision() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info.Main.Version
	}
	return ""
}

// Verdicts lists all verdicts in the order in which they are printed.
var Verdicts = []checker.Verdict{checker.OK, checker.FAIL, checker.INCONCLUSIVE}

// FailpointPrefix starts the names in Summary.Reached that count the hits of a server's failpoints.
const FailpointPrefix = "failpoint "

// Times holds the times of a run, on its own clock, to which shrinking relates its steps. A time
// that the run has not reached is 0.
type Times struct {
	// FaultsStart is the start of the fault phase, from which the times of the plan count.
	FaultsStart world.Time `json:"faults_start_ns,omitempty"`
	// FaultsEnd is the end of the fault phase, after which the system is healed.
	FaultsEnd world.Time `json:"faults_end_ns,omitempty"`
	// Failure is when the main failure became observable. It is also 0 if that is unknown.
	Failure world.Time `json:"failure_ns,omitempty"`
	// Origin is the start of the run's clock on that of a world of simulated processes, and
	// otherwise 0.
	Origin time.Duration `json:"origin_ns,omitempty"`
}
