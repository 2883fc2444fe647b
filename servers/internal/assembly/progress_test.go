package assembly

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness"
	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
)

// request describes a call of a flakyClient.
type request struct {
	method, key string
	node        int
	// age is the time since the start of the system.
	age time.Duration
}

// flakySystem is a shardedSystem with one copy of its data, whose requests may fail.
type flakySystem struct {
	*shardedSystem
	data sync.Map
	// fails selects the requests that end with err after delay, once the system has served for a while.
	fails func(request) bool
	err   error
	delay time.Duration
}

func (s *flakySystem) Dial(_ context.Context, n *servers.Node) (servers.Client, error) {
	return flakyClient{system: s, node: n.ID}, nil
}

// flakyClient is the client of a flakySystem. The workload register makes no increments.
type flakyClient struct {
	workloads.NoKV
	system *flakySystem
	node   int
}

func (flakyClient) Supports(method string) bool { return method != "CompareAndSwap" }
func (flakyClient) Close()                      {}

// do calls apply, unless the request fails.
func (c flakyClient) do(ctx context.Context, method, key string, apply func()) error {
	time.Sleep(time.Millisecond)
	s := c.system
	if age := time.Since(s.began); age > faultsTime/2 && s.fails(request{method, key, c.node, age}) {
		if wait.Sleep(ctx, s.delay); s.err != nil {
			return s.err
		}
	}
	apply()
	return nil
}

func (c flakyClient) Get(ctx context.Context, key string) (v workloads.Value, err error) {
	err = c.do(ctx, "Get", key, func() {
		if value, ok := c.system.data.Load(key); ok {
			v = workloads.Some(value.(string))
		}
	})
	return v, err
}

func (c flakyClient) Put(ctx context.Context, key, value string) error {
	return c.do(ctx, "Put", key, func() { c.system.data.Store(key, value) })
}

func (c flakyClient) Delete(ctx context.Context, key string) error {
	return c.do(ctx, "Delete", key, func() { c.system.data.Delete(key) })
}

func (c flakyClient) Increment(ctx context.Context, key string) error {
	return c.do(ctx, "Increment", key, func() {})
}

// errReadOnly is a refusal.
var errReadOnly = workloads.NoEffect(errors.New("read-only"))

// requireOutage performs a run with the adapter's own clients. want is a pattern for its outage, or "" if
// the run must pass, or known.KindGap if it must be INCONCLUSIVE.
func requireOutage(t *testing.T, a servers.Adapter, want string) *runs.Summary {
	t.Helper()
	cfg := shardedConfig(a, "")
	cfg.System = New(Config{Adapter: a, Nodes: 5, Network: fake.NewNetwork, WrapBackend: fake.Idle, Timeout: time.Second})
	cfg.Clients = 5
	s := execute(t, cfg)
	if want == known.KindGap {
		require.Equal(t, checker.INCONCLUSIVE, s.Verdict, s.Reasons)
		return s
	}
	if want == "" {
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		return s
	}
	require.Equal(t, availability.Majority.Title, s.Kind, s.Reasons)
	require.Regexp(t, want, s.Reason())
	return s
}

func TestEachCallMustBeServed(t *testing.T) {
	t.Parallel()
	var deletes atomic.Int32 // only a kind that has succeeded is promised
	isIncrement := func(r request) bool { return r.method == "Increment" && r.node == 2 }
	isEarlyIncrement := func(r request) bool { return isIncrement(r) && r.age < 2*faultsTime }
	for name, c := range map[string]struct {
		fails func(request) bool
		err   error
		delay time.Duration
		want  string
	}{
		"refused puts":    {func(r request) bool { return r.method == "Put" }, errReadOnly, 0, "no put "},
		"refused deletes": {func(r request) bool { return r.method == "Delete" && deletes.Add(1) > 1 }, errReadOnly, 0, "no delete "},
		"one node hangs": {
			func(r request) bool { return r.method == "Put" && r.node == 2 }, errReadOnly, time.Hour, "no put .*through n2",
		},
		"other call hangs":          {isIncrement, errReadOnly, time.Hour, "no increment .*through n2"},
		"other call hangs at first": {isEarlyIncrement, errReadOnly, time.Hour, ""},
		"other call succeeds late":  {isIncrement, nil, time.Hour, ""},
		"other call is refused":     {isIncrement, errReadOnly, 0, ""},
		"other call is unsupported": {isIncrement, errors.ErrUnsupported, time.Hour, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := &flakySystem{shardedSystem: rangeSystem("none"), fails: c.fails, err: c.err, delay: c.delay}
				requireOutage(t, a, c.want)
			})
		})
	}
}

// rejectingSystem is ready once its client can read.
type rejectingSystem struct{ servers.Adapter }

func TestOnlyFollowersAndWitnessesMayRejectEverything(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		rejects       func(request) bool
		servesAtFirst bool
		want, gap     string
	}{
		{rejects: func(r request) bool { return r.node != 2 }},
		{rejects: func(r request) bool { return r.node == 2 }, want: known.KindGap, gap: "never served: n2"},
		{rejects: func(r request) bool { return r.node == 2 }, servesAtFirst: true, want: "through n2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := &flakySystem{shardedSystem: rangeSystem("none"), fails: c.rejects, err: workloads.NoEffect(servers.ErrRejected)}
			if c.servesAtFirst {
				a.began = time.Now()
			}
			require.Contains(t, fmt.Sprint(requireOutage(t, rejectingSystem{a}, c.want).Gaps), c.gap)
		})
	}
}

// refusingPuts returns a system that refuses some puts.
func refusingPuts(s *shardedSystem, refuses func(request) bool) *flakySystem {
	fails := func(r request) bool { return r.method == "Put" && refuses(r) }
	return &flakySystem{shardedSystem: s, fails: fails, err: errReadOnly}
}

func TestEveryShardMustAcceptWrites(t *testing.T) {
	t.Parallel()
	const unused = "has an unused range"
	slots := slotSystem("none").sharding
	for name, c := range map[string]struct {
		system  *shardedSystem
		refuses func(request) bool
		want    string
	}{
		"first range":           {rangeSystem("none"), func(r request) bool { return r.key < "k80" }, "region 10"},
		"slots":                 {slotSystem("none"), func(r request) bool { return slots.SlotOf(r.key) >= 32 }, "region 2.*read-only"},
		"unused range":          {rangeSystem(unused), func(r request) bool { return r.key >= "x" }, "region 30.*xprogress"},
		"only one node accepts": {rangeSystem(unused), func(r request) bool { return r.key >= "x" && r.node != 3 }, ""},
		"late":                  {rangeSystem("none"), func(r request) bool { return r.key < "k80" && r.age < 2*faultsTime }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { requireOutage(t, refusingPuts(c.system, c.refuses), c.want) })
		})
	}
}

// unlistedSystem hides the list of shards of an adapter.
type unlistedSystem struct {
	servers.Adapter
}

func (unlistedSystem) Ready(context.Context, *servers.Node) error { return nil }

func TestUnlistedShardMustAcceptWrites(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := refusingPuts(rangeSystem("none"), func(r request) bool { return r.key < "k80" })
		a.began = time.Now()
		requireOutage(t, unlistedSystem{a}, "no put of ")
	})
}

// alarmedSystem refuses puts from some time on, and its Restore takes longer than any limit.
type alarmedSystem struct {
	*flakySystem
	suspends   bool
	isRestored atomic.Bool
}

func (s *alarmedSystem) NewGenerator([]*servers.Node, *rand.Rand) servers.Generator { return s }
func (*alarmedSystem) Close()                                                       {}

func (s *alarmedSystem) Next(context.Context, servers.Turn) (servers.Operation, error) {
	return servers.Operation{Name: "alarm", Suspends: s.suspends, Do: func(context.Context) error { return nil }}, nil
}

func (s *alarmedSystem) Restore(context.Context, *servers.Node) error {
	time.Sleep(2 * harness.RecoveryTimeout)
	s.isRestored.Store(true)
	return nil
}

func TestOnlyADeclaredSuspensionExcusesAnOutage(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		suspends, isPermanent bool
		want                  string
	}{
		{suspends: true},
		{suspends: true, isPermanent: true, want: "no put "},
		{want: "no put "},
	} {
		synctest.Test(t, func(t *testing.T) {
			a := &alarmedSystem{suspends: c.suspends}
			a.flakySystem = refusingPuts(rangeSystem("none"), func(request) bool { return c.isPermanent || !a.isRestored.Load() })
			if s := requireOutage(t, a, c.want); c.want == "" {
				require.Contains(t, s.Excused, "outage (generated operation)")
			}
		})
	}
}

// misledSystem is a shardedSystem that lists other leaders for its first shard once the faults have begun.
type misledSystem struct {
	*shardedSystem
	// leader returns the ID of the leader that a node lists, 0 for none, or -1 for an error.
	leader func(node int, age time.Duration) int
}

func (s misledSystem) ListShards(ctx context.Context, n *servers.Node) ([]servers.Shard, error) {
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
	if i := slices.IndexFunc(n.All, func(other *servers.Node) bool { return other.ID == id }); i >= 0 {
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
