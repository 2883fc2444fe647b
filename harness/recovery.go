package harness

import (
	"time"

	"ordeal/checker"
	"ordeal/world"
)

// Supervised is implemented by a System whose nodes can exit or fail assertions of their own
// without ending the run, as processes do.
type Supervised interface {
	// Supervise restarts the nodes that have exited. It reports whether any node is in a crash
	// loop.
	Supervise() (crashLoop bool)
	// Diagnose describes the nodes that are not serving. Its result is zero if all are serving.
	Diagnose() Diagnosis
	// Incidents is called after Stop, with the faults of the run. It returns the crashes, exits and
	// failed assertions that no fault explains, and the violations that the system's checks have found.
	// Each has a time, and a headline of one line. explained counts the other incidents, by names such
	// as "exit (disk error)".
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

// nodeNotStarted begins the message for a node that does not start, and precedes the system's diagnosis.
const nodeNotStarted = "a node failed to start" + AfterHealing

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
	sv.env.GoBlocking(sv.env.nodes.Helper, "supervisor", func(p world.Proc, locked func(func())) {
		for {
			crashLoop := system.Supervise()
			locked(func() {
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

// failRecovery fails the run with a recoveryViolation.
func (sv *supervisor) failRecovery(format string, args ...any) {
	sv.verdict.add(sv.recoveryViolation(format, args...))
}

// recoveryViolation returns a failure to recover with the system's diagnosis.
func (sv *supervisor) recoveryViolation(format string, args ...any) *checker.Violation {
	v := Recovery.Violation(format, args...)
	sv.diagnose(v)
	return v
}

// diagnose adds the diagnosis of a healed system to v. It dates v to the first failed start, if there is
// one, so that reports show the faults and log lines of that time.
func (sv *supervisor) diagnose(v *checker.Violation) {
	if sv.system == nil {
		return
	}
	d := sv.system.Diagnose()
	if d.Cause != "" {
		v.Suffix(": %s", d.Cause)
	}
	v.Concerns = v.Concerns.Union(world.Objects{Nodes: d.Nodes})
	if len(d.Events) > 0 {
		v.Events = d.Events
		v.At = d.Events[len(d.Events)-1].At
		v.Since = 0
	}
}
