package catalog

import (
	"errors"
	"slices"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var adminCommands = fault.Variant{
	Name:      "admin/command",
	About:     "maintenance commands such as compact and defragment",
	StoresMin: 1,
	Needs:     []fault.Requirement{needAdminCommands},
	Generate:  randomAdminCommand,
	Forms: []fault.Form{{
		Text:      "admin-command {What} {Nodes}",
		Prototype: AdminCommand{},
		About:     "runs the command on each store in turn",
		Step:      "runs the command {What} on {Nodes}",
	}},
}

// targetedCommands repeats the commands of adminCommands for a duration.
var targetedCommands = fault.Variant{
	Name:      "admin/background",
	About:     "maintenance commands run whenever an event occurs",
	Generate:  randomTargetedCommand,
	StoresMin: 1,
	Traits:    fault.OutlastsTimeouts,
	Needs:     []fault.Requirement{needAdminCommands, needTargetedCommands},
	Forms: []fault.Form{{
		Text:      "admin-command {What} {Nodes} at {Event:restart|election|snapshot|random}",
		Prototype: AdminCommandAt{},
		About:     "runs the command in the background whenever a store restarts or logs the event, or at random times",
		Step:      "runs the command {What} on {Nodes} in the background, each time after this event: {Event}",
	}},
	// A pause forces an election, or makes a follower need a snapshot. A kill would not suit a
	// server that keeps its data in memory.
	Cause: func(*fault.Dice, fault.Fault) string { return pauses.Name },
	Lasts: true,
}

// AdminCommandAt runs a maintenance command on a store as soon as possible after each event there,
// so that the command races with recovery, a change of leader or a snapshot. Other faults continue.
type AdminCommandAt struct {
	// What is one of the target's commands.
	What string
	// Nodes selects the stores to watch, including those that are down.
	Nodes fault.Selector
	// Event triggers the command on the store where it occurs.
	Event target.CommandEvent
}

// Inject starts waiting for the event. The evidence is collected when the fault is healed.
func (f AdminCommandAt) Inject(s *fault.Scope) (fault.Evidence, error) {
	requireAdminCommand(s, f.What)
	nodes := s.Select(f.Nodes)
	stop := s.Capability[target.AdminCommands]().StartTargetedCommands(nodes, f.What, f.Event)
	s.Arm(nodes, func() (_ fault.Evidence, isUndated bool) {
		commands, last := stop()
		if commands == 0 {
			return fault.WithoutEffect("the event did not occur, or the command was rejected"), false
		}
		return fault.WithEffect("sent %s, most recently to %s", phrase.Plural(commands, "command"), last), false
	})
	return fault.Evidence{}, nil
}

// requireAdminCommand skips the fault unless the target has the named command. A stored schedule
// may name a command that the system no longer declares.
func requireAdminCommand(s *fault.Scope, name string) {
	all := s.Capability[target.AdminCommands]().AdminCommands()
	if !slices.Contains(all, name) {
		s.Skipf("unknown command %s %s", name, phrase.Suggest(name, all))
	}
}

// AdminCommand runs a maintenance command, such as compact or defragment, on each node in turn.
type AdminCommand struct {
	// What is one of the target's commands.
	What string
	// Nodes selects the stores. Those that are down are left out.
	Nodes fault.Selector
}

// Inject implements fault.Fault.
func (f AdminCommand) Inject(s *fault.Scope) (fault.Evidence, error) {
	commands := s.Capability[target.AdminCommands]()
	requireAdminCommand(s, f.What)
	nodes := s.SelectUp(f.Nodes)
	var outcome fault.Evidence
	run := func(n world.NodeID) error {
		// A command such as defragment may block its node.
		end := s.Impair(world.NodeDisturbed, []world.NodeID{n}, nil /* undo */)
		defer end()
		err := commands.RunAdminCommand(s, n, f.What)
		outcome.Unknown = outcome.Unknown || (err != nil && !errors.Is(err, target.ErrCommandRejected))
		return err
	}
	done, errs := fault.ForEachNode(s.Target, nodes, f.What+" on", run)
	return fault.WithEffect("ran %s on %s", f.What, s.Names(done)).OnlyIf(len(done) > 0).Merge(outcome), errs
}

func randomTargetedCommand(d *fault.Dice) fault.Fault {
	what := xrand.Pick(d.Rand, target.Capability[target.AdminCommands](d.Options.Target).AdminCommands()...)
	event := xrand.Pick(d.Rand, target.AtRestart, target.AtElection, target.AtSnapshot, target.AtRandom)
	return AdminCommandAt{What: what, Nodes: fault.EveryStore, Event: event}
}

// randomAdminCommand usually selects a single node, as an operator would.
func randomAdminCommand(d *fault.Dice) fault.Fault {
	all := target.Capability[target.AdminCommands](d.Options.Target).AdminCommands()
	f := AdminCommand{What: xrand.Pick(d.Rand, all...), Nodes: d.Store()}

	switch d.Rand.IntN(4) {
	case 0:
		f.Nodes = fault.EveryStore
	case 1:
		f.Nodes = d.Leader()
	}
	return f
}
