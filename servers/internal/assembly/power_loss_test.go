package assembly

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/serverlog"
	"ordeal/workloads"
	"ordeal/world"
)

// powerLoss describes a power loss of n2.
type powerLoss struct {
	// writers holds the client of each earlier write.
	writers []int
	// awaitsAck is set if the loss was to follow an acknowledgment.
	awaitsAck bool
}

// powerWatch is an inMemorySystem that records those losses.
type powerWatch struct {
	inMemorySystem
	mu      sync.Mutex
	writers []int
	losses  []powerLoss
}

func (w *powerWatch) Client(p world.Proc, id int) workloads.KV {
	return watchedClient{KV: w.inMemorySystem.Client(p, id), watch: w, id: id}
}

type watchedClient struct {
	workloads.KV
	watch *powerWatch
	id    int
}

func (c watchedClient) Put(ctx context.Context, key, value string) error {
	c.watch.mu.Lock()
	c.watch.writers = append(c.watch.writers, c.id)
	c.watch.mu.Unlock()
	return c.KV.Put(ctx, key, value)
}

type watchedBackend struct {
	backend.Backend
	watch *powerWatch
	node  int
}

func (b watchedBackend) CutPower(_ backend.Program, _ world.DiskFault, acked func() time.Time) {
	b.watch.mu.Lock()
	defer b.watch.mu.Unlock()
	if b.node == 2 {
		b.watch.losses = append(b.watch.losses, powerLoss{writers: b.watch.writers, awaitsAck: acked != nil})
	}
}

func (watchedBackend) Settle(world.DiskFault) (target.LostWrites, error) {
	return target.LostWrites{}, nil
}

// watchPower performs a plan with three clients.
func watchPower(t *testing.T, plan string) []powerLoss {
	w := new(powerWatch)
	synctest.Test(t, func(t *testing.T) {
		wrap := func(b backend.Backend, n *servers.Node, log *serverlog.Log) backend.Backend {
			return watchedBackend{Backend: fake.Idle(b, n, log), watch: w, node: n.ID}
		}
		w.System = New(Config{Adapter: new(fake.Counter), Nodes: 3, Network: fake.NewNetwork, WrapBackend: wrap})
		w.data = map[string]workloads.Value{}
		cfg := inMemoryConfig("none", "all")
		cfg.System, cfg.Clients, cfg.Schedule = w, 3, plan
		s, err := harness.Run(cfg)
		require.NoError(t, err)
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
	})
	return w.losses
}

func TestLastPowerLossesFollowAllWritersAndOne(t *testing.T) {
	t.Parallel()
	var counts []int
	for _, loss := range watchPower(t, "then power-loss") {
		require.True(t, loss.awaitsAck)
		counts = append(counts, len(xslices.SortedSet(loss.writers[len(loss.writers)-9:])))
	}
	require.Equal(t, []int{3, 1}, counts)
}

func TestPowerLossAfterAnEventDoesNotWait(t *testing.T) {
	t.Parallel()
	losses := watchPower(t, "+0s for 0.1s when start within 1s: kill store(2)\n+0.1s for 0.1s kill store(1) process")
	require.Len(t, losses, 1)
	require.False(t, losses[0].awaitsAck)
}
