package assembly

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/world"
)

// jointSystem adds learners, joint configurations and batch splits to a shardedSystem. It has no balancer,
// so it never removes a learner, and never leaves an explicit joint configuration by itself.
type jointSystem struct {
	*shardedSystem
	// jointsListedAfter is the time until which the list shows the initial shards instead of a joint one.
	jointsListedAfter time.Duration
	refusesLeave      bool
}

func newJointSystem() *jointSystem {
	s := rangeSystem("has no balancer")
	s.sharding.Roles = append(s.sharding.Roles,
		servers.AddLearner, servers.ChangeVoters, servers.LeaveJoint, servers.BatchSplitShard)
	return &jointSystem{shardedSystem: s}
}

func isJoint(s servers.Shard) bool { return len(s.Demoting) > 0 }

// except returns the items that are not excluded.
func except[T comparable](items []T, excluded ...T) []T {
	return xslices.Filter(items, func(item T) bool { return !slices.Contains(excluded, item) })
}

func (s *jointSystem) ListShards(ctx context.Context, n *servers.Node) ([]servers.Shard, error) {
	list, err := s.shardedSystem.ListShards(ctx, n)
	if slices.ContainsFunc(list, isJoint) && time.Since(s.began) < s.jointsListedAfter {
		return s.initial, nil
	}
	return list, err
}

func (s *jointSystem) ChangeShard(_ context.Context, c servers.ShardChange) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, c)
	i := slices.IndexFunc(s.shards, func(shard servers.Shard) bool { return shard.ID == c.Shard.ID })
	shard := &s.shards[i]
	switch c.Role {
	case servers.BatchSplitShard:
		for _, key := range slices.Backward(c.Keys) {
			s.apply(i, servers.ShardChange{Role: servers.SplitShard, Key: key})
		}
		return nil
	case servers.AddLearner:
		shard.Replicas = append(slices.Clone(shard.Replicas), c.To)
		shard.Learners = append(slices.Clone(shard.Learners), c.To)
	case servers.RemoveReplica:
		shard.Replicas = except(shard.Replicas, c.From)
		shard.Learners = except(shard.Learners, c.From)
	case servers.ChangeVoters:
		shard.Learners = except(shard.Learners, c.Promote...)
		if c.ExplicitLeave {
			shard.Promoting, shard.Demoting = c.Promote, c.Demote
		} else {
			shard.Learners = append(shard.Learners, c.Demote...)
		}
	case servers.LeaveJoint:
		if s.refusesLeave {
			return errors.New("unknown command")
		}
		shard.Learners = slices.Concat(shard.Learners, shard.Demoting)
		shard.Promoting, shard.Demoting = nil, nil
	default:
		s.apply(i, c)
		return nil
	}
	shard.Epoch = []uint64{shard.Epoch[0] + 1, shard.Epoch[1]}
	return nil
}

// roles returns the roles of the requests so far.
func (s *jointSystem) roles() []servers.ShardRole {
	return xslices.Map(s.requests, func(c servers.ShardChange) servers.ShardRole { return c.Role })
}

const explicitJoint = "+1s for 2s joint region(0) 1->0 swaps(2) explicit"

func TestFaultsWithLearners(t *testing.T) {
	t.Parallel()
	const add, change, remove = servers.AddLearner, servers.ChangeVoters, servers.RemoveReplica
	for schedule, want := range map[string][]servers.ShardRole{
		"+1s learner region(0) on(0) stays":        {add},
		"+1s learner region(0) on(0) demoted":      {add, change, change, remove},
		"+1s replace region(0) 1->0":               {add, change, remove},
		"+1s replace region(0) 1->0 joint":         {add, change, remove},
		"+1s for 2s joint region(0) 1->0 swaps(1)": {add, change},
		explicitJoint: {add, add, change, servers.LeaveJoint},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := newJointSystem()
			s := execute(t, shardedConfig(a, schedule))
			require.Equal(t, checker.OK, s.Verdict, "%s: %v", schedule, s.Reasons)
			require.Equal(t, 1, s.TookEffect(), s.Faults)
			require.Equal(t, want, a.roles(), schedule)
		})
	}
}

func TestSurplusVoterIsFoundAmongLearners(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const schedule = "+1s learner region(0) on(0) promoted\n+3s learner region(0) on(0) stays"
		s := execute(t, shardedConfig(newJointSystem(), schedule))
		require.Equal(t, "replicas not restored", s.Kind)
		require.Contains(t, s.Reason(), "n4, n5 (learner)")
	})
}

func TestJointConfigurationThatIsListedLate(t *testing.T) {
	t.Parallel()
	for refusesLeave, want := range map[bool]checker.Verdict{false: checker.OK, true: checker.INCONCLUSIVE} {
		synctest.Test(t, func(t *testing.T) {
			a := newJointSystem()
			a.jointsListedAfter = 2 * faultsTime
			a.refusesLeave = refusesLeave
			s := execute(t, shardedConfig(a, explicitJoint))
			require.Equal(t, want, s.Verdict, s.Reasons)
			require.Contains(t, a.roles(), servers.LeaveJoint)
		})
	}
}

func TestBatchSplitOfShard(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := newJointSystem()
		cfg := shardedConfig(a, "+2s batch-split region(0) keys(5) right")
		s := execute(t, cfg)
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		require.Equal(t, map[world.ChangeKind]int{world.RegionSplit: 1}, s.Changes)
		require.Len(t, a.shards, 7)
		require.True(t, a.requests[0].KeepsRight)
		require.Contains(t, cfg.System.(inMemorySystem).data, a.requests[0].Keys[0], "the split is at keys in use")
	})
}

func TestRolesOfLearnersRequireEachOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := rangeSystem("none")
		a.sharding.Roles = append(a.sharding.Roles, servers.AddLearner, servers.ChangeVoters)
		_, err := harness.Execute(shardedConfig(a, ""))
		require.ErrorContains(t, err, "declare all three")
	})
}
