package catalog_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// processTarget is a fake target with the capabilities that only real processes have. Its nodes start
// serving after a fixed startup time.
type processTarget struct {
	bareTarget
	idleClients
	fakeDamage
	startupTime time.Duration
	started     map[world.NodeID]world.Time
	exited      []world.NodeID
	messages    fakeMessages
	held        world.NodeID
}

func newProcessTarget(nodes int) *processTarget {
	return &processTarget{bareTarget: bareTarget{newFake(nodes)}, startupTime: time.Second,
		started: map[world.NodeID]world.Time{}}
}

func (s *processTarget) SetTraits(traits *target.Traits) { traits.Election = 2 * time.Second }

func (s *processTarget) Leader() world.NodeID { return 2 }

func (s *processTarget) Exited() []world.NodeID { return s.exited }

func (s *processTarget) AdminCommands() []string { return []string{"compact", "defragment"} }

func (s *processTarget) Serves(p world.Proc, n world.NodeID) bool {
	return s.Up(n) && (s.started[n] == 0 || p.Now() >= s.started[n].Add(s.startupTime))
}

func (s *processTarget) Restart(n world.NodeID) error {
	s.started[n] = s.f.p.now
	s.exited = slices.DeleteFunc(s.exited, func(o world.NodeID) bool { return o == n })
	return s.f.Restart(n)
}

func (s *processTarget) Kill(n world.NodeID) error {
	s.f.recordCall("kill %d", n)
	s.f.down[n] = true
	return nil
}

func (s *processTarget) StopGracefully(nodes []world.NodeID) (killed []world.NodeID, err error) {
	for _, n := range nodes {
		s.f.recordCall("stop %d", n)
		s.f.down[n] = true
	}
	return nil, nil
}

func (s *processTarget) Delay(from, to world.NodeID, late time.Duration) {
	s.messages.Delay(from, to, late)
}

func (s *processTarget) MessagesDelayed(from, to world.NodeID) uint64 {
	return s.messages.MessagesDelayed(from, to)
}

func (*processTarget) Survivors() []world.NodeID { return nil }

func (*processTarget) RestartSurvivors() {}

func (s *processTarget) Blackout(nodes []world.NodeID, _ bool) (sum target.LostWrites, err error) {
	_, err = fault.ForEachNode(s, nodes, "crash", func(n world.NodeID) error {
		lost, err := s.Crash(n)
		sum = fault.AddLosses(sum, lost)
		return err
	})
	return sum, err
}

func (*processTarget) StartTargetedCommands([]world.NodeID, string, target.CommandEvent) func() (uint64, string) {
	return func() (uint64, string) { return 1, "node1" }
}

func (s *processTarget) RunAdminCommand(_ world.Proc, n world.NodeID, name string) error {
	s.f.recordCall("%s %d", name, n)
	return s.f.adminErr
}

func (s *processTarget) ReplaceMember(_ world.Proc, n world.NodeID) error {
	s.f.recordCall("renew %d", n)
	s.started[n] = s.f.p.now
	return s.f.adminErr
}

func (s *processTarget) JumpWallClock(n world.NodeID, by time.Duration) error {
	s.f.recordCall("clock %d by %v", n, by)
	return nil
}

func (*processTarget) CanHold() bool { return true }

func (s *processTarget) Hold(of world.NodeID) { s.held = of }

func (s *processTarget) Follow() { s.f.recordCall("follow") }

func (s *processTarget) Release() uint64 {
	if s.held == 0 {
		return 0
	}
	s.held = 0
	return 7
}

func TestProcessFaults(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		text, want string
		calls      []string
	}{
		{"+1s for 1s kill leader(0) process", "process of node2 killed; node2 restarted", []string{"kill 2", "restart 2"}},
		{"+1s admin-command compact all", "ran compact on node1 node2 node3", []string{"compact 1", "compact 2", "compact 3"}},
		{"+1s replace-member leader(0)", "node2 was wiped and added back as a new member", []string{"renew 2"}},
		{"+1s clock store(3) jump(3600s)", "clock of node3 jumped by 3600.000s", []string{"clock 3 by 1h0m0s"}},
		{"+1s clock store(3) back(0.020s)", "clock of node3 went back by 0.020s", []string{"clock 3 by -20ms"}},
		{"+1s for 3s delayed-leader first(0.9s) others(1.5s) heard(4s) times(2)",
			"node2 delayed; 7 reads of keys written by other clients; node2 delayed; 7 reads of keys written by other clients; 18 messages delayed",
			[]string{"follow", "follow"}},
	} {
		s := newProcessTarget(3)
		records := runOn(t, s.f, c.text, s)
		require.Equal(t, c.want, records[0].Evidence, "%v", records[0])
		require.True(t, records[0].TookEffect)
		require.Equal(t, c.calls, s.f.calls)
		require.Empty(t, s.messages.delays)
		require.Zero(t, s.held)
	}
}

// TestDelayedLeader checks the delay on each link, and that a different follower is first in each
// round.
func TestDelayedLeader(t *testing.T) {
	t.Parallel()
	s := newProcessTarget(3)
	f := catalog.DelayedLeader{First: time.Second, Others: 2 * time.Second, Heard: 4 * time.Second, Times: 1}
	tb := fault.NewTable(s, s.f.p.Now)
	err := applyIn(tb, s.f.p, s, f)
	require.NoError(t, err)
	require.Equal(t, map[[2]world.NodeID]time.Duration{
		{1, 2}: f.First, {3, 2}: f.Others, {2, 1}: f.Heard, {2, 3}: f.Heard, {1, 3}: catalog.IdleLinkDelay, {3, 1}: catalog.IdleLinkDelay}, s.messages.delays)
	require.Equal(t, world.NodeID(2), s.held)
	f.Times = 2
	_, err = nemesis.HealAll(s.f.p, s, tb)
	require.NoError(t, err)
	err = applyIn(tb, s.f.p, s, f)
	require.NoError(t, err)
	require.Equal(t, f.First, s.messages.delays[[2]world.NodeID{3, 2}])

	_, err = nemesis.HealAll(s.f.p, s, tb)
	require.NoError(t, err)
	require.Empty(t, s.messages.delays)
	require.Zero(t, s.held)

	r, err := nemesis.Apply(s.f.p, newProcessTarget(2), f)
	require.NoError(t, err)
	require.Contains(t, r.Skipped, "fewer than two followers")
}

// TestReplaceMemberKeepsQuorum checks that a member is replaced only if that is the cluster's sole
// failure.
func TestReplaceMemberKeepsQuorum(t *testing.T) {
	t.Parallel()
	renew := func(s *processTarget) string {
		return runOn(t, s.f, "+1s replace-member store(1)", s)[0].Skipped
	}
	require.Contains(t, renew(newProcessTarget(1)), "cluster has too few voters (1)")
	require.Contains(t, renew(newProcessTarget(2)), "cluster has too few voters (2)")
	s := newProcessTarget(3)
	s.f.down[3] = true
	require.Contains(t, renew(s), "node3 is not serving")
	delete(s.f.down, 3)
	s.started[3] = s.f.p.now.Add(time.Hour)
	require.Contains(t, renew(s), "node3 is not serving")
	require.Empty(t, s.f.calls)
}

// TestRollingRestartWaits checks that a rolling restart takes down the next node only after the
// previous one is serving.
func TestRollingRestartWaits(t *testing.T) {
	t.Parallel()
	s := newProcessTarget(3)
	s.startupTime = 5 * time.Second
	r := runOn(t, s.f, "+1s restart rolling all", s)[0]
	require.Equal(t, "node1 node2 node3 restarted, 6 commits lost", r.Evidence)
	require.Greater(t, r.To().Sub(r.From()), 15*time.Second)

	s = newProcessTarget(3)
	s.startupTime = time.Hour
	r = runOn(t, s.f, "+1s restart rolling all", s)[0]
	require.Contains(t, r.Evidence, "node1 is not serving 20s after its restart")
	require.True(t, s.Up(2) && s.started[2] == 0, "the remaining stores are not restarted")
}

// TestExitedNodesAreRestarted checks that a process which exits on its own is restarted, but not while a
// disk fault may be the cause.
func TestExitedNodesAreRestarted(t *testing.T) {
	t.Parallel()
	s := newProcessTarget(3)
	s.exited, s.f.down[1] = []world.NodeID{1}, true
	runOn(t, s.f, "+2s admin-command compact store(2)", s)
	require.Equal(t, []string{"restart 1", "compact 2"}, s.f.calls)

	s = newProcessTarget(3)
	s.exited = []world.NodeID{1}
	system := struct {
		*processTarget
		target.Disks
	}{s, s.f}
	runOn(t, s.f, "+0s for 3s disk store(1) fails\n+1s admin-command compact store(2)", system)
	require.Equal(t, []string{"disk fault 1", "compact 2", "restart 1"}, s.f.calls)
}

func TestUnknownAndRefusedCommands(t *testing.T) {
	t.Parallel()
	s := newProcessTarget(3)
	require.Contains(t, runOn(t, s.f, "+1s admin-command wash all", s)[0].Skipped, "unknown command wash (valid: compact, defragment)")
	s.f.adminErr = errors.New("too busy")
	r := runOn(t, s.f, "+1s admin-command compact store(1)", s)[0]
	require.Contains(t, r.Evidence, "compact on node1: too busy")
	require.False(t, r.TookEffect)
}

// TestGenerateLeaseFaults checks that, if clients hold leases, a run starts with long, non-overlapping
// faults of the enabled families.
func TestGenerateLeaseFaults(t *testing.T) {
	t.Parallel()
	opts := fault.OptionsFor(slowTarget{newFake(3), 2 * time.Second})
	opts.Lease = 2 * time.Second
	// The selections name variants, so that a new variant does not change these schedules.
	for asked, want := range map[string][]string{
		"disk/device,partition/store,pause/node": {"disk/device", "partition/store", "pause/node"},
		"pause/node,kill/store":                  {"pause/node", "pause/node", "pause/node"},
	} {
		families, err := nemesis.ParseSelection(asked)
		require.NoError(t, err)
		s := withoutInterruptions(generate.Schedule(rand.New(rand.NewPCG(1, 1)), families, time.Minute, 3, opts))
		for i, family := range want {
			require.Equal(t, family, fault.VariantOf(s[i].Fault))
			require.Greater(t, s[i].For, 2*opts.Lease)
			for _, later := range s[i+1:] {
				require.Greater(t, later.At, s[i].At+s[i].For)
			}
		}
	}
}

// TestGenerateForProcesses checks that schedules for real processes are valid, and that their
// process-only faults are unavailable to simulated systems.
func TestGenerateForProcesses(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for seed := range uint64(200) {
		s := newProcessTarget(3)
		schedule := GenerateFor(rand.New(rand.NewPCG(seed, 1)), nemesis.All(), time.Minute, s)
		for _, r := range nemesis.Run(s.f.p, s, schedule, 2*time.Minute, nil) {
			require.NotContains(t, r.Skipped, "not available")
			seen[r.Variant] = true
			switch f := schedule[r.Entry].Fault.(type) {
			case catalog.Kill:
				seen["process"] = seen["process"] || f.Process
				seen["power"] = seen["power"] || !f.Process && !f.Graceful
			case catalog.ClockSkew:
				seen[fmt.Sprintf("back %v", f.Back > 0)] = true
				require.LessOrEqual(t, f.Jump+f.Back, time.Hour)
			}
		}
		_, err := healAll(s.f.p, s)
		require.NoError(t, err)
		require.Empty(t, s.f.down)
		require.Empty(t, s.messages.delays)
	}
	for _, what := range []string{"deposed-leader/delayed", "admin/command", "member/replace", "clock/strobe", "process", "power", "back true", "back false"} {
		require.True(t, seen[what], what)
	}
	for _, name := range []string{"deposed-leader/delayed", "admin/command", "member/replace", "clock/strobe"} {
		family, err := nemesis.ParseSelection(name)
		require.NoError(t, err)
		require.Contains(t, family.Variants()[0].Unavailable(5, fault.Options{}), "not available here: simulated systems do not support")
		require.Contains(t, family.Variants()[0].Unavailable(5, fault.OptionsFor(newFake(5))), "not available here: this system does not support")
	}
}

// fixedLeaderTarget is a slow system whose leader is not replaced when it is isolated, as when a
// coordinator that still reaches the leader chooses it.
type fixedLeaderTarget struct {
	*fakeTarget
	election time.Duration
}

func (t fixedLeaderTarget) SetTraits(traits *target.Traits) { traits.Election = t.election }

// TestFaultsEndSoonAfterTheRun checks that no wait or duration keeps a fault active for long after
// the end of the run.
func TestFaultsEndSoonAfterTheRun(t *testing.T) {
	t.Parallel()
	const tail = "+1s for 1s deposed-leader tail region(0) clients=0x1 after 0.010s"
	for _, c := range []struct {
		text     string
		election time.Duration
		want     string
	}{
		{tail, 6 * time.Second, "no new leader was elected"},
		{tail, time.Minute, "interrupted 20s after the end of the run"},
		{"+1s restart loop store(1) times(8)", time.Hour, "interrupted 20s after the end of the run; s1 restarted"},
		{"+1s for 100s kill store(1)", time.Second, "s1 restarted"},
	} {
		f := newFake(3)
		s, err := nemesis.ParseSchedule(c.text)
		require.NoError(t, err)
		records := nemesis.Run(f.p, fixedLeaderTarget{f, c.election}, s, 10*time.Second, nil)
		require.LessOrEqual(t, f.p.now, at(30*time.Second), c.text)
		require.Contains(t, records[0].Evidence, c.want)
		require.False(t, records[0].Active)
		require.Empty(t, f.cuts)
		require.Empty(t, f.down)
	}
}

func TestInterruptedRestartHasTakenEffect(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	s, err := nemesis.ParseSchedule("+1s restart loop store(1) times(8)")
	require.NoError(t, err)
	r := nemesis.Run(f.p, fixedLeaderTarget{f, 2 * time.Minute}, s, 10*time.Second, nil)[0]
	require.Equal(t, "interrupted 20s after the end of the run", r.Evidence, "the healing had nothing to undo")
	require.True(t, r.TookEffect)
}

// TestFaultIsDatedAfterItsWait checks the time of faults that first wait for the system to serve.
func TestFaultIsDatedAfterItsWait(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]time.Duration{
		"kill all": 3*time.Second + catalog.WorkloadDuration,
		"delayed-leader first(0.9s) others(1.5s) heard(4s) times(1)": 3 * time.Second,
	} {
		s := newProcessTarget(3)
		s.started[1] = at(2 * time.Second) // serves a second later
		require.Equal(t, at(want), runOn(t, s.f, "+1s for 1s "+fault, s)[0].From(), fault)
	}
}
