package harness

import (
	"cmp"
	"time"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/world"
)

// The properties of a system whose faults have been healed. Whether it serves its clients is not
// among them: only availability.Check decides that, from the requests that were really sent.
var (
	// NodesStart is violated by a node that keeps exiting, or does not become ready.
	NodesStart = checker.Property{
		Title:   known.KindFailedStart,
		Text:    "A node whose files no fault has damaged serves again after a restart.",
		Follows: true,
	}
	// NodesServe is violated by a lasting [ErrNoResponse] or [ErrCatchingUp], and by a client whose
	// call does not return.
	NodesServe = checker.Property{
		Title:   known.KindNotServing,
		Text:    "Once all faults are healed, each node responds to calls, and its replicas become current.",
		Follows: true,
	}
	// StepCallsSucceed is for a step that cannot continue, because one of its calls has failed.
	StepCallsSucceed = checker.Property{
		Title:   known.KindFailedCall,
		Text:    "A healthy system accepts the calls with which a step disturbs or inspects it.",
		Follows: true,
	}
	healingProperty = checker.Property{
		Title:   known.KindFailedHealing,
		Text:    "The system accepts the commands that undo the faults, and detects the damage that they left.",
		Follows: true,
	}
	upgradeProperty = checker.Property{
		Title:   known.KindUnfinishedUpgrade,
		Text:    "Once all faults are healed, the remaining nodes can be upgraded one at a time.",
		Follows: true,
	}
	// ObjectsExist is violated by a lasting [ErrVanished].
	ObjectsExist = checker.Property{
		Title: known.KindVanished,
		Text:  "An object exists from its acknowledged creation until its deletion.",
	}
)

// AfterHealing is a common phrase in the messages of liveness failures.
const AfterHealing = " after all faults were healed"

// Supervised is implemented by a System whose nodes can exit or fail assertions of their own
// without ending the run, as processes do.
type Supervised interface {
	// Supervise restarts the nodes that have exited. It reports whether any node is in a crash
	// loop.
	Supervise() (crashLoop bool)
	// Diagnose describes the nodes that are not serving. Its result is zero if all are serving.
	Diagnose() Diagnosis
	// Incidents returns the crashes, exits and failed assertions that none of the faults explains,
	// and the violations that the system's checks have found. Each has a time, and a headline of one
	// line. explained counts the other incidents, by names such as "exit (disk error)". It is called
	// after Stop and, in simulated time, also while the system runs.
	Incidents(faults []world.FaultRecord) (violations []checker.Violation, explained map[string]int)
	// Assertions lists the assertions that the nodes have declared or reached, and the properties
	// that the system has checked. It is called after Stop.
	Assertions() []checker.CheckCount
}

// Diagnosis explains why a system does not serve.
type Diagnosis struct {
	// Cause lists the nodes that are not serving, each with its cause.
	Cause string
	// Nodes holds the IDs of those nodes.
	Nodes []world.NodeID
	// Events is empty unless nodes keep exiting. It then holds the start and the failure of the
	// earliest process that failed to start.
	Events []checker.Event
}

// superviseInterval is the interval for restarting exited nodes, from healing until the end of the
// run.
const superviseInterval = 250 * time.Millisecond

// supervisor keeps the nodes of a healed system running, and explains why they do not serve.
type supervisor struct {
	env     *environment
	verdict *verdict
	// system is nil unless the system is Supervised and has been healed.
	system Supervised
	// crashLoopDuration is how long a node has been in a crash loop, or 0 if none is.
	crashLoopDuration time.Duration
}

// start restarts the exited nodes of a healed system until the run ends.
func (sv *supervisor) start(system Supervised) {
	sv.system = system
	sv.env.GoBlocking(sv.env.nodes.Helper, "supervisor", func(p world.Proc) {
		for {
			crashLoop := system.Supervise()
			sv.env.Locked(func() {
				if crashLoop {
					sv.crashLoopDuration += superviseInterval
				} else {
					sv.crashLoopDuration = 0
				}
			})
			p.Sleep(superviseInterval)
		}
	})
}

// fail fails the run with a violation of p, to which it adds the system's diagnosis.
func (sv *supervisor) fail(p checker.Property, format string, args ...any) {
	v := p.Violation(format, args...)
	sv.diagnose(v)
	sv.verdict.add(v)
}

// failedStart returns the violation for a node that does not start. Its message is the diagnosis.
func (sv *supervisor) failedStart() *checker.Violation {
	d := sv.diagnosis()
	v := NodesStart.Violation("%s", cmp.Or(d.Cause, "it has not served"+AfterHealing))
	d.locate(v)
	return v
}

// diagnose adds the system's diagnosis to v.
func (sv *supervisor) diagnose(v *checker.Violation) {
	d := sv.diagnosis()
	if d.Cause != "" {
		v.Suffix(": %s", d.Cause)
	}
	d.locate(v)
}

// diagnosis returns the diagnosis of a Supervised system that has been healed, and otherwise zero.
func (sv *supervisor) diagnosis() Diagnosis {
	if sv.system == nil {
		return Diagnosis{}
	}
	return sv.system.Diagnose()
}

// locate adds the nodes of the diagnosis to v. It dates v to the first failed start, if there is
// one, so that reports show the faults and log lines of that time.
func (d Diagnosis) locate(v *checker.Violation) {
	v.Concerns = v.Concerns.Union(world.Objects{Nodes: d.Nodes})
	if len(d.Events) > 0 {
		v.Events = d.Events
		v.At = d.Events[len(d.Events)-1].At
		v.Since = 0
	}
}
