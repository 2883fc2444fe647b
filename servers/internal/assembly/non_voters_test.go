package assembly

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
)

// observedSystem refuses to let n2 lead.
type observedSystem struct {
	fake.Counter
	traits servers.Traits
	// leader is the index of the leader.
	leader atomic.Int64
}

func (s *observedSystem) Traits() servers.Traits { return s.traits }

func (s *observedSystem) Leads(_ context.Context, n *servers.Node) (bool, error) {
	return int64(n.ID-1) == s.leader.Load(), nil
}

func (s *observedSystem) Transfer(_ context.Context, _, to *servers.Node) error {
	if to.ID == 2 {
		return errors.New("not a voter")
	}
	s.leader.Store(int64(to.ID - 1))
	return nil
}

func TestNonVotersNeedNotLead(t *testing.T) {
	t.Parallel()
	warnings := func(nonVoters ...int) (all []string) {
		synctest.Test(t, func(t *testing.T) {
			cfg := inMemoryConfig("", "transfer-leader")
			cfg.Schedule = "then leader-rotation seed(1)"
			cfg.System.(inMemorySystem).cfg.Adapter = &observedSystem{traits: servers.Traits{NonVoters: nonVoters}}
			s, err := harness.Execute(cfg)
			require.NoError(t, err)
			require.Equal(t, checker.OK, s.Verdict, s.Reasons)
			all = s.Warnings
		})
		return all
	}
	require.Contains(t, warnings(),
		"the step leader-rotation is incomplete: n2 has not led for long enough to serve the keys")
	require.Empty(t, warnings(2))
}
