package cluster

import (
	"fmt"

	"ordeal/internal/kv/engine"
	"ordeal/pd"
	"ordeal/system/store"
	"ordeal/world"
	"ordeal/world/raftjitter"
)

// NodeSpec describes a store or a member of PD by what an operator supplies, and by its observers.
type NodeSpec struct {
	// ID is the node's address, and determines its role; see [IsPD].
	ID world.NodeID
	// Disk holds the node's data.
	Disk engine.Disk
	// Config is called with the ID at each start, and returns the settings of that incarnation. It
	// is usually the method [Config.ForNode].
	Config func(world.NodeID) Config
	// Opened, if not nil, is called once the disk is open, before the store or the member is
	// created.
	Opened func(Incarnation)
	// Started, if not nil, is called once it is created. It returns the incarnation's Actor, or a
	// wrapper that observes it.
	Started func(Incarnation) world.Actor
}

// Incarnation is a node from one start until it stops.
type Incarnation struct {
	// Config is a copy of the node's settings.
	Config Config
	// Engine holds the node's data.
	Engine *engine.Engine
	// Store is set once a store has been created.
	Store *store.Store
	// Member is set once a member of PD has been created.
	Member *pd.Member
	// Actor is the one of these two that is set.
	Actor world.Actor
}

// NewNode returns a node for a real or a simulated world. All clusters make their nodes with it,
// and internal/lint/simulation_test.go lists how their arguments differ.
func NewNode(spec NodeSpec) world.Node {
	name, _ := NodeName(spec.ID)
	return world.Node{ID: spec.ID, Name: name, Disk: spec.Disk, Actors: 1, Boot: spec.boot}
}

// boot opens the disk, and creates the node's next incarnation.
func (spec NodeSpec) boot(envs []world.Env) ([]world.Actor, error) {
	eng, err := spec.Disk.Open()
	if err != nil {
		name, _ := NodeName(spec.ID)
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	env := envs[0]
	inc := Incarnation{Config: spec.Config(spec.ID), Engine: eng}
	inc.Config.seedElections(env.Rand.Uint64())
	if spec.Opened != nil {
		spec.Opened(inc)
	}

	if IsPD(spec.ID) {
		inc.Member, err = pd.New(inc.Config.PD, env, eng)
		inc.Actor = inc.Member
	} else {
		inc.Store, err = store.New(inc.Config.Store, env, eng)
		inc.Actor = inc.Store
	}
	if err != nil {
		return nil, err
	}

	actor := inc.Actor
	if spec.Started != nil {
		actor = spec.Started(inc)
	}
	return []world.Actor{inc.Config.stopIfIncompatible(spec.ID, actor)}, nil
}

// seedElections derives the node's election timeouts from seed. The Raft library would take them
// from the system's randomness, which a simulation cannot replay.
func (c *Config) seedElections(seed uint64) {
	ticks := uint64(c.Store.ElectionTicks)
	c.Store.Jitter = func(peer, term uint64) int { return int(raftjitter.Hash(seed, peer, term) % ticks) }
	// The shift keeps the result nonnegative.
	c.PD.Jitter = func(member, term uint64) int { return int(raftjitter.Hash(seed, member, term) >> 1) }
}
