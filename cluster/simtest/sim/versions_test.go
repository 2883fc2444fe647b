package sim

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/version"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/world"
	worldsim "ordeal/world/sim"
)

// These are the versions of three consecutive builds.
var (
	oldBuild  = version.Range{Oldest: 1, Newest: 1}
	newBuild  = version.Range{Oldest: 1, Newest: 2}
	nextBuild = version.Range{Oldest: 2, Newest: 3}
)

// upgradeTime is enough for all nodes to report their versions and to learn a new one.
const upgradeTime = 8 * time.Second

// mixedCluster is a simulated cluster of three stores and three PD members, whose builds can be
// replaced. All nodes start with oldBuild.
type mixedCluster struct {
	*Sim
	t      *testing.T
	builds map[world.NodeID]version.Range
	// adopted holds the last version that each node has adopted.
	adopted map[world.NodeID]version.Version
	// stopped holds the errors of the nodes that have stopped because of their versions.
	stopped map[world.NodeID]error
	// writes is the number of acknowledged writes.
	writes int
}

// newMixedCluster starts three stores and three PD members, all running oldBuild.
func newMixedCluster(t *testing.T) *mixedCluster {
	net := worldsim.DefaultNet()
	net.Loss = 0 // with message loss, a write's outcome may be unknown
	w := worldsim.New(worldsim.Config{Seed: 1, Net: net, Disk: worldsim.DefaultDisk()})
	t.Cleanup(func() { require.NoError(t, w.Close()) })
	c := &mixedCluster{
		t:       t,
		builds:  map[world.NodeID]version.Range{},
		adopted: map[world.NodeID]version.Version{},
		stopped: map[world.NodeID]error{},
	}
	cfg := cluster.DefaultConfig()
	cfg.Stores = 3
	cfg.PDs = 3
	cfg.Versions = func(n world.NodeID) version.Range { return cmp.Or(c.builds[n], oldBuild) }
	cfg.OnIncompatible = func(n world.NodeID, err error) { c.stopped[n] = err }
	cfg.Store.Events = &event.Bus{}
	cfg.PD.Events = &pd.Events{}
	record := func(e event.VersionAdopted) { c.adopted[e.Store] = e.New }
	event.On(&cfg.Store.Events.VersionAdopted, record)
	event.On(&cfg.PD.Events.VersionAdopted, record)
	var err error
	c.Sim, err = New(w, cfg)
	require.NoError(t, err)
	require.NoError(t, c.Start())
	return c
}

func (c *mixedCluster) nodes() []world.NodeID { return slices.Concat(c.PDs(), c.Stores()) }

func (c *mixedCluster) runFor(d time.Duration) { c.World.Run(c.World.Now().Add(d)) }

func (c *mixedCluster) crash(n world.NodeID) {
	if c.World.Up(n) {
		_, err := c.Crash(n)
		require.NoError(c.t, err)
	}
}

// restartAs restarts a node with the given build.
func (c *mixedCluster) restartAs(n world.NodeID, build version.Range) error {
	c.crash(n)
	c.builds[n] = build
	delete(c.stopped, n)
	return c.Restart(n)
}

// roll replaces the builds of the given nodes one at a time, and writes a key after each.
func (c *mixedCluster) roll(build version.Range, nodes ...world.NodeID) {
	for _, n := range nodes {
		require.NoError(c.t, c.restartAs(n, build))
		c.runFor(upgradeTime)
		c.call(func(client *kvclient.Client) error {
			_, err := client.Put(fmt.Append(nil, c.writes), []byte("v"))
			return err
		})
		c.writes++
	}
}

// call runs f as a client, and requires that it succeeds.
func (c *mixedCluster) call(f func(*kvclient.Client) error) {
	var err error
	done := false
	c.World.Go(cluster.FirstClient, "client", func(p world.Proc) {
		err = f(c.Client(p))
		done = true
	})
	require.True(c.t, c.World.RunWhile(func() bool { return !done }, c.World.Now().Add(time.Minute)))
	require.NoError(c.t, err)
}

func (c *mixedCluster) hold(hold bool) {
	c.call(func(client *kvclient.Client) error {
		_, err := client.HoldVersion(hold)
		return err
	})
}

// requireVersion requires that the given nodes run at version v, and that no write was lost.
func (c *mixedCluster) requireVersion(v version.Version, nodes ...world.NodeID) {
	c.t.Helper()
	c.runFor(upgradeTime)
	for _, n := range nodes {
		require.NoError(c.t, c.stopped[n], "node %d", n)
		require.Equal(c.t, v, c.adopted[n], "node %d", n)
	}
	found := 0
	c.call(func(client *kvclient.Client) error {
		pairs, _, err := client.Scan([]byte("0"), nil, c.writes+1)
		found = len(pairs)
		return err
	})
	require.Equal(c.t, c.writes, found)
}

func without(nodes []world.NodeID, n world.NodeID) []world.NodeID {
	return slices.DeleteFunc(nodes, func(other world.NodeID) bool { return other == n })
}

// TestVersionWaitsForEveryNode checks that the cluster version advances only after the last store
// or PD member is upgraded, even if that node is down, and that the old build is refused afterward.
func TestVersionWaitsForEveryNode(t *testing.T) {
	t.Parallel()
	for _, last := range []world.NodeID{2, cluster.PDNode + 1} {
		t.Run(fmt.Sprint("node ", last), func(t *testing.T) {
			t.Parallel()
			c := newMixedCluster(t)
			c.roll(newBuild, without(c.nodes(), last)...)
			c.requireVersion(1, c.nodes()...)
			c.crash(last)
			c.requireVersion(1, c.nodes()...)
			c.roll(newBuild, last)
			c.requireVersion(2, c.nodes()...)

			for _, n := range c.nodes() {
				err := c.restartAs(n, oldBuild)
				require.ErrorIs(t, err, version.ErrIncompatible, "node %d", n)
				require.ErrorContains(t, err, "has version 2, but this build supports version 1")
			}
			for _, n := range c.nodes() {
				require.NoError(t, c.restartAs(n, newBuild))
			}
			c.requireVersion(2, c.nodes()...)
			c.roll(nextBuild, c.nodes()...)
			c.requireVersion(2, c.nodes()...)
			c.hold(false)
			c.requireVersion(3, c.nodes()...)
		})
	}
}

func TestHeldVersionAllowsRollback(t *testing.T) {
	t.Parallel()
	c := newMixedCluster(t)
	c.hold(true)
	c.roll(newBuild, c.nodes()...)
	c.requireVersion(1, c.nodes()...)
	c.roll(oldBuild, c.nodes()...)
	c.roll(newBuild, c.nodes()...)

	// A node that is down may be in the middle of a rollback.
	c.crash(1)
	c.runFor(upgradeTime)
	c.hold(false)
	c.requireVersion(1, c.nodes()...)
	c.roll(newBuild, 1)
	c.requireVersion(2, c.nodes()...)
}

// TestUpgradeHoldsVersion checks that an upgrade keeps the option of a rollback, although the earlier
// build has left the version released.
func TestUpgradeHoldsVersion(t *testing.T) {
	t.Parallel()
	c := newMixedCluster(t)
	c.roll(newBuild, c.nodes()...)
	c.hold(false)
	c.roll(version.Range{Oldest: 1, Newest: 3}, c.nodes()...)
	c.requireVersion(2, c.nodes()...)
	c.roll(newBuild, c.nodes()...)
	c.requireVersion(2, c.nodes()...)
}

func TestTooNewNodesAreRefused(t *testing.T) {
	t.Parallel()
	const want = "has version 1, but this build supports version 2-3"
	c := newMixedCluster(t)
	for _, n := range []world.NodeID{1, cluster.PDNode} {
		require.ErrorContains(t, c.restartAs(n, nextBuild), want)
		c.roll(oldBuild, n)
	}
	c.builds[4] = nextBuild
	_, err := c.AddEmptyStore()
	require.NoError(t, err)
	c.runFor(upgradeTime)
	require.ErrorContains(t, c.stopped[4], want)
	require.Len(t, c.PD().Stores(), 3)

	c.roll(newBuild, 4) // the refusal has not bound the disk to a version
	c.requireVersion(1, c.nodes()...)
}

func TestTooOldNewcomersAreRefused(t *testing.T) {
	t.Parallel()
	const want = "the cluster has version 2, but this build supports version 1"
	c := newMixedCluster(t)
	c.roll(newBuild, c.nodes()...)
	c.requireVersion(2, c.nodes()...)
	store, err := c.AddEmptyStore()
	require.NoError(t, err)
	member := cluster.PDNode + 3
	require.NoError(t, c.addPD(member, true))
	c.call(func(client *kvclient.Client) error { return client.AddPDMember(uint64(member), "", "") })
	c.runFor(upgradeTime)
	require.ErrorContains(t, c.stopped[store], want)
	require.ErrorContains(t, c.stopped[member], want)
	require.Len(t, c.PD().Stores(), 3)
	require.Zero(t, c.PDMember(member).Applied())
}

// TestRollbackRacesWithRaise rolls a node back after its last report has let PD raise the version.
// Its disk still has the old version, so the other nodes must stop it.
func TestRollbackRacesWithRaise(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"store", "member"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			c := newMixedCluster(t)
			c.hold(true)
			c.roll(newBuild, c.nodes()...)
			late := world.NodeID(1)
			if role == "member" {
				late = without(c.PDs(), c.PDLeader())[0]
			}
			c.crash(late)
			c.hold(false)
			c.requireVersion(2, without(c.nodes(), late)...)
			require.NoError(t, c.restartAs(late, oldBuild))
			c.runFor(upgradeTime)
			require.ErrorContains(t, c.stopped[late], "the cluster has version 2, but this build supports version 1")
			c.roll(newBuild, late)
			c.requireVersion(2, c.nodes()...)
		})
	}
}

// TestStoreLearnsVersionWithoutPD checks that a store that PD cannot reach adopts a new version
// from the stores that may send it entries of that version.
func TestStoreLearnsVersionWithoutPD(t *testing.T) {
	t.Parallel()
	c := newMixedCluster(t)
	c.hold(true)
	c.roll(newBuild, c.nodes()...)
	for _, member := range c.PDs() {
		c.World.Cut(member, 1)
	}
	c.hold(false)
	c.requireVersion(2, c.nodes()...)
	c.roll(newBuild, 2) // writes, so that store 1 syncs its disk
	require.ErrorIs(t, c.restartAs(1, oldBuild), version.ErrIncompatible)
}
