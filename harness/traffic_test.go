package harness_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
)

// lockingSystem is a minimalSystem with locks, which exclude other clients unless broken is set.
type lockingSystem struct {
	minimalSystem
	broken bool
	// expiry holds the end of each lock's lease.
	expiry map[string]world.Time
}

func (s *lockingSystem) Client(p world.Proc, _ int) workloads.KV {
	return lockingClient{minimalClient: minimalClient{&s.minimalSystem, p}, system: s}
}

type lockingClient struct {
	minimalClient
	system *lockingSystem
}

func (c lockingClient) Lock(ctx context.Context, name string, ttl time.Duration) (int64, error) {
	if c.p.Now() < c.system.expiry[name] && !c.system.broken {
		return 0, errors.New("held")
	}
	return 0, c.Renew(ctx, name, ttl)
}

func (c lockingClient) Renew(_ context.Context, name string, ttl time.Duration) error {
	c.system.expiry[name] = c.p.Now().Add(ttl)
	c.p.Sleep(time.Millisecond)
	return nil
}

func (c lockingClient) Unlock(ctx context.Context, name string) error { return c.Renew(ctx, name, 0) }

// TestCompanions checks that a companion's history is checked, and that its failure is attributed
// to it and comes with that history.
func TestCompanions(t *testing.T) {
	t.Parallel()
	c := harness.Config{
		System:     &lockingSystem{expiry: map[string]world.Time{}},
		Companions: []string{"lock"},
		Nemesis:    "none",
		Duration:   time.Second / 2,
		Observers: runs.Observers{
			Known: []known.Rule{{Pattern: " in lock$"}, {Pattern: " in register$"}},
		},
	}
	r, err := harness.Run(c)
	require.NoError(t, err)
	require.NoError(t, r.Err())

	c.System = &lockingSystem{broken: true, expiry: map[string]world.Time{}}
	c.Out = t.TempDir()
	r, err = harness.Run(c)
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, r.Verdict)
	require.Equal(t, []string{" in lock$"}, r.Failures.Rules())
	history, err := os.ReadFile(filepath.Join(c.Out, runs.HistoryFile))
	require.NoError(t, err)
	require.Contains(t, string(history), "lock-0")
	stored, err := runs.ReadSummary(c.Out)
	require.NoError(t, err)
	require.Equal(t, "register+lock seed 1", stored.Title())

	c.System = &minimalSystem{}
	_, err = harness.Run(c)
	require.ErrorContains(t, err, "workload lock needs a client")

	c.Companions = []string{"set"}
	_, err = harness.Run(c)
	require.ErrorContains(t, err, "register and set cannot share a cluster")
}

// TestFinalReadsBackOff checks that a system that refuses every request at once gets few of them.
func TestFinalReadsBackOff(t *testing.T) {
	t.Parallel()
	system := &minimalSystem{}
	before := 0
	r, err := harness.Run(harness.Config{
		System: system, Nemesis: "none", Clients: 1, Duration: 10 * time.Millisecond,
		Observers: runs.Observers{
			OnProgress: func(p runs.Progress) {
				if p.Ops > 0 && !system.down {
					system.down = true
					before = p.Ops
				}
			},
		},
	})
	require.NoError(t, err)
	require.Equal(t, availability.Majority.Title, r.Kind)
	require.Less(t, r.Ops.Total()-before, 100)
}
