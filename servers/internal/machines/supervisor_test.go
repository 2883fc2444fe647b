package machines

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/internal/testutil"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/backend"
	"ordeal/servers/internal/fake"
	"ordeal/servers/internal/network"
	"ordeal/servers/internal/serverlog"
	"ordeal/workloads"
	"ordeal/world"
)

// scriptAdapter runs a shell script as each node, and never reports a node as serving.
type scriptAdapter struct {
	servers.Adapter
	script  string
	helpers []servers.Helper
}

func (a *scriptAdapter) Helpers(int) []servers.Helper { return a.helpers }

func (a *scriptAdapter) Command(*servers.Node) (*exec.Cmd, error) {
	return exec.Command("/bin/sh", "-c", a.script), nil
}

func (*scriptAdapter) Ready(context.Context, *servers.Node) error { return errors.New("no quorum") }

// newScriptSystem returns a system with one store that is past its startup. Each reading of its
// clock is later than the previous one.
//
// The test must not be parallel: starting a node briefly marks this whole process, so the children
// of other tests would join the node's family and be killed with it.
func newScriptSystem(t *testing.T, a *scriptAdapter) (*Cluster, *Machine) {
	var clock atomic.Int64
	now := func() world.Time { return world.Time(clock.Add(1)) }
	s := prepare(t, Config{Adapter: a, Nodes: 1, Network: network.NewPlain}, now)
	s.ready.Store(true)
	return s, s.nodes[0]
}

// oneService is a service named s3.
var oneService = []servers.Helper{{Name: "s3", Role: target.RolePD}}

func TestDiagnoseShowsFirstFailedStart(t *testing.T) {
	testutil.OnlyLinux(t)
	a := &scriptAdapter{}
	s, m := newScriptSystem(t, a)
	for i, script := range []string{
		"echo fatal: disk is full; while [ ! -e served ]; do sleep 0.01; done; exit 2",
		"echo Error: log is corrupt; echo Usage:; seq 300; exit 1",
		"echo fatal: lock file exists; exit 3",
	} {
		a.script = script
		require.NoError(t, m.Start())
		if i == 0 {
			m.served.Store(true)
			require.NoError(t, os.WriteFile(filepath.Join(m.Dir, "served"), nil, 0o644))
		}
		<-m.run.exited
	}
	diagnosis := s.Supervisor.Diagnose()
	cause, events := diagnosis.Cause, diagnosis.Events
	require.Equal(t, `n1 exited 2 times in a row, first with exit status 1, log: "Error: log is corrupt"`, cause)
	line := m.log.Since(2)[0]
	require.Equal(t, "Error: log is corrupt", line.Text)
	require.Equal(t, line.At-1, events[0].At, "time of the start")
	require.Equal(t, line.At, events[1].At, "time of the failure")
}

func TestSuperviseBacksOffInCrashLoop(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	s, m := newScriptSystem(t, &scriptAdapter{script: "exit 1"})
	require.NoError(t, m.Start())
	first := m.run
	<-first.exited

	m.lastExits.Store(&exitHistory{consecutive: backoffExits, last: time.Now()})
	require.True(t, s.Supervisor.Supervise())
	require.Same(t, first, m.run)

	m.lastExits.Store(&exitHistory{consecutive: backoffExits, last: time.Now().Add(-crashLoopBackoff)})
	require.True(t, s.Supervisor.Supervise())
	require.NotSame(t, first, m.run)
	<-m.run.exited
}

// TestDiagnoseNamesService checks that a service that keeps exiting is named first, although it
// counts as serving whenever it runs.
func TestDiagnoseNamesService(t *testing.T) {
	testutil.OnlyLinux(t)
	s, _ := newScriptSystem(t, &scriptAdapter{script: "echo fatal: no bucket; exit 1", helpers: oneService})
	service := s.nodes[1]
	for range 2 {
		require.NoError(t, service.Start())
		<-service.run.exited
		service.lastExits.Load().consecutive = 0 // as after a successful probe
	}
	cause := s.Supervisor.Diagnose().Cause
	require.Regexp(t, `^service s3 keeps exiting, with exit status 1, log: "fatal: no bucket"; n1 is not serving`,
		cause)
}

// powerCutBackend ends a process as soon as its power is cut, as the simulation does.
type powerCutBackend struct{ backend.Backend }

func (powerCutBackend) CutPower(p backend.Program, _ world.DiskFault, _ func() time.Time) {
	p.Signal(syscall.SIGKILL)
}

func TestKilledNodeHasNotExited(t *testing.T) {
	testutil.OnlyLinux(t)
	s, m := newScriptSystem(t, &scriptAdapter{script: "exec sleep 600"})
	m.backend = powerCutBackend{m.backend}
	require.NoError(t, m.Start())
	m.cutPower(nil /* acked */, false /* losesAll */)
	<-m.run.exited
	_, err := m.settle()
	require.NoError(t, err)
	require.NoError(t, m.Start())
	cause := s.Supervisor.Diagnose().Cause
	require.Equal(t, "n1 is not serving (no quorum)", cause)
	require.NoError(t, m.retire())
	lines := m.log.Since(0)
	require.Len(t, lines, 1, "the end of the run is not logged as an exit")
	require.Equal(t, serverlog.NotePrefix+"process killed by a fault", lines[0].Text)
}

// noQuorumClient fails every read.
type noQuorumClient struct{ servers.Client }

func (noQuorumClient) Get(context.Context, string) (workloads.Value, error) {
	return workloads.Value{}, errors.New("no quorum")
}

func TestLogOfRunningNodeIsNotBlamed(t *testing.T) {
	testutil.OnlyLinux(t)
	_, m := newScriptSystem(t, &scriptAdapter{script: "exec sleep 600"})
	require.NoError(t, m.Start())
	m.log.Print("error: first attempt to join failed")
	err := servers.ProbeRead(t.Context(), noQuorumClient{})
	require.EqualError(t, explainNotServing(m, err),
		"n1 is running, but is not ready: a read of an absent key returns the error: no quorum")
	require.NoError(t, m.Kill())
	require.ErrorContains(t, explainNotServing(m, err), `log: "error: first attempt to join failed"`)
}

func TestPanicReplacesAnEarlierFailedStart(t *testing.T) {
	t.Parallel()
	m := prepare(t, Config{Nodes: 1}, stoppedAt(0)).nodes[0]
	m.served.Store(false)
	for _, status := range []string{"exit status 1", goPanicStatus, goPanicStatus} {
		m.recordExit(0 /* started */, status, target.StopByItself)
	}
	require.Contains(t, m.Exits().String(), "exited 2 times in a row, first with "+goPanicStatus)
}

func TestInjectedErrorIsNotBlamedForACrashLoop(t *testing.T) {
	t.Parallel()
	m := prepare(t, Config{Nodes: 1}, stoppedAt(0)).nodes[0]
	m.served.Store(false)
	m.recordExit(0 /* started */, goPanicStatus, target.StopAtFileError)
	m.recordExit(0 /* started */, "exit status 1", target.StopByItself)
	require.Contains(t, m.Exits().String(), "exited with exit status 1")
}

func TestDamageExcusesANodeThatDoesNotStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(fake.Counter))
		require.NoError(t, s.Supervisor.CheckStarts())
		require.NoError(t, s.nodes[1].Kill())
		require.ErrorIs(t, s.Supervisor.CheckStarts(), harness.ErrNotStarted)
		s.nodes[1].suspect.Store(true)
		require.NoError(t, s.Supervisor.CheckStarts())
	})
}
