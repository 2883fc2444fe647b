package harness_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// quirk is a flaw of a replicated system.
type quirk string

const (
	noQuirk           quirk = "none"
	writesNeedAll     quirk = "writes need all nodes"
	noticesLate       quirk = "rejects writes once it has noticed that a node is down"
	ignoresTransfers  quirk = "ignores transfers"
	fillsUpForever    quirk = "rejects writes from the first crash on"
	failsOverSlowly   quirk = "needs a second after each crash"
	deletesNeedAll    quirk = "deletes need all nodes"
	rangeNeedsAll     quirk = "some keys need all nodes"
	rangeHangs        quirk = "some keys time out while a node is down"
	servesRarely      quirk = "serves one request in eight while a node is down"
	isFlaky           quirk = "always rejects one request in four"
	stopsAtTransfer   quirk = "neither serves nor leads after a transfer"
	hidesLeader       quirk = "serves without a leader after a transfer"
	hasLearner        quirk = "refuses transfers to n2"
	replicatedServers       = 3
)

// replicated is a system whose servers share their data in memory. Any of them serves while it is up.
type replicated struct {
	quirk    quirk
	failover availability.Failover

	world *sim.World
	data  map[string]string
	// leader only matters to transfers.
	leader world.NodeID
	// transfers counts the requested transfers.
	transfers int
	// crashedAt is when a request has first found a server down, or 0.
	crashedAt world.Time
}

// echoServer responds to every request.
type echoServer struct{}

func (echoServer) Step(_ world.Time, in []world.Event, out *world.Effects) {
	for _, ev := range in {
		if ev.Kind == world.EventRequest {
			out.Reply(ev.From, ev.Call, nil)
		}
	}
}

// addEchoServers adds n nodes to a testbed.
func addEchoServers(testbed *harness.Testbed, n world.NodeID) (err error) {
	boot := func([]world.Env) ([]world.Actor, error) { return []world.Actor{echoServer{}}, nil }
	for id := world.NodeID(1); id <= n && err == nil; id++ {
		err = testbed.AddNode(world.Node{ID: id, Name: fmt.Sprint("n", id), Actors: 1, Boot: boot})
	}
	return err
}

func (s *replicated) Start(testbed *harness.Testbed) error {
	s.world, s.data, s.leader = testbed.World(), map[string]string{}, 1
	return addEchoServers(testbed, replicatedServers)
}

func (s *replicated) Extend(*harness.Handle) harness.Extension {
	kind := harness.PartialHealingStep
	kind.Run = func(step *harness.StepRun) error {
		return step.HealPartially(harness.PartialHealing{})
	}
	declare := func() harness.Availability {
		promise := availability.Promise{Limit: 2 * time.Second, Recovery: 3 * time.Second, Failover: s.failover}
		promise.SyncDelay = 40 * time.Millisecond
		return harness.Availability{Promise: promise, Advice: "Declare election."}
	}
	return harness.Extension{Load: harness.Phase{harness.Steps{kind}}, Availability: declare}
}

func (s *replicated) Leader() world.NodeID {
	if s.transfers > 0 && (s.quirk == stopsAtTransfer || s.quirk == hidesLeader) {
		return 0
	}
	for !s.world.Up(s.leader) {
		s.leader = s.leader%replicatedServers + 1
	}
	return s.leader
}

func (s *replicated) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	s.transfers++
	if s.quirk != ignoresTransfers && (s.quirk != hasLearner || to != 2) {
		s.leader = to
	}
	return nil
}

func (s *replicated) Client(p world.Proc, _ int) workloads.KV {
	return &replicatedClient{system: s, p: p}
}

type replicatedClient struct {
	workloads.NoKV
	system *replicated
	p      world.Proc
}

func (*replicatedClient) Supports(method string) bool {
	return slices.Contains([]string{"Get", "Put", "Delete"}, method)
}

// reach calls a random server, and returns an error unless the system serves the request.
func (c *replicatedClient) reach(kind checker.OpKind, key string) error {
	s, writes := c.system, kind.Writes()
	c.p.Sleep(20 * time.Millisecond)
	server := world.Addr{Node: 1 + world.NodeID(c.p.Rand().IntN(replicatedServers))}
	if _, err := c.p.Call(server, nil, time.Second); err != nil {
		return workloads.NoEffect(err)
	}
	isDegraded := slices.ContainsFunc([]world.NodeID{1, 2, 3}, func(n world.NodeID) bool { return !s.world.Up(n) })
	if isDegraded && s.crashedAt == 0 {
		s.crashedAt = c.p.Now()
	}
	rejects := map[quirk]bool{
		writesNeedAll:   writes && isDegraded,
		noticesLate:     writes && isDegraded && c.p.Now().Sub(s.crashedAt) > 200*time.Millisecond,
		fillsUpForever:  writes && s.crashedAt != 0,
		failsOverSlowly: s.crashedAt != 0 && c.p.Now().Sub(s.crashedAt) < time.Second,
		deletesNeedAll:  kind == checker.Delete && isDegraded,
		rangeNeedsAll:   key >= "kc" && isDegraded,
		rangeHangs:      key >= "kc" && isDegraded,
		servesRarely:    isDegraded && c.p.Rand().IntN(8) > 0,
		isFlaky:         c.p.Rand().IntN(4) == 0,
		stopsAtTransfer: s.transfers > 0,
	}
	if rejects[s.quirk] {
		if s.quirk == rangeHangs {
			c.p.Sleep(time.Second)
		}
		return workloads.NoEffect(errors.New("not now"))
	}
	return nil
}

func (c *replicatedClient) Get(_ context.Context, key string) (workloads.Value, error) {
	err := c.reach(checker.Get, key)
	value, found := c.system.data[key]
	return workloads.Value{Found: found, Value: value}, err
}

func (c *replicatedClient) Put(_ context.Context, key, value string) error {
	err := c.reach(checker.Put, key)
	if err == nil {
		c.system.data[key] = value
	}
	return err
}

func (c *replicatedClient) Delete(_ context.Context, key string) error {
	err := c.reach(checker.Delete, key)
	if err == nil {
		delete(c.system.data, key)
	}
	return err
}

// healPartially performs a step in which one server is down.
func healPartially(t *testing.T, system *replicated, out string) *runs.Summary {
	t.Helper()
	s, err := harness.Run(harness.Config{
		System:   system,
		Clients:  3,
		Duration: 100 * time.Millisecond,
		Schedule: "then partial-healing seed(1) nemesis(kill,transfer-leader)",
		Files:    runs.Files{Out: out},
	})
	require.NoError(t, err)
	return s
}

func TestPartialHealing(t *testing.T) {
	t.Parallel()
	for q, want := range map[quirk]string{
		noQuirk:          "",
		failsOverSlowly:  "",
		writesNeedAll:    "healthy majority does not serve",
		noticesLate:      "healthy majority does not serve",
		isFlaky:          "",
		deletesNeedAll:   "healthy majority does not serve",
		rangeNeedsAll:    "healthy majority does not serve",
		rangeHangs:       "healthy majority does not serve",
		servesRarely:     "healthy majority does not serve",
		stopsAtTransfer:  "healthy majority does not serve",
		ignoresTransfers: "leader transfers keep failing",
		fillsUpForever:   "healthy majority does not serve",
	} {
		s := healPartially(t, &replicated{quirk: q}, "" /* out */)
		require.Equal(t, want, s.Kind, "%s: %v", q, s.Reasons)
		require.LessOrEqual(t, len(s.Failures), 1, q)
	}
}

func TestProbesNeedNoOtherOperations(t *testing.T) {
	t.Parallel()
	const step = "then partial-healing seed(1) nemesis(kill)"
	for _, c := range []struct {
		quirk        quirk
		checks, want string
	}{
		{quirk: noQuirk},
		{quirk: deletesNeedAll, want: availability.Majority.Title},
		{quirk: deletesNeedAll, checks: runs.HistoryChecks},
	} {
		s, err := harness.Run(harness.Config{
			System:   &replicated{quirk: c.quirk},
			Duration: time.Millisecond,
			Schedule: step,
			Script:   &workloads.Script{Version: workloads.ScriptVersion},
			Checks:   c.checks,
		})
		require.NoError(t, err)
		require.Equal(t, c.want, s.Kind, "%v: %v", c, s.Reasons)
	}
}

func TestFinalProbesRepeatWrites(t *testing.T) {
	t.Parallel()
	for q, want := range map[quirk]string{failsOverSlowly: "", fillsUpForever: availability.Recovery.Title} {
		c := harness.Config{System: &replicated{quirk: q}, Duration: 500 * time.Millisecond}
		s, err := harness.Run(c.WithSchedule("+0.3s for 0.1s kill store(1)"))
		require.NoError(t, err)
		require.Equal(t, want, s.Kind, "%s: %v", q, s.Reasons)
	}
}

func TestTransfersTryEachCandidate(t *testing.T) {
	t.Parallel()
	for seed := range 4 {
		system := &replicated{quirk: hasLearner}
		c := harness.Config{System: system, Clients: 1, Duration: time.Millisecond}
		s, err := harness.Run(c.WithSchedule(fmt.Sprintf("then partial-healing seed(%d) nemesis(transfer-leader)", seed)))
		require.NoError(t, err)
		require.Equal(t, checker.OK, s.Verdict, s.Reasons)
		require.Contains(t, []int{1, 2}, system.transfers)
	}
}

func TestTransferWithoutAKnownLeaderWarns(t *testing.T) {
	t.Parallel()
	s := healPartially(t, &replicated{quirk: hidesLeader}, "" /* out */)
	require.Equal(t, checker.OK, s.Verdict, s.Reasons)
	require.Regexp(t, "leader transfers were not checked", s.Warnings)
}

func TestMissedLimitIsInconclusiveUnlessDeclared(t *testing.T) {
	t.Parallel()
	s := healPartially(t, &replicated{quirk: writesNeedAll, failover: availability.Undeclared}, "" /* out */)
	require.Equal(t, checker.INCONCLUSIVE, s.Verdict, "%v", s.Reasons)
	require.Regexp(t, `no put .* succeeded .* n\d was down.* Declare election\.$`, s.Reasons[0])
}

func TestOutagesAreReportedWithTheirFaults(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	s := healPartially(t, &replicated{quirk: failsOverSlowly}, out)
	require.InDelta(t, 1, s.Outage.Length().Seconds(), 0.2)
	page, err := os.ReadFile(filepath.Join(out, runs.ReportFile))
	require.NoError(t, err)
	require.Regexp(t, `Active faults:\s+<code>kill n\d</code>`, string(page))
}
