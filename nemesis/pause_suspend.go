package nemesis

import (
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var suspensions = Variant{
	Name:      "pause/suspend",
	About:     "a store is paused together with its clocks",
	storesMin: 1,
	traits:    alwaysEffective | outlastsTimeouts,
	lasts:     true,
	needs:     []requirement{needPauses, needLinks, needStoppedClocks},
	generate:  func(d *Dice) Fault { return suspendFault{Nodes: d.leaderOrStore(2)} },
	forms: []form{{
		text:      "suspend {Nodes:nodes}",
		prototype: suspendFault{},
		about: "pauses the nodes, cuts them off from the other stores, and stops their clocks, unless they " +
			"are set to rely on those",
		step: "suspends {Nodes}, for which no time passes",
	}},
}

// suspendFault stops machines as a hypervisor or a closed lid does. When they resume, nothing tells them
// that time has passed: their clocks have stood still, and their peers' messages were lost.
type suspendFault struct{ Nodes Selector }

func (f suspendFault) Inject(s *Scope) (Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	if _, err := forEachNode(s.Target, nodes, "suspend", func(n world.NodeID) error { return s.Pause(n) }); err != nil {
		return Evidence{}, err
	}
	s.CutAll(nodes, s.Select(everyStore))
	stopped := xslices.Filter(nodes, s.Capability[target.StoppedClocks]().StopClock)
	if len(stopped) == 0 {
		return withoutEffect("%s paused, with running clocks", s.Names(nodes)), nil
	}
	return withoutEffect("%s paused, and the clock of %s stopped", s.Names(nodes), s.Names(stopped)), nil
}
