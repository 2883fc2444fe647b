package assembly

import (
	"context"
	"errors"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/internal/xslices"
	"ordeal/servers"
)

// elasticSystem is a sharded system that starts with three of its five nodes.
type elasticSystem struct {
	*shardedSystem
	// events lists the starts of nodes and the changes of members.
	events []string
	// failsUntil is the time until which Remove times out.
	failsUntil time.Time
}

func (*elasticSystem) Traits() servers.Traits { return servers.Traits{Spares: 2} }

func (s *elasticSystem) note(event string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.events = append(s.events, event)
}

func (s *elasticSystem) Command(n *servers.Node) (*exec.Cmd, error) {
	verb := "start "
	if n.Joins {
		verb = "join "
	}
	s.note(verb + n.Name + " of " + xslices.Join(n.Members(), ",", func(m *servers.Node) string { return m.Name }))
	return s.shardedSystem.Command(n)
}

func (s *elasticSystem) Add(_ context.Context, _, n *servers.Node) error {
	s.note("add " + n.Name)
	return nil
}

func (s *elasticSystem) Remove(_ context.Context, _, n *servers.Node) error {
	if time.Now().Before(s.failsUntil) {
		return errors.New("timeout")
	}
	s.note("remove " + n.Name)
	return nil
}

func TestClusterGrowsAndShrinks(t *testing.T) {
	t.Parallel()
	for _, removalFails := range []time.Duration{0, faultsTime + time.Second} {
		synctest.Test(t, func(t *testing.T) {
			a := &elasticSystem{shardedSystem: slotSystem("none"), failsUntil: time.Now().Add(removalFails)}
			cfg := shardedConfig(a, "+1s resize shrink store(2)")
			s := execute(t, cfg)
			require.Equal(t, checker.OK, s.Verdict, s.Reasons)
			require.Equal(t, []string{
				"start n1 of n1,n2,n3", "start n2 of n1,n2,n3", "start n3 of n1,n2,n3",
				"add n4", "join n4 of n1,n2,n3,n4", "remove n2",
			}, a.events)
			names := xslices.Map(cfg.System.(inMemorySystem).StoreNodes(), func(n *servers.Node) string { return n.Name })
			require.Equal(t, []string{"n1", "n3", "n4"}, names, "the checks omit the node that has left")
		})
	}
}

func TestUnfinishedRemovalIsInconclusive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := &elasticSystem{shardedSystem: slotSystem("none"), failsUntil: time.Now().Add(time.Hour)}
		s := execute(t, shardedConfig(a, "+1s resize grow\n+2s resize shrink store(2)"))
		require.Equal(t, known.KindUnchecked, s.Kind, s.Reasons)
	})
}
