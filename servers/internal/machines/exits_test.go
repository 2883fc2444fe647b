package machines

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/known"
	"ordeal/internal/testutil"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/serverlog"
	"ordeal/simproc"
	"ordeal/world"
)

// panicOutput has a panic that was recovered, a repeated panic, and the stacks of two goroutines.
const panicOutput = `panic: recovered long ago
serving
panic: index 7 is missing [recovered]
panic: again

goroutine 9 [running]:
go.uber.org/zap/zapcore.CheckWriteAction.OnWrite(0x1?, 0x2?)
zap/zapcore/entry.go:196 +0x54
example.com/db/check.Assert(...)
db/check/check.go:9
example.com/db/wal.(*Log).truncate(0x1)
db/wal/log.go:12 +0x1d

goroutine 1 [select]:
panic({0x1, 0x2})
runtime/panic.go:1 +0x1
main.main()
db/main.go:5 +0x1`

// TestKindsOfExits checks how a server's exit status and output determine the kind and the headline
// of the incident, and whether it counts as a crash.
func TestKindsOfExits(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name     string
		status   string
		output   string
		kind     string
		headline string
		crashed  bool
	}{
		{
			name:     "panic with a stack",
			status:   "exit status 2",
			output:   panicOutput,
			kind:     "panic in example.com/db/wal/log.go:truncate",
			headline: "Panic on n1: index 7 is missing [recovered]",
			crashed:  true,
		},
		{
			name:     "fatal error of the runtime",
			status:   "exit status 2",
			output:   "fatal error: out of 12 pages",
			kind:     "panic: fatal error: out of pages",
			headline: "Panic on n1: fatal error",
			crashed:  true,
		},
		{
			name:     "fatal signal",
			status:   "signal: segmentation fault",
			kind:     "panic: signal: segmentation fault",
			headline: "Unexpected exit of n1 with signal",
			crashed:  true,
		},
		{
			name:     "fatal signal after an ordinary line",
			status:   "signal: segmentation fault",
			output:   "serving on port 7000",
			kind:     "panic: signal: segmentation fault",
			headline: "serving on port 7000",
			crashed:  true,
		},
		{
			name:     "backtrace of the C library",
			status:   "signal: segmentation fault",
			output:   "serving on port 7000\ndb(+0x2ae1) [0x56336ae1]",
			kind:     "panic: signal: segmentation fault",
			headline: "serving on port 7000",
			crashed:  true,
		},
		{
			name:     "failed assertion",
			status:   "signal: aborted",
			output:   "log.c:71: assertion failed in log_append()",
			kind:     "panic: signal: aborted assertion failed in log_append()",
			headline: "log.c:71",
			crashed:  true,
		},
		{
			name:     "fatal error of the server",
			status:   "exit status 1",
			output:   "fatal error: no peers",
			kind:     "exit: exit status 1 fatal error: no peers",
			headline: `log: "fatal error: no peers"`,
		},
		{
			name:     "structured log",
			status:   "exit status 1",
			output:   `{"level":"fatal","msg":"lost log 8f3a","at":"x"}`,
			kind:     "exit: exit status 1 lost log",
			headline: "lost log 8f3a",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			lines := strings.Split(c.output, "\n")
			in, crashed := describeExit("n1", c.status, lines, serverlog.LastWords{Reason: serverlog.LikelyCause(lines)})
			require.Equal(t, c.kind, in.Check)
			require.Equal(t, c.crashed, crashed)
			require.Contains(t, in.Headline, c.headline)
			require.NotContains(t, in.Stack, "main.main")
			require.False(t, known.Circumstances{Name: in.Check}.IsLoss())
		})
	}
}

// faultyBackend accepts disk faults, and reports that they affect calls.
type faultyBackend struct{ backend.Backend }

func (faultyBackend) InjectDiskFault(world.DiskFault) {}
func (faultyBackend) TakeAffectedCalls() uint64       { return 1 }

// exitScenario is a sequence of events before an exit, with the causes that must explain the exit.
type exitScenario struct {
	name  string
	steps []exitStep
	// orderly is the cause of an orderly exit, or "" if it must fail the run.
	orderly string
	// panic is the same for a panic.
	panic string
}

// exitStep is one event of an exitScenario.
type exitStep func(*testing.T, *Machine)

func failDisk(f world.DiskFault) exitStep {
	return func(_ *testing.T, m *Machine) { m.expectDiskFault(f) }
}

func startAgain(_ *testing.T, m *Machine)         { m.resetCauses() }
func serveOnHealthyDisk(_ *testing.T, m *Machine) { m.diskError = "" }
func losePower(_ *testing.T, m *Machine)          { m.recordPowerLoss() }
func stopGracefully(_ *testing.T, m *Machine)     { m.expectOrderlyExit("stop") }
func damageFiles(_ *testing.T, m *Machine)        { m.expectExitsUntilWiped("damage") }
func wipeFiles(t *testing.T, m *Machine)          { require.NoError(t, m.wipe()) }
func markNotServed(_ *testing.T, m *Machine)      { m.served.Store(false) }
func markNotReady(_ *testing.T, m *Machine)       { m.cluster.ready.Store(false) }

func jumpClockWhileDown(by time.Duration) exitStep {
	return func(t *testing.T, m *Machine) {
		err := clocks{m.cluster}.JumpWallClock(world.NodeID(m.ID), by)
		require.Error(t, err, "no process observes the jump")
	}
}

var exitScenarios = []exitScenario{
	{name: "no fault"},
	{name: "slow disk", steps: []exitStep{failDisk(world.DiskFault{Slow: time.Second})}},
	{
		name:    "full disk",
		steps:   []exitStep{failDisk(world.DiskFault{Full: true})},
		orderly: "disk error",
		panic:   "disk error",
	},
	{
		name:    "next start",
		steps:   []exitStep{failDisk(world.DiskFault{Full: true}), startAgain},
		orderly: "disk error",
		panic:   "disk error",
	},
	{name: "recovered", steps: []exitStep{failDisk(world.DiskFault{Fails: true}), startAgain, serveOnHealthyDisk}},
	{
		name:    "lost sync",
		steps:   []exitStep{failDisk(world.DiskFault{Fails: true}), startAgain, serveOnHealthyDisk, losePower},
		orderly: "failed sync and power loss",
		panic:   "failed sync and power loss",
	},
	{name: "graceful stop", steps: []exitStep{stopGracefully}, orderly: "stop"},
	{name: "earlier stop", steps: []exitStep{stopGracefully, startAgain}},
	{name: "wrong clock", steps: []exitStep{jumpClockWhileDown(time.Hour), startAgain}, orderly: "clock jump"},
	{name: "tiny jump", steps: []exitStep{jumpClockWhileDown(time.Millisecond)}},
	{name: "damage", steps: []exitStep{damageFiles, startAgain}, orderly: "damage", panic: "damage"},
	{name: "wiped", steps: []exitStep{damageFiles, wipeFiles}},
	{name: "starting", steps: []exitStep{markNotServed}, orderly: "failed start"},
	{name: "not ready", steps: []exitStep{markNotReady}, orderly: "first start"},
}

// TestCausesOfExits checks which faults explain an orderly exit and a panic of a node that has
// served.
func TestCausesOfExits(t *testing.T) {
	t.Parallel()
	for _, c := range exitScenarios {
		t.Run(c.name, func(t *testing.T) {
			s, m := newScriptSystem(t, &scriptAdapter{}) // it starts no process
			m.served.Store(true)
			for _, step := range c.steps {
				step(t, m)
			}

			m.log.Print("panic: boom")
			m.classifyExit("exit status 1", false /* killed */)
			m.classifyExit("signal: killed", true /* killed */)
			m.classifyExit(goPanicStatus, true /* killed */) // just before a kill

			all := s.Supervisor.incidentsOfNodes(nil)
			require.Len(t, all, 2)
			require.Equal(t, c.orderly, all[0].cause, "orderly exit")
			require.Equal(t, c.panic, all[1].cause, "panic")
		})
	}
}

func TestFaultExplainsOrderlyExitWithServices(t *testing.T) {
	t.Parallel()
	s, m := newScriptSystem(t, &scriptAdapter{helpers: oneService})
	m.served.Store(true)
	m.classifyExit("exit status 1", false)
	m.classifyExit("signal: aborted", false)
	require.Empty(t, s.Supervisor.incidentsOfNodes(nil)[0].cause)
	require.Empty(t, s.Supervisor.incidentsOfNodes([]world.FaultRecord{{Fault: "split region(1)"}})[0].cause)

	store, service := world.NodeID(m.ID), world.NodeID(s.services()[0].ID)
	for _, c := range []struct {
		impairment world.Impairment
		upgrades   bool
		excuses    bool
	}{
		{impairment: world.Impairment{Kind: world.NodeDown, Node: store}, excuses: true},
		{impairment: world.Impairment{Kind: world.NodeDown, Node: store}, upgrades: true},
		{impairment: world.Impairment{Kind: world.NodeDown, Node: service}, upgrades: true, excuses: true},
		{impairment: world.Impairment{Kind: world.NodeDown, FromS: -60, ToS: -59}},
		{impairment: world.Impairment{Kind: world.ClientImpaired}},
		{impairment: world.Impairment{Kind: world.NodeSlowed, Bounded: true, DelayS: 0.3, Mild: true}},
		{impairment: world.Impairment{Kind: world.NodeSlowed, Bounded: true, DelayS: 1}, excuses: true},
		{impairment: world.Impairment{Kind: world.DiskImpaired, Bounded: true, DelayS: 0.001}},
		{impairment: world.Impairment{Kind: world.ClockChanged, Bounded: true, DelayS: 0.001}},
		{impairment: world.Impairment{Kind: world.NodePaused, FromS: -0.001}},
		{impairment: world.Impairment{Kind: world.NodePaused, FromS: -1}, excuses: true},
	} {
		faults := recordWith(c.impairment)
		faults[0].ChangesVersion = c.upgrades
		all := s.Supervisor.incidentsOfNodes(faults)
		require.Equal(t, c.excuses, all[0].cause != "", "%+v", c)
		require.Empty(t, all[1].cause, "nothing explains the crash")
	}
}

// recordWith returns a record with one impairment.
func recordWith(i world.Impairment) []world.FaultRecord {
	return []world.FaultRecord{{Impairments: []world.Impairment{i}}}
}

func TestHaltedWorkExplainsExitOfWatchdog(t *testing.T) {
	t.Parallel()
	s, m := newScriptSystem(t, &scriptAdapter{})
	m.served.Store(true)
	m.classifyExit("exit status 1", false /* killed */)
	m.classifyExit("signal: aborted", false /* killed */)
	const goroutine, disk = world.NodeDisturbed, world.DiskImpaired
	for name, c := range map[string]struct {
		halted world.Impairment
		cause  string
	}{
		"held":        {halted: world.Impairment{Kind: goroutine, Node: 1, FromS: -3}, cause: "held goroutine"},
		"other node":  {halted: world.Impairment{Kind: goroutine, Node: 2, FromS: -3}},
		"just held":   {halted: world.Impairment{Kind: goroutine, Node: 1, FromS: -0.1}},
		"released":    {halted: world.Impairment{Kind: goroutine, Node: 1, FromS: -3, ToS: -0.001}},
		"stall":       {halted: world.Impairment{Kind: disk, Node: 1, FromS: -3, ToS: -1}, cause: "disk stall"},
		"brief stall": {halted: world.Impairment{Kind: disk, Node: 1, FromS: -1.001, ToS: -1}},
		"old stall":   {halted: world.Impairment{Kind: disk, Node: 1, FromS: -3600, ToS: -3500}},
		"later stall": {halted: world.Impairment{Kind: disk, Node: 1, FromS: 1, ToS: 5}},
	} {
		c.halted.Origin, c.halted.Halts = m.incidents[0].At, true
		all := s.Supervisor.incidentsOfNodes(recordWith(c.halted))
		require.Equal(t, c.cause, all[0].cause, name)
		require.Empty(t, all[1].cause, name)
	}
}

func TestHungNodeIsNoPass(t *testing.T) {
	t.Parallel()
	s, m := newScriptSystem(t, &scriptAdapter{})
	m.classifyExit("exit status 1", false /* killed */)
	require.NoError(t, s.Supervisor.CheckHangs())
	m.classifyExit(simproc.HungStatus, false /* killed */)
	require.Error(t, s.Supervisor.CheckHangs())
}

func TestSurvivorOfDiskErrorsIsRestarted(t *testing.T) {
	testutil.OnlyLinux(t)
	s, m := newScriptSystem(t, &scriptAdapter{script: "exec sleep 600"})
	m.backend = faultyBackend{m.backend}
	require.NoError(t, m.Start())
	for _, f := range []world.DiskFault{{Stalls: true}, {Full: true}, {Slow: time.Second}} {
		before := m.run
		m.injectDiskFault(f)
		m.injectDiskFault(world.DiskFault{})
		require.Equal(t, f.Full, len(s.Processes().Survivors()) == 1)
		s.Processes().RestartSurvivors()
		require.True(t, m.IsUp())
		require.Equal(t, f.Full, m.run != before)
	}
	found, explained := s.Supervisor.Incidents(nil)
	require.Empty(t, found)
	require.Equal(t, map[string]int{"restart (disk error)": 1}, explained)
}

func TestSurvivorOfDiskErrorsKeepsRunningUntilTheHealing(t *testing.T) {
	testutil.OnlyLinux(t)
	s, m := newScriptSystem(t, &scriptAdapter{script: "exec sleep 600"})
	m.backend = faultyBackend{m.backend}
	require.NoError(t, m.Start())
	before := m.run
	m.injectDiskFault(world.DiskFault{NoDescriptors: true})
	m.injectDiskFault(world.DiskFault{})
	require.Same(t, before, m.run)
	require.Len(t, s.Excuses(), 1)
	require.Zero(t, s.Excuses()[0].To)

	s.Processes().RestartSurvivors()
	require.NotSame(t, before, m.run, "it is restarted when the faults end")
	require.Positive(t, s.Excuses()[0].To, "the restart ends its excuse")
}

// TestAssertions checks which records of the Antithesis SDK become incidents, and how often each
// assertion counts as checked. Records without a file come from the SDK itself and are ignored.
func TestAssertions(t *testing.T) {
	testutil.OnlyLinux(t)
	a := &scriptAdapter{}
	for _, line := range []struct {
		message   string
		display   string
		class     string
		hit       bool
		condition bool
		file      string
	}{
		{message: "held", display: "Always", class: "always", hit: true, condition: true, file: "a.go"},
		{message: "broken", display: "Always", class: "always", hit: true, file: "a.go"},
		{message: "reached", display: "Unreachable", class: "reachability", hit: true, file: "a.go"},
		{message: "declared", display: "Unreachable", class: "reachability", file: "a.go"},
		{message: "not yet", display: "Sometimes", class: "sometimes", hit: true, file: "a.go"},
		{message: "of the SDK", display: "Always", class: "always", hit: true},
	} {
		const format = `{"antithesis_assert":{"message":%q,"display_type":%q,"assert_type":%q,` +
			`"hit":%v,"condition":%v,"location":{"file":%q}}}`
		text := fmt.Sprintf(format, line.message, line.display, line.class, line.hit, line.condition, line.file)
		a.script += fmt.Sprintf("echo '%s' >>$%s\n", text, assertionsVariable)
	}

	// The script runs twice, the second time with damaged files.
	s, m := newScriptSystem(t, a)
	for _, damage := range []string{"", "damage"} {
		m.expectExitsUntilWiped(damage)
		require.NoError(t, m.Start())
		<-m.run.exited
	}

	found, explained := s.Supervisor.Incidents(nil)
	checks := s.Supervisor.Assertions()
	var got []string
	for _, v := range found {
		got = append(got, v.Check)
	}
	require.Equal(t, []string{`assertion "broken"`, `assertion "reached"`}, got)
	require.Equal(t, map[string]int{
		"exit (failed start)":          1,
		`assertion "broken" (damage)`:  1,
		`assertion "reached" (damage)`: 1,
		"exit (damage)":                1,
	}, explained)
	require.False(t, known.Circumstances{Name: got[0]}.IsLoss())

	type count struct {
		title string
		times uint64
	}
	var counts []count
	for _, c := range checks {
		counts = append(counts, count{title: c.Title, times: c.Times})
	}
	require.Equal(t, []count{
		{title: `assertion "broken"`, times: 2},
		{title: `assertion "held"`, times: 2},
		{title: `assertion "not yet"`, times: 0},
	}, counts)
}

// TestPanicEndsAtTheSecondGoroutine uses the forms that the header of a goroutine can have.
func TestPanicEndsAtTheSecondGoroutine(t *testing.T) {
	t.Parallel()
	for _, header := range []string{
		"goroutine 9 [running]:",
		`goroutine 9 [running, synctest bubble 1] {path: "/a b"}:`,
		"goroutine 9 gp=0xc000002380 m=0 mp=0x5a7e40 [running] {job: 7}:",
	} {
		first := []string{"panic: boom", "goroutine 1 of the pool has failed", header, "main.f()"}
		require.Equal(t, first, panicLines(append(first, header, "main.g()")), header)
	}
}
