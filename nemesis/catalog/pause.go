package catalog

import (
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
)

var pauses = fault.Variant{
	Name:      "pause/node",
	About:     "a store, a leader, a PD member or all stores are paused",
	StoresMin: 1,
	Traits:    fault.AlwaysEffective,
	Lasts:     true,
	Needs:     []fault.Requirement{needPauses},
	Generate:  randomPause,
	Forms: []fault.Form{{
		Text:      "pause {Nodes:nodes}",
		Prototype: Pause{},
		About:     "pauses the nodes while their clocks keep running",
		Step:      "pauses {Nodes}, while time continues",
	}},
}

// Pause suspends nodes, as SIGSTOP, a hypervisor or a long garbage collection would. They keep
// their memory. When they resume, they find queued messages and an advanced clock, and a leader may
// have been deposed long ago.
type Pause struct{ Nodes fault.Selector }

// Inject implements fault.Fault.
func (f Pause) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	_, err := fault.ForEachNode(s.Target, nodes, "pause", s.Pause)
	return fault.WithoutEffect("%s paused", s.Names(nodes)).OnlyIf(err == nil), err
}

func randomPause(d *fault.Dice) fault.Fault {
	if xrand.OneIn(d.Rand, 8) {
		return Pause{Nodes: fault.EveryStore}
	}
	return Pause{Nodes: d.RandomNodeSelector(6 /* pdOdds */)}
}
