package fault

import (
	"cmp"
	"fmt"

	"ordeal/internal/phrase"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Crash takes nodes down by cutting their power. isFirst is set if the fault begins with that.
func (s *Scope) Crash(nodes []world.NodeID, isFirst bool) (Evidence, error) {
	return s.TakeDown(nodes, func(up []world.NodeID) (Evidence, error) { return s.cutPower(up, isFirst) })
}

// cutPower cuts the power of nodes and sums their lost writes. If the target implements Processes,
// they all lose power at the same moment. A fault with a condition has already chosen that moment.
func (s *Scope) cutPower(nodes []world.NodeID, isFirst bool) (Evidence, error) {
	who := s.Names(nodes)
	if b, ok := target.As[target.Processes](s.Target); ok {
		called := s.Now()
		lost, err := b.Blackout(nodes, s.match != nil)
		if isFirst {
			s.MarkCrash(called, lost)
		}
		return Evidence{TookEffect: err == nil, Text: who + " down" + LossEvidence(lost)}, err
	}

	var lost target.LostWrites
	down, errs := ForEachNode(s.Target, nodes, "crash", func(n world.NodeID) error {
		l, err := s.Target.Crash(n)
		lost = AddLosses(lost, l)
		return err
	})
	return WithEffect("%s down%s", who, LossEvidence(lost)).OnlyIf(len(down) > 0), errs
}

// StopGracefully takes nodes down with SIGTERM, all at once.
func (s *Scope) StopGracefully(nodes []world.NodeID) (Evidence, error) {
	s.MarkGraceful()
	return s.TakeDown(nodes, func(up []world.NodeID) (Evidence, error) {
		killed, err := s.Capability[target.Processes]().StopGracefully(up)
		e := WithEffect("%s stopped", s.Names(up))
		if len(killed) > 0 {
			e.Text += ", but " + s.Names(killed) + " did not exit in time and had to be killed"
		}
		return e, err
	})
}

// AddLosses returns the sum of the writes that two crashes have lost.
func AddLosses(l target.LostWrites, o target.LostWrites) target.LostWrites {
	l.Unit = cmp.Or(l.Unit, o.Unit)
	l.File = cmp.Or(l.File, o.File)
	l.Count += o.Count
	return l
}

// LossEvidence returns a suffix for the evidence text, or "" if the loss is unknown.
func LossEvidence(l target.LostWrites) string {
	if l.Unit == "" {
		return ""
	}
	if l.File != "" && l.Count > 0 {
		return fmt.Sprintf(", %s lost from %s", phrase.Plural(l.Count, l.Unit), l.File)
	}
	return fmt.Sprintf(", %s lost", phrase.Plural(l.Count, l.Unit))
}

// queuedEvents is the evidence of a pause.
var queuedEvents = Unit{"event", "waited"}

// Pause pauses a node until the last fault that does so ends, or the node stops.
func (s *Scope) Pause(n world.NodeID) error {
	pauses := s.Capability[target.Pauses]()
	sub := Subject{Kind: world.NodePaused, Node: n}
	begin := func() error {
		err := pauses.Pause(n)
		if !s.IsAffected(sub) {
			pauses.Resume(n) // a parallel restart has ended the effect, so nothing else would
		}
		return err
	}
	return s.ShareSwitch(sub, begin, func(isLast bool) Evidence {
		if !isLast {
			return WithEffect("another fault keeps %s paused", s.Name(n))
		}
		s.Count(queuedEvents, pauses.Resume(n))
		return Evidence{}
	})
}

// HeldGoroutine returns the subject of a hold on a node. A stop of the node ends the effects on it.
func HeldGoroutine(n world.NodeID) Subject {
	return Subject{Kind: world.NodeDisturbed, Node: n, Halts: true, Aspect: "held goroutine"}
}

// ImpairDisk adds a fault to the disk of a node. A node that stops because of it stays down until the fault
// ends.
func (s *Scope) ImpairDisk(n world.NodeID, f world.DiskFault) error {
	disks := s.Capability[target.Disks]()
	mayStop := f.CausesErrors() && !f.Low
	if target.Has[target.Processes](s.Target) { // a process has no reserved space, and may give up on a stalled disk
		mayStop = f.CausesErrors() || f.Stalls
	}
	if mayStop {
		s.AddRisk(Risk{Nodes: []world.NodeID{n}, Causes: []target.StopCause{target.StopByItself}, KeepsDown: true})
		s.AddRisk(Risk{Nodes: []world.NodeID{n}, Causes: []target.StopCause{target.StopOfSurvivor}, Outlasts: true})
	}
	set := func(all []world.DiskFault) error {
		var combined world.DiskFault
		for _, f := range all {
			combined = combined.With(f)
		}
		return disks.InjectDiskFault(n, combined)
	}
	done := s.meter(diskOperations, func() uint64 { return disks.DiskOperationsAffected(n) })
	disk := Subject{Kind: world.DiskImpaired, Node: n}
	err := s.Share(disk, f, set, done)
	s.recordSize(disk, func(i *world.Impairment) {
		growDelay(i, f.Slow)
		i.Bounded = !f.CausesErrors() && !f.Stalls
		i.Halts = f.Stalls && !f.CausesErrors()
		i.LowSpace = f == world.DiskFault{Low: true}
	})
	return err
}
