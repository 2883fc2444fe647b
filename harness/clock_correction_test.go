package harness_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
)

// clockRule reports whether a system serves, given the offsets of its clocks, and how far the first is
// behind the latest time that any has shown.
type clockRule func(offsets [replicatedServers]time.Duration, behind time.Duration) bool

// clocked is a replicated system with wall clocks.
type clocked struct {
	replicated
	serves  clockRule
	offsets [replicatedServers]time.Duration
	latest  world.Time
}

func (s *clocked) JumpWallClock(n world.NodeID, by time.Duration) error {
	s.latest = max(s.latest, s.world.Now().Add(s.offsets[n-1]))
	s.offsets[n-1] += by
	return nil
}

func (s *clocked) Client(p world.Proc, _ int) workloads.KV {
	return &clockedClient{replicatedClient: replicatedClient{system: &s.replicated, p: p}, system: s}
}

type clockedClient struct {
	replicatedClient
	system *clocked
}

func (c *clockedClient) Put(ctx context.Context, key, value string) error {
	if s := c.system; !s.serves(s.offsets, s.latest.Sub(c.p.Now().Add(s.offsets[0]))) {
		c.p.Sleep(20 * time.Millisecond)
		return workloads.NoEffect(errors.New("wrong clock"))
	}
	return c.replicatedClient.Put(ctx, key, value)
}

func TestHealingCorrectsClocks(t *testing.T) {
	t.Parallel()
	type offsets = [replicatedServers]time.Duration
	run := func(serves clockRule, fault string) *runs.Summary {
		schedule := fmt.Sprintf("+1s %s\nthen partial-healing seed(1) nemesis(kill)", fault)
		s, err := harness.Run(harness.Config{
			System: &clocked{serves: serves}, Clients: 3, Duration: 10 * time.Second, Schedule: schedule,
			Options: map[string]string{runs.WithoutOption: runs.GapLeader}, // one clock stops all nodes
		})
		require.NoError(t, err)
		return s
	}
	for name, serves := range map[string]clockRule{
		"needs the true time":        func(o offsets, _ time.Duration) bool { return o == offsets{} },
		"needs equal clocks":         func(o offsets, _ time.Duration) bool { return o[0] == o[1] && o[1] == o[2] },
		"waits for the latest clock": func(_ offsets, behind time.Duration) bool { return behind <= 0 },
	} {
		for _, fault := range []string{
			"clock store(1) back(3600s)",
			"clock store(1) jump(3600s)",
			"clock store(2) jump(1s)",
			"clock all jump(20s)",
		} {
			s := run(serves, fault)
			require.Equal(t, checker.OK, s.Verdict, "%s, %s: %v", name, fault, s.Reasons)
		}
	}

	hasSeenJump := false
	s := run(func(o offsets, _ time.Duration) bool {
		hasSeenJump = hasSeenJump || o != offsets{}
		return !hasSeenJump
	}, "clock store(1) jump(3600s)")
	require.Equal(t, availability.Recovery.Title, s.Kind, "a system that never serves again")
}
