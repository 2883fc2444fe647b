package shards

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
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/live"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/violations"
)

// script returns the list of shards of one of three stores, at a time since the checks have begun.
type script func(n *servers.Node, age time.Duration) ([]servers.Shard, error)

// scriptedSystem is an adapter whose lists of shards follow a script.
type scriptedSystem struct {
	replicas int
	began    time.Time
	script   script
}

func (s *scriptedSystem) Sharding() servers.Sharding                             { return servers.Sharding{Replicas: s.replicas} }
func (s *scriptedSystem) ChangeShard(context.Context, servers.ShardChange) error { return nil }

func (s *scriptedSystem) ListShards(_ context.Context, n *servers.Node) ([]servers.Shard, error) {
	return s.script(n, time.Since(s.began))
}

// scriptedPatience is the patience of a tracker from trackScript.
const scriptedPatience = 30 * time.Second

// readyCluster is a cluster that is past its startup, and in which no shard is changed.
type readyCluster struct{ Cluster }

func (readyCluster) WasReady() bool { return true }

// trackedScript is a tracker whose stores follow a script.
type trackedScript struct {
	inspector
	// run is the state of those stores.
	run *live.Run
}

// trackScript returns a tracker that has polled each store once. It must be called within synctest.Test.
func trackScript(t *testing.T, replicas int, script script) trackedScript {
	a := &scriptedSystem{replicas: replicas, began: time.Now(), script: script}
	run := new(live.Run)
	stores := servers.PlanNodes(nil /* adapter */, 3, servers.Settings{}, "/", run)
	params := machines.Params{Election: 2 * time.Second, RecoveryLimit: scriptedPatience}
	tracker, err := NewTracker(readyCluster{}, params, a, stores, &violations.Log{Now: fake.Clock()})
	require.NoError(t, err)
	tracker.start()
	t.Cleanup(tracker.Stop)
	synctest.Wait()
	return trackedScript{inspector: inspector{tracker}, run: run}
}

// wholeShard returns a list whose only shard has all keys, and a replica on each of the given nodes.
func wholeShard(n *servers.Node, epoch []uint64, ids ...int) []servers.Shard {
	s := servers.Shard{ID: "7", Epoch: epoch}
	for _, id := range ids {
		s.Replicas = append(s.Replicas, n.All[id-1])
	}
	return []servers.Shard{s}
}

// switching returns a script whose shard is on n1 or n2, and moves at the given seconds.
func switching(seconds ...int) script {
	return func(n *servers.Node, age time.Duration) ([]servers.Shard, error) {
		moves, _ := slices.BinarySearch(seconds, int(age.Seconds())+1)
		return wholeShard(n, nil /* epoch */, 1+moves%2), nil
	}
}

// every returns the multiples of step up to last.
func every(step, last int) (all []int) {
	for n := step; n <= last; n += step {
		all = append(all, n)
	}
	return all
}

// defective returns a script whose list has a defect from the start until the given time.
func defective(until time.Duration, spoil func(s *servers.Shard, age time.Duration)) script {
	return func(n *servers.Node, age time.Duration) ([]servers.Shard, error) {
		list := wholeShard(n, []uint64{5, 5}, 1)
		if age < until {
			spoil(&list[0], age)
		}
		return list, nil
	}
}

// The defects of a shard.
func loseKeys(s *servers.Shard, _ time.Duration)     { s.End = "m" }
func loseReplicas(s *servers.Shard, _ time.Duration) { s.Replicas = nil }
func loseEpoch(s *servers.Shard, age time.Duration) {
	if age > 0 {
		s.Epoch = []uint64{1, 1}
	}
}

// undoing keeps the placement of a shard, but raises its epoch each second.
func undoing(s *servers.Shard, age time.Duration) { s.Epoch = []uint64{uint64(age.Seconds()), 5} }

// never is a time after the end of each wait.
const never = time.Hour

// settling describes how the wait for the shards of a script ends.
type settling struct {
	script    script
	simulated bool
	// seconds is the duration of the wait.
	seconds float64
	// want matches the results, in the order balancing, ownership, epochs, replicas.
	want string
}

// requireSettling waits for the shards of each script, and compares the results.
func requireSettling(t *testing.T, cases map[string]settling) {
	for name, c := range cases {
		synctest.Test(t, func(t *testing.T) {
			tracker := trackScript(t, 1, c.script)
			tracker.params.Simulated = c.simulated
			began := time.Now()
			results := describeResults(tracker.settle())
			require.Regexp(t, c.want, results, name)
			require.NotContains(t, results, "<nil>", name)
			require.InDelta(t, c.seconds, time.Since(began).Seconds(), 0.5, name)
		})
	}
}

func TestShardsThatSettle(t *testing.T) {
	t.Parallel()
	partlySilent := func(n *servers.Node, age time.Duration) ([]servers.Shard, error) {
		if n.ID == 3 {
			return nil, errors.New("busy")
		}
		return defective(0, nil)(n, age)
	}
	requireSettling(t, map[string]settling{
		"still":             {script: defective(0, nil), seconds: 2, want: "^ok; ok; ok; ok$"},
		"still, simulated":  {script: defective(0, nil), simulated: true, seconds: 5, want: "^ok; ok; ok; ok$"},
		"one change":        {script: defective(time.Second/2, undoing), seconds: 6.5, want: "^ok; ok; ok; ok$"},
		"no epochs":         {script: switching(), seconds: 2, want: "^ok; ok; the list .* no epochs; ok$"},
		"keys return":       {script: defective(9*time.Second, loseKeys), seconds: 15, want: "^ok; ok; ok; ok$"},
		"replica returns":   {script: defective(9*time.Second, loseReplicas), seconds: 15, want: "^ok; ok; ok; ok$"},
		"epoch returns":     {script: defective(9*time.Second, loseEpoch), seconds: 15, want: "^ok; ok; ok; ok$"},
		"a store is silent": {script: partlySilent, seconds: 2, want: "^ok; ok; ok; ok$"},
	})
}

func TestShardsWithLastingDefects(t *testing.T) {
	t.Parallel()
	requireSettling(t, map[string]settling{
		"keys are lost":   {script: defective(never, loseKeys), seconds: 30, want: "^ok; FAIL .*; ok; ok$"},
		"replica is lost": {script: defective(never, loseReplicas), seconds: 30, want: "^ok; ok; ok; FAIL "},
		"epoch is lost":   {script: defective(never, loseEpoch), seconds: 30, want: "^ok; ok; FAIL .*; ok$"},
	})
}

func TestShardsThatKeepChanging(t *testing.T) {
	t.Parallel()
	// growing changes the shard each second, without a return to an earlier placement.
	growing := func(s *servers.Shard, age time.Duration) { s.End = fmt.Sprint(age.Truncate(time.Second)) }
	splitting := func(n *servers.Node, age time.Duration) ([]servers.Shard, error) {
		list := slices.Concat(wholeShard(n, nil /* epoch */, 1), wholeShard(n, nil /* epoch */, 1))
		growing(&list[0], age)
		list[1].ID = "8"
		list[1].Start = list[0].End
		return list, nil
	}
	requireSettling(t, map[string]settling{
		"keeps splitting":         {script: splitting, seconds: 120, want: `^(.* changed 1\d\d times(; |$)){4}`},
		"keeps losing other keys": {script: defective(never, growing), seconds: 120, want: "^the shards .*; at last, "},
	})
}

func TestShardsThatMoveBack(t *testing.T) {
	t.Parallel()
	requireSettling(t, map[string]settling{
		"moves back and forth": {
			script:  switching(every(1, 1000)...),
			seconds: 30,
			want:    `^FAIL shard 7 has returned to n1 15 times .*(; the shards keep changing){3}$`,
		},
		"undoes each change at once": {script: defective(never, undoing), seconds: 30, want: "^FAIL shard 7 has returned"},
		"returns often, but stops":   {script: switching(every(1, 29)...), seconds: 35, want: "^ok; ok; .*; ok$"},
	})
}

// describeResults returns the results of the checks of shards on one line.
func describeResults(r shardResults) string {
	describe := func(err error) string {
		if v, ok := errors.AsType[*checker.Violation](err); ok {
			return "FAIL " + v.Message
		} else if err != nil {
			return err.Error()
		}
		return "ok"
	}
	return describe(r.balancing) + "; " + describe(r.ownership) + "; " + describe(r.epochs) + "; " + describe(r.replicas)
}

func TestFewReturnsAreNoViolation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// The lack of a second replica keeps the wait going.
		tracker := trackScript(t, 2, switching(every(10, 60)...))
		require.Regexp(t, "^ok; ok; .*; FAIL shard 7 is on n1", describeResults(tracker.settle()))
	})
}

func TestDoubtfulListsShowNoReturns(t *testing.T) {
	t.Parallel()
	restless := switching(every(1, 1000)...)
	for name, script := range map[string]script{
		"a store is silent": func(n *servers.Node, age time.Duration) ([]servers.Shard, error) {
			if n.ID == 3 {
				return nil, errors.New("busy")
			}
			return restless(n, age)
		},
		"the list lacks keys": func(n *servers.Node, age time.Duration) ([]servers.Shard, error) {
			list, err := restless(n, age)
			loseKeys(&list[0], age)
			return list, err
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			require.Regexp(t, "^the shards are still changing", describeResults(trackScript(t, 1, script).settle()), name)
		})
	}
}

func TestRestlessShardHasTheMostReturns(t *testing.T) {
	t.Parallel()
	nodes := []*servers.Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}}
	var history placementHistory
	for i := range 6 {
		history.record([]servers.Shard{{ID: "1", Replicas: nodes[i%2:][:1]}, {ID: "2", Replicas: nodes[i/5:][:1]}}, true /* sound */)
	}
	require.Equal(t, "1", history.restless.ID)
	require.Equal(t, 2, history.returns)

	require.False(t, history.justReturned, "the second return was in the previous list")
}

func TestDefectIsNoOlderThanTheFirstList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tracker := trackScript(t, 1, func(n *servers.Node, age time.Duration) ([]servers.Shard, error) {
			if age < 25*time.Second {
				return nil, errors.New("busy")
			}
			return defective(35*time.Second, loseKeys)(n, age)
		})
		require.Equal(t, "ok; ok; ok; ok", describeResults(tracker.settle()))
	})
}

func TestDestroyedDataExcusesALowerEpoch(t *testing.T) {
	t.Parallel()
	for name, destroy := range map[string]func(run *live.Run){
		"damage": func(run *live.Run) { run.Damage.Store(true) },
		"wipe":   func(run *live.Run) { run.Nodes[2].Member.Removals.Add(1) },
	} {
		synctest.Test(t, func(t *testing.T) {
			tracker := trackScript(t, 1, defective(time.Hour, loseEpoch))
			destroy(tracker.run)
			require.Contains(t, describeResults(tracker.settle()), "ok; ok; a fault has destroyed data", name)
		})
	}
}

func TestEmptyListLacksOnlyOwners(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		tracker := trackScript(t, 1, func(*servers.Node, time.Duration) ([]servers.Shard, error) { return nil, nil })
		require.Regexp(t, "^ok; FAIL there are no shards.*; ok; ok$", describeResults(tracker.settle()))
	})
}

func TestReplicasThatCount(t *testing.T) {
	t.Parallel()
	onAll := func(n *servers.Node, _ time.Duration) ([]servers.Shard, error) {
		return wholeShard(n, nil /* epoch */, 1, 2, 3), nil
	}
	synctest.Test(t, func(t *testing.T) {
		require.NoError(t, trackScript(t, 0 /* replicas */, onAll).settle().replicas)

		tracker := trackScript(t, 2, onAll)
		v, _ := errors.AsType[*checker.Violation](tracker.settle().replicas)
		require.Equal(t, []uint64{7}, v.Concerns.Regions)
		tracker.run.Nodes[2].Member.Absent.Store(true)
		require.NoError(t, tracker.settle().replicas)
	})
}

// ledBy returns a script with two shards. leaders returns the IDs of their leaders, or 0 for none.
func ledBy(leaders func(age time.Duration) (first, second int)) script {
	return func(n *servers.Node, age time.Duration) ([]servers.Shard, error) {
		list := []servers.Shard{{ID: "1", End: "m", Replicas: n.All}, {ID: "2", Start: "m", Replicas: n.All}}
		first, second := leaders(age)
		for i, id := range []int{first, second} {
			if id > 0 {
				list[i].Leader = n.All[id-1]
			}
		}
		return list, nil
	}
}

func TestLeadersOfShards(t *testing.T) {
	t.Parallel()
	always := func(first, second int) script { return ledBy(func(time.Duration) (int, int) { return first, second }) }
	inTurns := ledBy(func(age time.Duration) (int, int) { return int(age.Seconds()) % 2, int(age.Seconds()+1) % 2 })
	silent := func(*servers.Node, time.Duration) ([]servers.Shard, error) { return nil, errors.New("busy") }
	for name, c := range map[string]struct {
		script  script
		prepare func(trackedScript)
		// want is a part of the result.
		want  string
		count uint64
	}{
		"both led":       {script: always(1, 2), want: "<nil>", count: 1},
		"led in turns":   {script: inTurns, want: "<nil>", count: 1},
		"one without":    {script: always(1, 0), want: "shard 2 has no leader", count: 1},
		"none has any":   {script: always(0, 0), want: errNoLeaders.Error()},
		"leader is gone": {always(1, 3), func(s trackedScript) { s.run.Nodes[2].Member.Absent.Store(true) }, "no leader", 1},
		"no list":        {silent, func(s trackedScript) { s.listsLeaders = true }, "busy", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			tracker := trackScript(t, 0 /* replicas */, c.script)
			if c.prepare != nil {
				c.prepare(tracker)
			}
			err := tracker.awaitLeaders()
			require.Contains(t, fmt.Sprint(err), c.want, name)
			require.False(t, harness.IsPermanent(err), name)
			require.Equal(t, c.count, countsOf(tracker.findings)[leadershipProperty.Title], name)
			if v, ok := errors.AsType[*checker.Violation](err); ok {
				require.Equal(t, leadershipProperty.Title, v.Check, name)
			}
		})
	}
}

func TestAStaleListIsNoReturn(t *testing.T) {
	t.Parallel()
	nodes := []*servers.Node{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}}
	var history placementHistory
	for range 2 * returnsMax {
		history.record([]servers.Shard{{ID: "1", Replicas: nodes[:1]}}, true /* sound */)
		history.record([]servers.Shard{{ID: "1", Replicas: nodes[1:]}}, false /* sound */)
	}
	require.Zero(t, history.returns)
}

// countsOf returns how often each property has been evaluated, by its title.
func countsOf(log *violations.Log) map[string]uint64 {
	counts := map[string]uint64{}
	_, checks := log.Results()
	for _, c := range checks {
		counts[c.Title] = c.Times
	}
	return counts
}
