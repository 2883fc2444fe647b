package harness_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/availability"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
	"ordeal/world/sim"
)

// copies is a system whose leader serves from its own copy of the data. A restart of n3 cures its flaws.
type copies struct {
	// dropsWrites makes n3 ignore the writes of the first second.
	dropsWrites bool
	// cannotLead makes n3 reject all requests while it leads.
	cannotLead bool
	// isWitness makes n3 refuse to become the leader.
	isWitness bool
	// syncInterval, unless it is 0, is the interval at which acknowledged writes become durable.
	syncInterval time.Duration

	world  *sim.World
	leader world.NodeID
	data   map[world.NodeID]map[string]string
	// durable is what a node has after a restart, as of syncedAt.
	durable  map[string]string
	syncedAt world.Time
}

func (s *copies) Start(testbed *harness.Testbed) error {
	s.world, s.leader, s.durable = testbed.World(), 1, map[string]string{}
	s.data = map[world.NodeID]map[string]string{1: {}, 2: {}, 3: {}}
	s.world.OnPower(func(n world.NodeID, up bool, _ *world.Crash) {
		if !up {
			s.data[n] = maps.Clone(s.durable)
			s.cannotLead = s.cannotLead && n != 3
		}
	})
	return addEchoServers(testbed, replicatedServers)
}

func (s *copies) Leader() world.NodeID { return s.leader }

func (s *copies) TransferLeader(_ world.Proc, _ uint64, to world.NodeID) error {
	if to != 3 || !s.isWitness {
		s.leader = to
	}
	return nil
}

func (s *copies) Client(p world.Proc, _ int) workloads.KV { return &copiesClient{system: s, p: p} }

type copiesClient struct {
	workloads.NoKV
	system *copies
	p      world.Proc
}

func (*copiesClient) Supports(method string) bool { return method == "Get" || method == "Put" }

// reach returns an error unless the leader serves.
func (c *copiesClient) reach() error {
	c.p.Sleep(10 * time.Millisecond)
	if s := c.system; !s.world.Up(s.leader) || (s.cannotLead && s.leader == 3) {
		return workloads.NoEffect(errors.New("no leader"))
	}
	return nil
}

func (c *copiesClient) Get(_ context.Context, key string) (workloads.Value, error) {
	err := c.reach()
	value, found := c.system.data[c.system.leader][key]
	return workloads.Value{Value: value, Found: found}, err
}

func (c *copiesClient) Put(_ context.Context, key, value string) error {
	if err := c.reach(); err != nil {
		return err
	}
	s := c.system
	for n, data := range s.data {
		if n != 3 || !s.dropsWrites || c.p.Now().Seconds() > 1 {
			data[key] = value
		}
	}
	if c.p.Now().Sub(s.syncedAt) >= s.syncInterval {
		s.durable, s.syncedAt = maps.Clone(s.data[1]), c.p.Now()
	}
	return nil
}

// runEnding runs a system without any other faults than those of the ending.
func runEnding(t *testing.T, system *copies, checks string) *runs.Summary {
	s, err := harness.Run(harness.Config{
		System:   system,
		Duration: time.Second,
		Checks:   checks,
		Schedule: "then power-loss\nthen leader-rotation", // their order is fixed
	})
	require.NoError(t, err)
	return s
}

// dueCheckOf returns the result of the named check or step.
func dueCheckOf(s *runs.Summary, name string) checker.DueCheck {
	return xslices.Find(s.Due, func(c checker.DueCheck) bool { return c.Name == name })
}

func TestCorrectSystemPassesTheEnding(t *testing.T) {
	t.Parallel()
	s := runEnding(t, new(copies), "")
	require.Equal(t, checker.OK, s.Verdict, s.Reasons)
	require.Equal(t, checker.Passed, dueCheckOf(s, harness.RotationStepName).State)
	require.Equal(t, checker.Passed, dueCheckOf(s, harness.PowerLossStepName).State)
}

func TestDataOfAFollowerIsReadBeforeItsRestart(t *testing.T) {
	t.Parallel()
	for _, checks := range []string{"", runs.HistoryChecks} {
		s := runEnding(t, &copies{dropsWrites: true}, checks)
		require.Equal(t, checker.Violated, dueCheckOf(s, runs.HistoryChecks).State, checks)
	}
}

func TestNodeThatCannotLeadFailsBeforeItsRestart(t *testing.T) {
	t.Parallel()
	s := runEnding(t, &copies{cannotLead: true}, "")
	require.Equal(t, checker.FAIL, s.Verdict)
	require.Equal(t, availability.Majority.Title, s.Kind)
	require.Equal(t, harness.RotationStepName, s.FailedIn.Name)
}

func TestWitnessLeavesTheRotationUnexercised(t *testing.T) {
	t.Parallel()
	s := runEnding(t, &copies{isWitness: true}, "")
	require.Equal(t, checker.OK, s.Verdict, s.Reasons)
	require.Contains(t, s.DescribeChecks(),
		"not exercised: leader-rotation (n3 has not led for long enough to serve the keys)")
}

func TestPowerLossFollowsRecentWrites(t *testing.T) {
	t.Parallel()
	s := runEnding(t, &copies{syncInterval: 100 * time.Millisecond}, "")
	require.Equal(t, checker.Violated, dueCheckOf(s, runs.HistoryChecks).State)
}

func TestNemesisBoundsTheEnding(t *testing.T) {
	t.Parallel()
	for families, want := range map[string][]string{
		"all":             {harness.RotationStepName, harness.PowerLossStepName},
		"transfer-leader": {harness.RotationStepName},
		"kill":            {harness.PowerLossStepName},
		"none":            nil,
	} {
		s, err := harness.Run(harness.Config{System: new(copies), Duration: time.Second, Nemesis: families})
		require.NoError(t, err)
		for _, name := range []string{harness.RotationStepName, harness.PowerLossStepName} {
			isOmitted := dueCheckOf(s, name).State == checker.NotExercised
			require.Equal(t, !slices.Contains(want, name), isOmitted, "%s with %s", name, families)
		}
	}
}

func TestWrittenPlanGetsTheEndingOfItsFaults(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		"+1s for 1s pause store(1)":            nil,
		"+1s transfer-leader region(0) to(0)":  {harness.RotationStepName},
		"+1s for 1s kill store(1)":             nil,
		"+1s for 1s kill all":                  {harness.PowerLossStepName},
		"+1s for 1s kill all\nthen power-loss": {harness.PowerLossStepName},
	} {
		plan, err := nemesis.ParsePlan(text)
		require.NoError(t, err)
		names := xslices.Map(harness.WithEnding(plan).Steps, func(step nemesis.Step) string { return step.Name })
		require.ElementsMatch(t, want, names, text)
	}
}
