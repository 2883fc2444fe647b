package process

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/nemesis"
	"ordeal/world"
)

func TestKindsOfExits(t *testing.T) {
	t.Parallel()
	const trace = `panic: recovered long ago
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
	for _, c := range []struct {
		status, output, kind, headline string
		crashed                        bool
	}{
		{"exit status 2", trace, "panic in example.com/db/wal/log.go:truncate", "Panic on n1: index 7 is missing [recovered]", true},
		{"exit status 2", "fatal error: out of 12 pages", "panic: fatal error: out of pages", "Panic on n1: fatal error", true},
		{"signal: segmentation fault", "", "panic: signal: segmentation fault", "Unexpected exit of n1 with signal", true},
		{"exit status 1", "fatal error: no peers", "exit: exit status 1 fatal error: no peers", `log: "fatal error: no peers"`, false},
		{"exit status 1", `{"level":"fatal","msg":"lost log 8f3a","at":"x"}`, "exit: exit status 1 lost log", "lost log 8f3a", false},
	} {
		lines := strings.Split(c.output, "\n")
		in, crashed := describeExit("n1", c.status, lines, lines)
		require.Equal(t, []any{c.kind, c.crashed}, []any{in.Kind, crashed})
		require.Contains(t, in.Headline, c.headline)
		require.NotContains(t, in.Stack, "main.main")
		require.False(t, Failure{Name: in.Kind}.IsLoss())
	}
}

// faultyBackend accepts disk faults, and reports that they affect calls.
type faultyBackend struct{ backend }

func (faultyBackend) injectDiskFault(world.DiskFault) {}
func (faultyBackend) heal(world.DiskFault) uint64     { return 1 }

// TestCausesOfExits checks which faults explain an orderly exit and a panic of a node that has served.
func TestCausesOfExits(t *testing.T) {
	t.Parallel()
	disk := func(f world.DiskFault) func(*machine) { return func(m *machine) { m.expectDiskFault(f) } }
	recovered := func(m *machine) { m.expectDiskFault(world.DiskFault{Fails: true}); m.resetCauses(); m.diskError = "" }
	for name, c := range map[string]struct {
		fault          func(*machine)
		orderly, panic string
	}{
		"no fault":      {func(*machine) {}, "", ""},
		"slow disk":     {disk(world.DiskFault{Slow: time.Second}), "", ""},
		"stalled disk":  {disk(world.DiskFault{Stalls: true}), "disk stall", ""},
		"full disk":     {disk(world.DiskFault{Full: true}), "disk error", "disk error"},
		"next start":    {func(m *machine) { disk(world.DiskFault{Full: true})(m); m.resetCauses() }, "disk error", "disk error"},
		"recovered":     {recovered, "", ""},
		"lost sync":     {func(m *machine) { recovered(m); m.sys.powerLost.Store(true) }, "failed sync and power loss", "failed sync and power loss"},
		"graceful stop": {func(m *machine) { m.expectOrderlyExit("stop") }, "stop", ""},
		"earlier stop":  {func(m *machine) { m.expectOrderlyExit("stop"); m.resetCauses() }, "", ""},
		"wrong clock":   {func(m *machine) { require.Error(t, m.jumpClock(time.Hour)); m.resetCauses() }, "clock jump", ""}, // the node is down
		"damage":        {func(m *machine) { m.expectExitsUntilWiped("damage"); m.resetCauses() }, "damage", "damage"},
		"wiped":         {func(m *machine) { m.expectExitsUntilWiped("damage"); require.NoError(t, m.wipe()) }, "", ""},
		"starting":      {func(m *machine) { m.served.Store(false) }, "failed start", ""},
		"not ready":     {func(m *machine) { m.sys.ready.Store(false) }, "first start", "first start"},
	} {
		s, m := newScriptSystem(t, &scriptAdapter{}) // it starts no process
		m.served.Store(true)
		c.fault(m)
		m.log.print("panic: boom")
		m.classifyExit("exit status 1", false)
		m.classifyExit("signal: killed", true)
		m.classifyExit(goPanicStatus, true) // just before a kill
		all, _ := s.Incidents(nil)
		require.Len(t, all, 2, name)
		require.Equal(t, []string{c.orderly, c.panic}, []string{all[0].Cause, all[1].Cause}, name)
	}
}

func TestFaultExplainsOrderlyExitWithServices(t *testing.T) {
	t.Parallel()
	s, m := newScriptSystem(t, &scriptAdapter{})
	service, err := s.newMachine(&Node{ID: 2, Name: "s3", Role: nemesis.RolePD, Dir: t.TempDir()}, t.TempDir(), m.log.now)
	require.NoError(t, err)
	s.nodes = append(s.nodes, service)
	m.served.Store(true)
	m.classifyExit("exit status 1", false)
	m.classifyExit("signal: aborted", false)
	quiet, _ := s.Incidents(nil)
	faulted, _ := s.Incidents([]harness.Fault{{}})
	upgraded, _ := s.Incidents([]harness.Fault{{Kind: upgradeFamily, Fault: "upgrade store(2)"}})
	require.Empty(t, upgraded[0].Cause)
	require.Empty(t, quiet[0].Cause)
	require.NotEmpty(t, faulted[0].Cause)
	require.Empty(t, faulted[1].Cause)
}

func TestSurvivorOfDiskErrorsIsRestarted(t *testing.T) {
	s, m := newScriptSystem(t, &scriptAdapter{script: "exec sleep 600"})
	m.backend = faultyBackend{m.backend}
	require.NoError(t, m.start())
	for _, f := range []world.DiskFault{{Stalls: true}, {Full: true}, {Slow: time.Second}} {
		before := m.run
		m.injectDiskFault(f)
		m.healDisk()
		require.True(t, m.isUp())
		require.Equal(t, f.Full, m.run != before)
	}
	all, _ := s.Incidents(nil)
	require.Equal(t, []harness.Incident{{At: all[0].At, Kind: "restart", Cause: "disk error"}}, all)
}

func TestAssertions(t *testing.T) {
	a := &scriptAdapter{}
	for _, fields := range [][]any{
		{"held", "Always", "always", true, true, "a.go"}, {"broken", "Always", "always", true, false, "a.go"},
		{"reached", "Unreachable", "reachability", true, false, "a.go"}, {"declared", "Unreachable", "reachability", false, false, "a.go"},
		{"not yet", "Sometimes", "sometimes", true, false, "a.go"}, {"of the SDK", "Always", "always", true, false, ""},
	} {
		a.script += fmt.Sprintf(`echo '{"antithesis_assert":{"message":%q,"display_type":%q,"assert_type":%q,"hit":%v,"condition":%v,`+
			`"location":{"file":%q}}}' >>$`+assertionsVariable+"\n", fields...)
	}
	s, m := newScriptSystem(t, a)
	for _, damage := range []string{"", "damage"} {
		m.expectExitsUntilWiped(damage)
		require.NoError(t, m.start())
		<-m.run.exited
	}
	incidents, checks := s.Incidents(nil)
	var got []string
	for _, in := range incidents {
		got = append(got, in.Kind+"/"+in.Cause)
	}
	for _, c := range checks {
		got = append(got, fmt.Sprint(c.Title, c.Times))
	}
	require.Equal(t, []string{
		`assertion "broken"/`, `assertion "reached"/`, "exit/failed start", `assertion "broken"/damage`, `assertion "reached"/damage`, "exit/damage",
		`assertion "broken"2`, `assertion "declared"0`, `assertion "held"2`, `assertion "not yet"0`, `assertion "reached"2`,
	}, got)
	require.False(t, Failure{Name: incidents[0].Kind}.IsLoss())
}
