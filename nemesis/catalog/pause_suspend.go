package catalog

import (
	"ordeal/internal/xslices"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
)

var suspensions = fault.Variant{
	Name:      "pause/suspend",
	About:     "a store is paused together with its clocks",
	StoresMin: 1,
	Traits:    fault.AlwaysEffective | fault.OutlastsTimeouts,
	Lasts:     true,
	Needs:     []fault.Requirement{needPauses, needLinks, needStoppedClocks},
	Generate:  func(d *fault.Dice) fault.Fault { return suspend{Nodes: d.LeaderOrStore(2)} },
	Forms: []fault.Form{{
		Text:      "suspend {Nodes:nodes}",
		Prototype: suspend{},
		About: "pauses the nodes, cuts them off from the other stores, and stops their clocks, unless they " +
			"are set to rely on those",
		Step: "suspends {Nodes}, for which no time passes",
	}},
}

// suspend stops machines as a hypervisor or a closed lid does. When they resume, nothing tells them
// that time has passed: their clocks have stood still, and their peers' messages were lost.
type suspend struct{ Nodes fault.Selector }

func (f suspend) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	if _, err := fault.ForEachNode(s.Target, nodes, "suspend", s.Pause); err != nil {
		return fault.Evidence{}, err
	}
	s.CutAll(nodes, s.Select(fault.EveryStore))
	stopped := xslices.Filter(nodes, s.Capability[target.Internals]().StopClock)
	if len(stopped) == 0 {
		return fault.WithoutEffect("%s paused, with running clocks", s.Names(nodes)), nil
	}
	return fault.WithoutEffect("%s paused, and the clock of %s stopped", s.Names(nodes), s.Names(stopped)), nil
}
