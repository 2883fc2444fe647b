package process

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/internal/network"
	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// TestLikelyCause checks that the line marked with > is selected.
func TestLikelyCause(t *testing.T) {
	t.Parallel()
	for name, log := range map[string]string{
		"java": `WARN  Cannot open channel to 2: connection refused
ERROR Unable to load database on disk
java.io.IOException: the log has a gap
at org.example.Log.restore(Log.java:290)
>Caused by: java.io.IOException: the log has a gap
at org.example.Error.fail(Error.java:12)
ERROR Exiting JVM with code 1`,
		"go": `{"level":"warn","msg":"failed to reach a peer","error":"invalid response"}
>panic: index 7 is out of range
goroutine 1 [running]:
panic({0x1, 0x2})
main.fatal(0x1)
/src/main.go:12 +0x1d`,
		"first error": `[Note] Starting
>[ERROR] Missing checkpoint in the redo log
[ERROR] Plugin initialization failed
[ERROR] Aborting`,
		"no level": `# Server initialized
># Bad file format reading the append only file
* another process says something`,
		"usage text": `>unknown flag: --peers
Usage:
--strict  fail with an error if the configuration is invalid`,
		"usage text first": "usage: server [-h]\n>server: error: unrecognized arguments",
		"nothing special":  "starting\n>bye",
	} {
		_, want, _ := strings.Cut(log, ">")
		want, _, _ = strings.Cut(want, "\n")
		lines := strings.Split(strings.ReplaceAll(log, ">", ""), "\n")
		require.Equal(t, want, likelyCause(withoutUsage(lines)), name)
	}
}

func TestServerLogsAreText(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "data"), 0o755))
	for name, text := range map[string]string{
		"data/n1.err":     "old\nnew\n",
		"data/000001.log": "\x00\x01",
		"server.conf":     "x",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	require.Equal(t, map[string][]byte{"data/n1.err": []byte("new\n")}, serverLogs(dir, 4))
}

// scriptAdapter runs a shell script as each node, and never reports a node as serving.
type scriptAdapter struct {
	Adapter
	script string
}

func (a *scriptAdapter) Command(*Node) (*exec.Cmd, error) {
	return exec.Command("/bin/sh", "-c", a.script), nil
}

func (*scriptAdapter) Ready(context.Context, *Node) error { return errors.New("no quorum") }

// newScriptSystem returns a system with one node that is past its startup. Each reading of its
// clock is later than the previous one.
//
// The test must not be parallel: starting a node briefly marks this whole process, so the children
// of other tests would join the node's family and be killed with it.
func newScriptSystem(t *testing.T, a *scriptAdapter) (*System, *machine) {
	net, err := network.NewPlain()
	require.NoError(t, err)
	s := New(Config{Adapter: a, Nodes: 1})
	s.net = net
	s.ready.Store(true)
	var clock atomic.Int64
	dir := t.TempDir()
	m, err := s.newMachine(s.planNodes(dir)[0], dir, func() world.Time { return world.Time(clock.Add(1)) })
	require.NoError(t, err)
	s.nodes = []*machine{m}
	t.Cleanup(func() { require.NoError(t, s.Stop()) })
	return s, m
}

// addService adds a service named s3 to a system from newScriptSystem.
func addService(t *testing.T, s *System) *machine {
	n := &Node{ID: 2, Name: "s3", Role: nemesis.RolePD, Dir: t.TempDir()}
	service, err := s.newMachine(n, t.TempDir(), s.nodes[0].log.now)
	require.NoError(t, err)
	s.nodes = append(s.nodes, service)
	return service
}

func TestDiagnoseShowsFirstFailedStart(t *testing.T) {
	a := &scriptAdapter{}
	s, m := newScriptSystem(t, a)
	for i, script := range []string{
		"echo fatal: disk is full; while [ ! -e served ]; do sleep 0.01; done; exit 2",
		"echo Error: log is corrupt; echo Usage:; seq 300; exit 1",
		"echo fatal: lock file exists; exit 3",
	} {
		a.script = script
		require.NoError(t, m.start())
		if i == 0 {
			m.served.Store(true)
			require.NoError(t, os.WriteFile(filepath.Join(m.Dir, "served"), nil, 0o644))
		}
		<-m.run.exited
	}
	diagnosis := s.Diagnose()
	cause, events := diagnosis.Cause, diagnosis.Events
	require.Equal(t, `n1 exited 2 times in a row, first with exit status 1, log: "Error: log is corrupt"`, cause)
	line := m.log.Since(2)[0]
	require.Equal(t, "Error: log is corrupt", line.Text)
	require.Equal(t, line.At-1, events[0].At, "time of the start")
	require.Equal(t, line.At, events[1].At, "time of the failure")
}

func TestSuperviseBacksOffInCrashLoop(t *testing.T) {
	t.Parallel()
	s, m := newScriptSystem(t, &scriptAdapter{script: "exit 1"})
	require.NoError(t, m.start())
	first := m.run
	<-first.exited

	m.lastExits.Store(&exitHistory{consecutive: backoffExits, last: time.Now()})
	require.True(t, s.Supervise())
	require.Same(t, first, m.run)

	m.lastExits.Store(&exitHistory{consecutive: backoffExits, last: time.Now().Add(-crashLoopBackoff)})
	require.True(t, s.Supervise())
	require.NotSame(t, first, m.run)
	<-m.run.exited
}

// TestDiagnoseNamesService checks that a service that keeps exiting is named first, although it
// counts as serving whenever it runs.
func TestDiagnoseNamesService(t *testing.T) {
	s, _ := newScriptSystem(t, &scriptAdapter{script: "echo fatal: no bucket; exit 1"})
	service := addService(t, s)
	for range 2 {
		require.NoError(t, service.start())
		<-service.run.exited
		service.lastExits.Load().consecutive = 0 // as after a successful probe
	}
	cause := s.Diagnose().Cause
	require.Regexp(t, `^service s3 keeps exiting, with exit status 1, log: "fatal: no bucket"; n1 is not serving`,
		cause)
}

// powerCutBackend ends a process as soon as its power is cut, as the simulation does.
type powerCutBackend struct{ backend }

func (powerCutBackend) cutPower(p program, _ func() time.Time) { p.signal(syscall.SIGKILL) }

func TestKilledNodeHasNotExited(t *testing.T) {
	s, m := newScriptSystem(t, &scriptAdapter{script: "exec sleep 600"})
	m.backend = powerCutBackend{m.backend}
	require.NoError(t, m.start())
	m.cutPower(nil)
	<-m.run.exited
	_, err := m.settle()
	require.NoError(t, err)
	require.NoError(t, m.start())
	cause := s.Diagnose().Cause
	require.Equal(t, "n1 is not serving (no quorum)", cause)
	require.NoError(t, m.retire())
	lines := m.log.Since(0)
	require.Len(t, lines, 1, "the end of the run is not logged as an exit")
	require.Equal(t, notePrefix+"process killed by a fault", lines[0].Text)
}

// noQuorumClient fails every read.
type noQuorumClient struct{ Client }

func (noQuorumClient) Get(context.Context, string) (workloads.Value, error) {
	return workloads.Value{}, errors.New("no quorum")
}

func TestLogOfRunningNodeIsNotBlamed(t *testing.T) {
	_, m := newScriptSystem(t, &scriptAdapter{script: "exec sleep 600"})
	require.NoError(t, m.start())
	m.log.print("error: first attempt to join failed")
	err := ProbeRead(t.Context(), noQuorumClient{})
	require.EqualError(t, m.explainNotServing(err),
		"n1 is running, but is not ready: a read of an absent key returns the error: no quorum")
	require.NoError(t, m.kill())
	require.ErrorContains(t, m.explainNotServing(err), `log: "error: first attempt to join failed"`)
}

func TestPanicReplacesAnEarlierFailedStart(t *testing.T) {
	t.Parallel()
	m := startInMemory(t, new(counterSystem)).nodes[0]
	m.served.Store(false)
	for _, status := range []string{"exit status 1", goPanicStatus, goPanicStatus} {
		m.recordExit(0 /* started */, status)
	}
	require.Contains(t, m.exits().String(), "exited 2 times in a row, first with "+goPanicStatus)
}
