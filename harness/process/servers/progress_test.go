package servers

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
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/process"
	"ordeal/workloads"
)

// keyedClient passes its puts to a function.
type keyedClient struct {
	workloads.NoKV
	put func(key string) error
}

func (keyedClient) Supports(method string) bool { return method == "Put" }
func (keyedClient) Close()                      {}

func (c keyedClient) Put(_ context.Context, key, _ string) error { return c.put(key) }

// refusingSystem is a shardedSystem whose clients cannot write some keys.
type refusingSystem struct {
	*shardedSystem
	refuses func(n *process.Node, key string) bool
}

func (s refusingSystem) Dial(_ context.Context, n *process.Node) (process.Client, error) {
	return keyedClient{put: func(key string) error {
		if s.refuses(n, key) {
			return errors.New("read-only")
		}
		return nil
	}}, nil
}

// unlistedSystem hides the list of shards of an adapter.
type unlistedSystem struct {
	process.Adapter
}

func (unlistedSystem) Ready(context.Context, *process.Node) error { return nil }

func TestEveryShardMustAcceptWrites(t *testing.T) {
	t.Parallel()
	slots := slotSystem("none").sharding
	for name, c := range map[string]struct {
		system  *shardedSystem
		refuses func(n *process.Node, key string) bool
		// want is a part of the failure's reason, or "" if the run must pass.
		want string
	}{
		"only one node accepts": {rangeSystem("none"), func(n *process.Node, _ string) bool { return n.ID != 4 }, ""},
		"first range":           {rangeSystem("none"), func(_ *process.Node, key string) bool { return key < "k80" }, "in shard 10"},
		"unused range": {
			rangeSystem("has an unused range"), func(_ *process.Node, key string) bool { return key >= "x" }, `"xprogress" in shard 30`,
		},
		"slots": {
			slotSystem("none"),
			func(_ *process.Node, key string) bool { return slots.SlotOf(key) >= 32 && key != "progress/n1" },
			"in shard b fails through all nodes 30s after all faults were healed: read-only",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := execute(t, shardedConfig(refusingSystem{c.system, c.refuses}, ""))
			if c.want == "" {
				require.Equal(t, checker.OK, s.Verdict, "%s: %v", name, s.Reasons)
				return
			}
			require.Equal(t, known.KindNoRecovery, s.Kind, "%s: %v", name, s.Reasons)
			require.Contains(t, s.Reason(), c.want, name)
		})
	}
}

func TestUnlistedShardMustAcceptWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		refuses := func(_ *process.Node, key string) bool { return key < "k80" }
		s := execute(t, shardedConfig(unlistedSystem{refusingSystem{rangeSystem("none"), refuses}}, ""))
		require.Equal(t, known.KindNoRecovery, s.Kind, s.Reasons)
		require.Regexp(t, `Put of the key "[^"]+" fails through all nodes`, s.Reason())
	})
}

func TestShardMayAcceptWritesLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var first time.Time
		refuses := func(_ *process.Node, key string) bool {
			if key < "k80" && first.IsZero() {
				first = time.Now()
			}
			return key < "k80" && time.Since(first) < harness.RecoveryTimeout/2
		}
		s := execute(t, shardedConfig(refusingSystem{rangeSystem("none"), refuses}, ""))
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
	})
}

// misledSystem is a shardedSystem that lists other leaders for its first shard once the faults have begun.
type misledSystem struct {
	*shardedSystem
	// leader returns the ID of the leader that a node lists, 0 for none, or -1 for an error.
	leader func(node int, age time.Duration) int
}

func (s misledSystem) ListShards(ctx context.Context, n *process.Node) ([]process.Shard, error) {
	list, err := s.shardedSystem.ListShards(ctx, n)
	age := time.Since(s.began)
	if age < quirkTime {
		return list, err
	}
	id := s.leader(n.ID, age)
	if id < 0 {
		return nil, fmt.Errorf("n%d is busy", n.ID)
	}
	list[0].Leader = nil
	if i := slices.IndexFunc(n.All, func(other *process.Node) bool { return other.ID == id }); i >= 0 {
		list[0].Leader = n.All[i]
	}
	return list, nil
}

func TestEveryShardNeedsOneLeader(t *testing.T) {
	t.Parallel()
	const late = 3 * faultsTime
	// views returns a function under which each of the five nodes lists the given leader.
	views := func(leaders ...int) func(int, time.Duration) int {
		return func(node int, _ time.Duration) int { return leaders[node-1] }
	}
	for name, c := range map[string]struct {
		leader func(node int, age time.Duration) int
		want   string
	}{
		"stale followers":   {views(1, 1, 2, 3, 0), ""},
		"three leaders":     {views(1, 2, 3, 1, 1), "n1, n2, n3 each claim to lead shard 10"},
		"two leaders":       {views(1, 2, 1, 1, 1), "n1, n2 each claim to lead shard 10"},
		"no leader":         {views(0, 0, 0, 0, 0), "shard 10 has no leader 30s after"},
		"leader denies it":  {views(0, 1, 1, 1, 1), "shard 10 has no leader"},
		"each names others": {views(2, 3, 1, 1, 1), "shard 10 has no leader"},
		"silent leader":     {views(-1, 1, 1, 1, 1), ""},
		"silent store":      {views(-1, 0, 0, 0, 0), "leaders of shards: list the shards through n1: n1 is busy"},
		"late election":     {func(_ int, age time.Duration) int { return int(min(age/late, 1)) }, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := execute(t, shardedConfig(misledSystem{rangeSystem("none"), c.leader}, ""))
			require.Equal(t, c.want == "", s.Verdict == checker.OK, "%s: %v", name, s.Reasons)
			require.Contains(t, s.Reason(), c.want, name)
			require.Equal(t, name == "silent store", s.Verdict == checker.INCONCLUSIVE, name)
		})
	}
}

func TestShardsNeedNoLeadersUnlessTheListHasAny(t *testing.T) {
	t.Parallel()
	for quirk, want := range map[string]checker.DueCheck{
		"has no leaders":     {State: checker.NotExercised, Reason: "the list of shards has no leaders"},
		"has an empty shard": {State: checker.Passed},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := execute(t, shardedConfig(slotSystem(quirk), ""))
			require.Equal(t, checker.OK, s.Verdict, s.Reasons)
			want.Name = "leaders of shards"
			require.Contains(t, s.Due, want)
		})
	}
}
