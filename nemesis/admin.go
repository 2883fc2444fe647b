package nemesis

import (
	"errors"
	"slices"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

var adminCommands = Variant{
	Name:      "admin/command",
	About:     "maintenance commands such as compact and defragment",
	storesMin: 1,
	needs:     []requirement{needAdminCommands},
	generate:  randomAdminCommand,
	forms: []form{{
		text:      "admin-command {What} {Nodes}",
		prototype: adminCommand{},
		about:     "runs the command on each store in turn",
		step:      "runs the command {What} on {Nodes}",
	}},
}

// targetedCommands repeats the commands of adminCommands for a duration.
var targetedCommands = Variant{
	Name:      "admin/background",
	About:     "maintenance commands run whenever an event occurs",
	generate:  randomTargetedCommand,
	storesMin: 1,
	traits:    outlastsTimeouts,
	needs:     []requirement{needAdminCommands, needTargetedCommands},
	forms: []form{{
		text:      "admin-command {What} {Nodes} at {Event:restart|election|snapshot|random}",
		prototype: adminCommandAt{},
		about:     "runs the command in the background whenever a store restarts or logs the event, or at random times",
		step:      "runs the command {What} on {Nodes} in the background, each time after this event: {Event}",
	}},
	// A pause forces an election, or makes a follower need a snapshot. A kill would not suit a
	// server that keeps its data in memory.
	cause: func(*Dice, Fault) string { return pauses.Name },
	lasts: true,
}

// adminCommandAt runs a maintenance command on a store as soon as possible after each event there,
// so that the command races with recovery, a change of leader or a snapshot. Other faults continue.
type adminCommandAt struct {
	// What is one of the target's commands.
	What string
	// Nodes selects the stores to watch, including those that are down.
	Nodes Selector
	// Event triggers the command on the store where it occurs.
	Event target.CommandEvent
}

// Inject starts waiting for the event. The evidence is collected when the fault is healed.
func (f adminCommandAt) Inject(s *Scope) (Evidence, error) {
	requireAdminCommand(s, f.What)
	nodes := s.Select(f.Nodes)
	stop := s.Capability[target.AdminCommands]().StartTargetedCommands(nodes, f.What, f.Event)
	s.Arm(nodes, func() (_ Evidence, isUndated bool) {
		commands, last := stop()
		if commands == 0 {
			return withoutEffect("the event did not occur, or the command was rejected"), false
		}
		return withEffect("sent %s, most recently to %s", phrase.Plural(commands, "command"), last), false
	})
	return Evidence{}, nil
}

// requireAdminCommand skips the fault unless the target has the named command. A stored schedule
// may name a command that the system no longer declares.
func requireAdminCommand(s *Scope, name string) {
	all := s.Capability[target.AdminCommands]().AdminCommands()
	if !slices.Contains(all, name) {
		s.Skipf("unknown command %s %s", name, phrase.Suggest(name, all))
	}
}

// adminCommand runs a maintenance command, such as compact or defragment, on each node in turn.
type adminCommand struct {
	// What is one of the target's commands.
	What string
	// Nodes selects the stores. Those that are down are left out.
	Nodes Selector
}

func (f adminCommand) Inject(s *Scope) (Evidence, error) {
	commands := s.Capability[target.AdminCommands]()
	requireAdminCommand(s, f.What)
	nodes := s.SelectUp(f.Nodes)
	var outcome Evidence
	run := func(n world.NodeID) error {
		// A command such as defragment may block its node.
		end := s.Impair(world.NodeDisturbed, []world.NodeID{n}, nil /* undo */)
		defer end()
		err := commands.RunAdminCommand(s, n, f.What)
		outcome.Unknown = outcome.Unknown || (err != nil && !errors.Is(err, target.ErrCommandRejected))
		return err
	}
	done, errs := forEachNode(s.Target, nodes, f.What+" on", run)
	return withEffect("ran %s on %s", f.What, s.Names(done)).onlyIf(len(done) > 0).merge(outcome), errs
}

func randomTargetedCommand(d *Dice) Fault {
	what := xrand.Pick(d.rng, capability[target.AdminCommands](d.opts.target).AdminCommands()...)
	event := xrand.Pick(d.rng, target.AtRestart, target.AtElection, target.AtSnapshot, target.AtRandom)
	return adminCommandAt{What: what, Nodes: everyStore, Event: event}
}

// randomAdminCommand usually selects a single node, as an operator would.
func randomAdminCommand(d *Dice) Fault {
	all := capability[target.AdminCommands](d.opts.target).AdminCommands()
	f := adminCommand{What: xrand.Pick(d.rng, all...), Nodes: d.store()}

	switch d.rng.IntN(4) {
	case 0:
		f.Nodes = everyStore
	case 1:
		f.Nodes = d.leader()
	}
	return f
}
