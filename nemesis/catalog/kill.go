package catalog

import (
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Kills is the variant of Kill for stores.
var Kills = fault.Variant{
	Name:      "kill/store",
	About:     "one store, a leader or all stores lose power",
	StoresMin: 1,
	Traits:    fault.AlwaysEffective,
	Generate:  randomKill,
	Lasts:     true,
	Forms: []fault.Form{
		{
			Text:      "kill all",
			Prototype: Kill{Nodes: fault.EveryStore},
			Traits:    fault.TakesStores,
			About:     "all stores lose power at once",
			Step:      "cuts the power of all nodes at once, and restarts them when the fault ends",
		},
		{
			Text:      "kill {Nodes}",
			Prototype: Kill{},
			Traits:    fault.TakesStore,
			About:     "the stores lose power, and restart when the fault ends",
			Step:      "cuts the power of {Nodes} until the fault ends: unsynced writes may be lost",
		},
		{
			Text:      "kill all process",
			Prototype: Kill{Nodes: fault.EveryStore, Process: true},
			Traits:    fault.TakesStores,
			Needs:     []fault.Requirement{fault.NeedProcesses},
			About:     "kills all processes",
			Step:      "kills the processes of all nodes, as with kill -9: unsynced writes survive",
		},
		{
			Text:      "kill {Nodes} process",
			Prototype: Kill{Process: true},
			Traits:    fault.TakesStore,
			Needs:     []fault.Requirement{fault.NeedProcesses},
			About:     "kills only their processes, as with kill -9: unsynced writes survive",
			Step:      "kills the process of {Nodes}, as with kill -9: unsynced writes survive",
		},
		{
			Text:      "kill all graceful",
			Prototype: Kill{Nodes: fault.EveryStore, Graceful: true},
			Traits:    fault.TakesStores,
			Needs:     []fault.Requirement{fault.NeedProcesses},
			About:     "stops all processes",
			Step:      "stops all nodes with SIGTERM",
		},
		{
			Text:      "kill {Nodes} graceful",
			Prototype: Kill{Graceful: true},
			Traits:    fault.TakesStore,
			Needs:     []fault.Requirement{fault.NeedProcesses},
			About:     "sends SIGTERM, and SIGKILL after one election time",
			Step:      "stops {Nodes} with SIGTERM, and with SIGKILL after one election time",
		},
	},
}

var pdKills = fault.Variant{
	Name:      "kill/pd",
	About:     "the PD leader, one PD member or all PD members lose power",
	StoresMin: 1,
	Needs:     []fault.Requirement{fault.NeedPD},
	Generate:  randomPDKill,
	Lasts:     true,
	Forms: []fault.Form{
		{
			Text:      "kill pd [{Nodes:members}]",
			Prototype: Kill{Nodes: fault.EveryPDMember},
			About:     "PD members lose power, and restart when the fault ends",
			Step:      "cuts the power of {Nodes} until the fault ends",
		},
	},
}

// Kill stops stores or PD members. Unless an option is set, it cuts their power, so that their unsynced
// writes are lost.
type Kill struct {
	Nodes fault.Selector
	// Process kills only the processes, so the kernel still writes back their unsynced data.
	Process bool
	// Graceful shuts the nodes down as a service manager does. A shutdown that takes too long is not a
	// failure.
	Graceful bool
}

// Inject implements fault.Fault.
func (f Kill) Inject(s *fault.Scope) (fault.Evidence, error) {
	switch {
	case f.Graceful:
		return s.StopGracefully(s.Select(f.Nodes))
	case f.Process:
		return s.TakeDown(s.Select(f.Nodes), func(up []world.NodeID) (fault.Evidence, error) {
			killed, err := fault.ForEachNode(s.Target, up, "kill the process of", s.Capability[target.Processes]().Kill)
			return fault.WithEffect("process of %s killed", s.Names(killed)).OnlyIf(len(killed) > 0), err
		})
	case f.Nodes.Kind == fault.SelectAll:
		awaitWorkload(s)
	}
	return s.Crash(s.Select(f.Nodes), true /* isFirst */)
}

// One in stopOdds kills is graceful.
const stopOdds = 5

func randomKill(d *fault.Dice) fault.Fault {
	nodes := randomKillSelector(d)
	if !d.Options.Supports(fault.NeedProcesses) {
		return Kill{Nodes: nodes}
	}
	if xrand.OneIn(d.Rand, stopOdds) {
		return Kill{Nodes: nodes, Graceful: true}
	}
	return Kill{Nodes: nodes, Process: xrand.OneIn(d.Rand, 2)}
}

// randomKillSelector returns a random selector for the stores that lose power. If the cluster has
// no store to spare, it selects all of them.
func randomKillSelector(d *fault.Dice) fault.Selector {
	if d.DownMax() == 0 {
		return fault.EveryStore
	}
	return xrand.Pick(d.Rand, d.Leader(), d.Store(), fault.Selector{Kind: fault.SelectAny, N: d.Ordinal()},
		fault.EveryStore)
}

func randomPDKill(d *fault.Dice) fault.Fault {
	return Kill{Nodes: d.PDMembers()}
}

// Blackout returns the fault that cuts the power of all stores at once.
func Blackout() fault.Fault { return Kill{Nodes: fault.EveryStore} }
