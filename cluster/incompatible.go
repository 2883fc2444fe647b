package cluster

import (
	"errors"

	"ordeal/internal/kv/version"
	"ordeal/raft"
	"ordeal/world"
)

// ErrOutdated is wrapped by the error of a node whose disk lacks writes that the node has
// acknowledged.
var ErrOutdated = raft.ErrEntriesLost

// stoppingActor wraps a store or a PD member, and turns its panic at an incompatible version or
// at an outdated disk into an error. Other panics continue.
type stoppingActor struct {
	world.Actor
	// onStop receives the error.
	onStop func(error)
	// stopsIfOutdated is Config.StopIfOutdated.
	stopsIfOutdated bool
	// stopped is set after the panic. The actor's memory is then inconsistent, so it must never run
	// again.
	stopped bool
}

// Step implements world.Actor.
func (a *stoppingActor) Step(now world.Time, in []world.Event, out *world.Effects) {
	if a.stopped {
		return
	}
	defer func() {
		panicked := recover()
		if panicked == nil {
			return
		}
		err, _ := panicked.(error)
		outdated := a.stopsIfOutdated && errors.Is(err, ErrOutdated)
		if !outdated && !errors.Is(err, version.ErrIncompatible) {
			panic(panicked)
		}
		a.stopped = true
		out.Reset() // the messages may depend on writes that were not committed
		a.onStop(err)
	}()
	a.Actor.Step(now, in, out)
}

// stopIfIncompatible returns the actor of a node, wrapped so that it reports to c.OnIncompatible.
func (c Config) stopIfIncompatible(id world.NodeID, actor world.Actor) world.Actor {
	if c.OnIncompatible == nil {
		return actor
	}
	return &stoppingActor{
		Actor:           actor,
		onStop:          func(err error) { c.OnIncompatible(id, err) },
		stopsIfOutdated: c.StopIfOutdated,
	}
}
