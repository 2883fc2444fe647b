package harness

import (
	"time"

	"ordeal/world"
)

// Supervised is implemented by a System whose nodes can exit on their own, as processes do.
type Supervised interface {
	// Supervise restarts the nodes that have exited. It reports whether any node is in a crash
	// loop.
	Supervise() (crashLoop bool)
	// Diagnose lists the nodes that are not serving, each with its cause. It returns "" if all
	// nodes are serving.
	Diagnose() string
}

const (
	// superviseInterval is the interval for restarting exited nodes, from healing until the end of the
	// run.
	superviseInterval = 250 * time.Millisecond
	// crashLoopWait is how long the final reads may continue once a node is in a crash loop.
	crashLoopWait = 3 * time.Second
)

// supervise restarts the exited nodes of a healed system until the run ends.
func (s *Session) supervise(system System) {
	var ok bool
	if s.supervised, ok = system.(Supervised); !ok {
		return
	}
	s.Runtime.GoBlocking(s.NodeIDs.Helper, "supervisor", func(p world.Proc, locked func(func())) {
		for ; ; p.Sleep(superviseInterval) {
			loops := s.supervised.Supervise()
			locked(func() {
				if s.crashLoopDuration += superviseInterval; !loops {
					s.crashLoopDuration = 0
				}
			})
		}
	})
}

// diagnosis returns ": " and the cause of a failure to recover, or "" if the cause is unknown.
func (s *Session) diagnosis() string {
	if s.supervised != nil {
		if cause := s.supervised.Diagnose(); cause != "" {
			return ": " + cause
		}
	}
	return ""
}
