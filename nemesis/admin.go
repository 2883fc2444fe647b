package nemesis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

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
	cause: func(*generator, Fault) string { return pauses.Name },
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

// apply starts waiting for the event. The evidence is collected when the fault is healed.
func (f adminCommandAt) apply(_ world.Proc, t target.Target) (Evidence, error) {
	requireAdminCommand(t, f.What)
	nodes := f.Nodes.resolve(t)
	stop := capability[target.AdminCommands](t).StartTargetedCommands(nodes, f.What, f.Event)
	impair(t, world.NodeDisturbed, nodes, func() Evidence {
		commands, last := stop()
		if commands == 0 {
			return withoutEffect("the event did not occur, or the command was rejected")
		}
		return withEffect("sent %s, most recently to %s", Plural(commands, "command"), last)
	})
	return Evidence{}, nil
}

// requireAdminCommand skips the fault unless the target has the named command. A stored schedule
// may name a command that the system no longer declares.
func requireAdminCommand(t target.Target, name string) {
	all := capability[target.AdminCommands](t).AdminCommands()
	if !slices.Contains(all, name) {
		skipf("unknown command %s %s", name, phrase.Suggest(name, all))
	}
}

// adminCommand runs a maintenance command, such as compact or defragment, on each node in turn.
type adminCommand struct {
	// What is one of the target's commands.
	What string
	// Nodes selects the stores. Those that are down are left out.
	Nodes Selector
}

// apply runs the command on the selected nodes that are up.
func (f adminCommand) apply(p world.Proc, t target.Target) (Evidence, error) {
	commands := capability[target.AdminCommands](t)
	requireAdminCommand(t, f.What)
	nodes := f.Nodes.resolveUp(t)
	run := func(n world.NodeID) error {
		// A command such as defragment may block its node.
		end := impair(t, world.NodeDisturbed, []world.NodeID{n}, nil /* undo */)
		defer end()
		return commands.RunAdminCommand(p, n, f.What)
	}
	done, errs := forEachNode(t, nodes, f.What+" on", run)
	return withEffect("ran %s on %s", f.What, formatNodes(t, done)).onlyIf(len(done) > 0), errs
}

func randomTargetedCommand(g *generator) Fault {
	what := xrand.Pick(g.rng, capability[target.AdminCommands](g.opts.target).AdminCommands()...)
	event := xrand.Pick(g.rng, target.AtRestart, target.AtElection, target.AtSnapshot, target.AtRandom)
	return adminCommandAt{What: what, Nodes: everyStore, Event: event}
}

// randomAdminCommand usually selects a single node, as an operator would.
func randomAdminCommand(g *generator) Fault {
	all := capability[target.AdminCommands](g.opts.target).AdminCommands()
	f := adminCommand{What: all[g.rng.IntN(len(all))], Nodes: g.store()}

	// A quarter of the commands go to all stores, a quarter to a leader, and the rest to any store.
	choice := g.rng.IntN(4)
	switch choice {
	case 0:
		f.Nodes = everyStore
	case 1:
		f.Nodes = g.leader()
	}
	return f
}

var pdOperatorBursts = Variant{
	Name:      "admin/pd-operators",
	About:     "many operators are requested from PD at once",
	busy:      200 * time.Millisecond,
	storesMin: 2,
	needs:     []requirement{needPDOperators},
	generate:  randomPDOperatorBurst,
	traits:    changesReplicas,
	forms: []form{{
		text:      fmt.Sprintf("pd-operator-burst orders({Orders:0..%d}) pick({Pick})", burstMax),
		prototype: pdOperatorBurst{},
		about: "requests the given number of operators from PD at once; PICK is the seed that selects " +
			"the operators",
		step: "requests {Orders} operators from {Service} at once",
	}, {
		text:      "pd-operator-burst move region({Region}) {From}->{To}",
		prototype: pdMove{},
		written:   true,
		about: "requests one operator, which moves the replica at index FROM to a spare store. Without such a " +
			"store, it makes that replica the leader",
		step: "orders {Service} to move the replica of {Region} on {From}[ to {To}]",
	}},
}

// pdOperatorBurst requests many PD operators at once.
type pdOperatorBurst struct {
	// Orders is the number of requests, at most burstMax.
	Orders uint64
	// Pick seeds the content of the requests, so that injecting the fault needs no randomness.
	Pick uint64
}

const (
	// burstMax is the maximum number of requests in a burst.
	burstMax = 64
	// burstTimeoutsMax is the number of timeouts after which a burst is aborted, so that a PD
	// without a leader does not delay the following faults for long.
	burstTimeoutsMax = 2
)

// apply sends the requests. PD rejects those that are unsafe or conflict with others. The fault
// takes effect if PD starts any operator.
func (f pdOperatorBurst) apply(p world.Proc, t target.Target) (Evidence, error) {
	if damages := unrepairedDamages(t); len(damages) > 0 {
		skipf("the corruption on %s has not been repaired yet", NameOf(t, damages[0].Store))
	}

	var started uint64
	var timeouts int
	var first string // the description of the first operator that started
	var lastErr error
	for i := range f.Orders {
		req := f.requestAt(t, i)
		sentAt := p.Now()
		what, err := capability[target.PDOperators](t).Order(p, req)
		switch {
		case err == nil && what != "":
			started++
			first = cmp.Or(first, what)
		case err != nil:
			lastErr = err
			// A failure that took this long counts as a timeout rather than as a rejection.
			if p.Now().Sub(sentAt) >= settleInterval*settlePolls {
				timeouts++
			}
		}
		if timeouts == burstTimeoutsMax {
			break
		}
	}

	if started == 0 {
		return Evidence{Text: "no operator was started"}, lastErr
	}
	return withEffect("%d of %s started (first: %s)", started, Plural(f.Orders, "operator"), first), nil
}

// requestAt returns the i-th request of the burst. It skips the fault if there can be none.
func (f pdOperatorBurst) requestAt(t target.Target, i uint64) target.OperatorRequest {
	regions := regionsOf(t)
	stores := without(storesOf(t), decommissionedStores(t))
	if len(regions) == 0 || len(stores) == 0 {
		skipf("the cluster has no regions or no stores")
	}

	// The choices depend only on Pick and i. The seed's low byte has room for any i below burstMax.
	rng := splitMix64{state: f.Pick<<8 + i}
	at := rng.intN(len(regions))
	r := regions[at]
	req := target.OperatorRequest{
		Kind:   target.OperatorKind(rng.intN(int(target.OperatorKindCount))),
		Region: r.ID,
		To:     stores[rng.intN(len(stores))],
	}

	// Make the request plausible for its kind, so that PD has fewer reasons to reject it.
	switch req.Kind {
	case target.OperatorTransferLeader:
		if len(r.Peers) > 0 {
			req.To = r.Peers[rng.intN(len(r.Peers))].Store
		}
	case target.OperatorMovePeer:
		if len(r.Peers) > 0 {
			req.From = r.Peers[rng.intN(len(r.Peers))].Store
		}
		if free := without(stores, r.Stores()); len(free) > 0 {
			req.To = free[rng.intN(len(free))]
		}
	case target.OperatorMerge:
		req.Into = regions[(at+1)%len(regions)].ID
	}
	return req
}

// pdMove requests one operator from PD.
type pdMove struct {
	// Region is an index into the list of regions, modulo its length.
	Region uint64
	// From is an index into the stores that hold the region, modulo their number.
	From uint64
	// To is an index into the running stores that do not, modulo their number.
	To uint64
}

// apply sends the request. PD may refuse it for good reasons, such as a store that it considers slow, so a
// refusal is no error.
func (f pdMove) apply(p world.Proc, t target.Target) (Evidence, error) {
	r := selectRegion(t, f.Region)
	from := chooseNode(t, "From", r.Stores(), f.From)
	req := target.OperatorRequest{Kind: target.OperatorTransferLeader, Region: r.ID, To: from}
	if spare := spareStores(t, r); len(spare) > 0 {
		req = target.OperatorRequest{Kind: target.OperatorMovePeer, Region: r.ID, From: from, To: chooseNode(t, "To", spare, f.To)}
	}
	what, err := capability[target.PDOperators](t).Order(p, req)
	switch {
	case err != nil:
		return withoutEffect("no operator was started for %s: %v", phrase.Region(r.ID), err), nil
	case what == "":
		return withoutEffect("no operator was started for %s", phrase.Region(r.ID)), nil
	}
	return withEffect("started for %s: %s", phrase.Region(r.ID), what), nil
}

// OrderMove is the Operation.Request that has PD move the victim's replica or, without a spare store, make
// it the leader.
func OrderMove(a *Administrator, r target.Region) Injection {
	return a.Do(aimAtStore(a.target, r, a.Victim, r.Stores(), func(region, store uint64) Fault {
		return pdMove{Region: region, From: store, To: a.Rand.Uint64N(ordinalLimit)}
	}))
}

// splitMix64 is the SplitMix64 generator of Steele, Lea and Flood. It yields well-mixed numbers
// even from consecutive seeds.
type splitMix64 struct{ state uint64 }

// intN returns the next number, reduced to [0, n).
func (s *splitMix64) intN(n int) int {
	s.state += 0x9e3779b97f4a7c15
	z := s.state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	z ^= z >> 31
	return int(z % uint64(n))
}

// generatedBurstMax is the maximum number of requests in a generated burst.
const generatedBurstMax = 32

func randomPDOperatorBurst(g *generator) Fault {
	return pdOperatorBurst{Orders: g.between(1, generatedBurstMax), Pick: uint64(g.rng.Uint32())}
}
