package harness

import (
	"fmt"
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
	// Diagnose lists the nodes that are not serving, each with its cause. It returns "" if all
	// nodes are serving. If nodes keep exiting, events holds the start and then the failure of the
	// earliest process that failed to start.
	Diagnose() (cause string, events []checker.Event)
	// Incidents is called after Stop, with the faults of the run.
	Incidents(faults []Fault) Incidents
}

const (
	// superviseInterval is the interval for restarting exited nodes, from healing until the end of
	// the run.
	superviseInterval = 250 * time.Millisecond
	// crashLoopWait is how long the final reads may continue once a node is in a crash loop.
	crashLoopWait = 3 * time.Second
)

// supervise restarts the exited nodes of a healed system until the run ends.
func (s *Session) supervise(system System) {
	var ok bool
	s.supervised, ok = system.(Supervised)
	if !ok {
		return
	}
	s.Runtime.GoBlocking(s.NodeIDs.Helper, "supervisor", func(p world.Proc, locked func(func())) {
		for {
			crashLoop := s.supervised.Supervise()
			locked(func() {
				if crashLoop {
					s.crashLoopDuration += superviseInterval
				} else {
					s.crashLoopDuration = 0
				}
			})
			p.Sleep(superviseInterval)
		}
	})
}

// failRecovery is like Fail, but appends the system's diagnosis. The failure is dated to the first
// failed start, if there is one, so that reports show the faults and log lines of that time.
func (s *Session) failRecovery(format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	var cause string
	var events []checker.Event
	if s.supervised != nil {
		cause, events = s.supervised.Diagnose()
	}
	if cause != "" {
		message += ": " + cause
	}
	s.Fail("%s", message)
	if len(events) > 0 {
		v := &s.failures[len(s.failures)-1] // the failure that Fail has added
		v.Events = events
		v.At = events[len(events)-1].At
	}
}
