package sim

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/engine/simdisk"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// TestOlderCopyIsRefused checks that a node on an older copy of its disk stops at the first packet
// of each kind of witness, although all nodes have lost power and PD's former leader stays down.
func TestOlderCopyIsRefused(t *testing.T) {
	t.Parallel()
	w := worldsim.New(worldsim.Config{Seed: 1, Net: worldsim.DefaultNet()})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	cfg := cluster.DefaultConfig()
	cfg.Stores, cfg.PDs, cfg.Clients = 3, 3, 1
	c, err := New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	w.Run(w.Now().Add(time.Second))

	nodes := append(cfg.PDIDs(), c.Stores()...)
	copies := map[world.NodeID]*simdisk.Disk{}
	for _, n := range nodes {
		require.NoError(t, w.Crash(n))
		copies[n] = c.disk(n).Copy()
		require.NoError(t, c.Restart(n))
	}
	w.Run(w.Now().Add(10 * time.Second)) // the elections outdate the copies

	members := c.pdMembersLeaderFirst()
	for _, n := range nodes {
		require.NoError(t, w.Crash(n))
		if n != members[0].Node {
			require.NoError(t, c.Restart(n))
		}
	}
	// first holds the first packet from a store to a store, from PD to a store, and within PD.
	first := map[[2]bool]event.MessageDeparted{}
	record := func(e event.MessageDeparted) {
		kind := [2]bool{e.FromPD, cluster.IsPD(e.To)}
		if _, known := first[kind]; !known && e.Call == 0 && (e.FromPD || !cluster.IsPD(e.To)) {
			e.Payload = bytes.Clone(e.Payload)
			first[kind] = e
		}
	}
	event.On(&c.cfg.Store.Events.MessageDeparted, record)
	event.On(&c.cfg.PD.Events.MessageDeparted, record)
	w.Run(w.Now().Add(5 * time.Second))
	require.Len(t, first, 3)
	for _, e := range first {
		err := deliverOnCopy(t, cfg, copies[e.To], e)
		require.ErrorIs(t, err, cluster.ErrOutdated, "from %d to %d", e.Store, e.To)
	}

	err = deliverOnCopy(t, cfg, copies[cluster.PDNode], event.MessageDeparted{To: 1})
	require.ErrorContains(t, err, "the disk belongs to a member of PD")
	err = deliverOnCopy(t, cfg, copies[1], event.MessageDeparted{To: cluster.PDNode})
	require.ErrorContains(t, err, "the disk belongs to a store")
}

// deliverOnCopy boots the receiver of a message on a disk, and returns the error with which it
// stops.
func deliverOnCopy(t *testing.T, cfg cluster.Config, disk *simdisk.Disk, e event.MessageDeparted) (err error) {
	defer func() { require.NoError(t, disk.Close()) }()
	defer wire.Recover(&err)
	node := cluster.NewNode(cluster.NodeSpec{ID: e.To, Disk: disk, Config: cfg.ForNode})
	actors, err := node.Boot([]world.Env{{Addr: world.Addr{Node: e.To}, Rand: rand.New(rand.NewPCG(1, 1))}})
	if err != nil {
		return err
	}
	in := []world.Event{{Kind: world.EventMessage, From: world.Addr{Node: e.Store}, Payload: e.Payload}}
	actors[0].Step(0, in, &world.Effects{})
	return nil
}
