package assembly

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/servers"
)

// strictSystem is a correct system that refuses some requests, or performs them late. Its lists have no
// epochs.
type strictSystem struct {
	*jointSystem
	// voters and learners are the initial numbers of each shard's replicas.
	voters, learners int
	// refuses, if not nil, selects the requests to refuse.
	refuses func(servers.ShardChange) bool
	// delay is the time after which a request takes effect.
	delay time.Duration
	// undoDelay, if not 0, is the time after which a balancer restores the initial shards.
	undoDelay time.Duration
}

func (s *strictSystem) ListShards(ctx context.Context, n *servers.Node) ([]servers.Shard, error) {
	s.mu.Lock()
	if s.shards == nil {
		s.create(n.All)
		for i := range s.shards {
			shard := &s.shards[i]
			shard.Leader = n.All[0]
			shard.Replicas = n.All[:s.voters+s.learners]
			shard.Learners = shard.Replicas[s.voters:]
		}
		s.initial = slices.Clone(s.shards)
	}
	s.mu.Unlock()
	list, err := s.jointSystem.ListShards(ctx, n)
	return xslices.Map(list, func(shard servers.Shard) servers.Shard {
		shard.Epoch = nil
		return shard
	}), err
}

func (s *strictSystem) ChangeShard(ctx context.Context, c servers.ShardChange) error {
	if s.refuses != nil && s.refuses(c) {
		return errors.New("not allowed")
	}
	if s.undoDelay > 0 {
		time.AfterFunc(s.delay+s.undoDelay, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.shards = slices.Clone(s.initial)
		})
	}
	if s.delay == 0 {
		return s.jointSystem.ChangeShard(ctx, c)
	}
	time.AfterFunc(s.delay, func() { _ = s.jointSystem.ChangeShard(ctx, c) })
	return nil
}

// withRoles returns a copy of s that has the given roles, and declares no number of replicas.
func (s strictSystem) withRoles(roles ...servers.ShardRole) *strictSystem {
	s.jointSystem = newJointSystem()
	s.sharding = servers.Sharding{Roles: roles}
	return &s
}

func TestCorrectSystemMayRefuseChanges(t *testing.T) {
	t.Parallel()
	members := []servers.ShardRole{servers.AddReplica, servers.RemoveReplica}
	joint := append(slices.Clone(members), servers.AddLearner, servers.ChangeVoters, servers.LeaveJoint)
	for name, c := range map[string]struct {
		system strictSystem
		roles  []servers.ShardRole
	}{
		"has at most two replicas": {strictSystem{voters: 2, refuses: func(c servers.ShardChange) bool {
			return c.Role == servers.AddReplica && len(c.Shard.Replicas) >= 2
		}}, members},
		"has at most one learner": {strictSystem{voters: 3, learners: 1, refuses: func(c servers.ShardChange) bool {
			return c.Role == servers.AddLearner && len(c.Shard.Learners) >= 1
		}}, joint},
		"lets no learner lead": {strictSystem{voters: 1, learners: 2, refuses: func(c servers.ShardChange) bool {
			return slices.Contains(c.Shard.Learners, c.To)
		}}, []servers.ShardRole{servers.TransferShard}},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range 3 {
				synctest.Test(t, func(t *testing.T) {
					plan := fmt.Sprintf("then healthy-requests seed(%d)", seed)
					s := execute(t, shardedConfig(c.system.withRoles(c.roles...), plan))
					require.Equal(t, checker.OK, s.Verdict, s.Reasons)
				})
			}
		})
	}
}

func TestBalancerMayUndoALateChange(t *testing.T) {
	t.Parallel()
	for _, role := range []servers.ShardRole{servers.SplitShard, servers.MoveShard} {
		synctest.Test(t, func(t *testing.T) {
			// Each change comes and goes while the step waits for the result of its next request.
			a := strictSystem{voters: 3, delay: 7 * time.Second, undoDelay: 300 * time.Millisecond}
			s := execute(t, shardedConfig(a.withRoles(role), "then healthy-requests seed(1)"))
			require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		})
	}
}

func TestBlockedConfChangesAreNoLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := strictSystem{voters: 3, refuses: func(servers.ShardChange) bool { return true }}
		cfg := shardedConfig(a.withRoles(servers.AddReplica, servers.RemoveReplica), "then healthy-requests seed(1)")
		require.Equal(t, "change of shards keeps failing", execute(t, cfg).Kind)
	})
}
