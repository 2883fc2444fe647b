package program_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/servers"
	"ordeal/servers/adapters/program"
	"ordeal/workloads"
)

func newNode() *servers.Node { return servers.NodeFor(servers.Node{Name: "n1"}, nil) }

// shell returns a command that runs a script and then waits for the end of its input.
func shell(script string, args ...string) func() *exec.Cmd {
	return func() *exec.Cmd {
		return exec.Command("sh", append([]string{"-c", script + "\nwhile read op; do :; done", "sh"}, args...)...)
	}
}

// replying returns a client whose program responds with the given lines, and the path of the file
// in which the program records its requests.
func replying(t *testing.T, lines ...string) (servers.Client, string) {
	requests := filepath.Join(t.TempDir(), "requests")
	const script = `log=$1; shift; echo starting >&2
		for line; do read -r op; printf '%s\n' "$op" >>"$log"; printf '%s\n' "$line"; done`
	return new(program.Pool).Client(newNode(), shell(script, append([]string{requests}, lines...)...)), requests
}

// within returns a context that expires after d.
func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// TestOperationsAndOutcomes checks both directions of the line protocol: the result that each
// response yields, and the requests that the program receives.
func TestOperationsAndOutcomes(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	c, requests := replying(t,
		`{"id":1,"outcome":"ok"}`,
		`{"id":2,"kind":"get","key":"x","timeout_ms":1,"outcome":"ok","found":true,"read":"b64:/w=="}`,
		`{"id":3,"outcome":"ok","found":false,"read":null}`,
		`{"id":4,"outcome":"ok","swapped":false}`,
		`{"id":5,"outcome":"ok","swapped":false,"found":true,"read":""}`,
		`{"id":6,"outcome":"ok","swapped":true}`,
		`{"id":7,"outcome":"failed","err":"no leader"}`,
		`{"id":8,"outcome":"unknown"}`)
	ctx := within(t, time.Minute)
	require.NoError(t, c.Put(ctx, "x", "\xff"))
	for _, want := range []workloads.Value{workloads.Some("\xff"), {}} {
		got, err := c.Get(ctx, "x")
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for _, step := range []struct {
		old  workloads.Value
		want workloads.Swap
	}{
		{old: workloads.Value{}, want: workloads.Swap{}},
		{old: workloads.Some("a"), want: workloads.Swap{Seen: new(workloads.Some(""))}},
		{old: workloads.Some(""), want: workloads.Swap{Swapped: true}},
	} {
		got, err := c.CompareAndSwap(ctx, "x", step.old, "")
		require.NoError(t, err)
		require.Equal(t, step.want, got)
	}
	err := c.Delete(ctx, "x")
	require.ErrorIs(t, err, workloads.ErrNoEffect)
	require.EqualError(t, err, "no leader")
	err = c.Delete(ctx, "x")
	require.Error(t, err)
	require.NotErrorIs(t, err, workloads.ErrNoEffect)

	sent, err := os.ReadFile(requests)
	require.NoError(t, err)
	for _, want := range []string{
		`{"id":1,"kind":"put","key":"x","value":"b64:/w==","timeout_ms":`,
		`{"id":2,"kind":"get","key":"x","timeout_ms":`,
		`{"id":4,"kind":"cas","key":"x","value":"","timeout_ms":`,
		`{"id":6,"kind":"cas","key":"x","value":"","expect":"","timeout_ms":`,
		`{"id":7,"kind":"delete","key":"x","timeout_ms":`,
	} {
		require.Contains(t, string(sent), want)
	}
}

func TestInvalidLines(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	for line, want := range map[string]string{
		`connecting`:                                       "want one JSON object per line",
		`{"id":1,"outcome":"failed"} {}`:                   "trailing data",
		`{"id":1,"outcome":"ok","fuond":true}`:             `unknown field "fuond"`,
		`{"id":2,"outcome":"failed"}`:                      `want "id":1`,
		`{"id":1,"outcome":"fail"}`:                        `"outcome" must be`,
		`{"id":1,"outcome":"ok","err":"timeout"}`:          `"err" contradicts`,
		`{"id":1,"outcome":"ok"}`:                          `missing "found"`,
		`{"id":1,"outcome":"ok","found":true,"value":"a"}`: `missing "read"`,
		`{"id":1,"outcome":"ok","found":false,"read":"a"}`: `"read" requires "found":true`,
	} {
		c, _ := replying(t, line)
		_, err := c.Get(within(t, time.Minute), "x")
		require.ErrorContains(t, err, want)
		require.ErrorContains(t, err, "the line: "+line+"\nits stderr: starting")
	}
	c, _ := replying(t, `{"id":1,"outcome":"ok"}`)
	_, err := c.CompareAndSwap(within(t, time.Minute), "x", workloads.Value{}, "a")
	require.ErrorContains(t, err, `missing "swapped"`)
}

func TestInvalidResults(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	node := servers.NodeFor(servers.Node{Settings: servers.Settings{Operations: []string{"pipeline"}}}, nil)
	for results, want := range map[string]string{
		`[]`:                 `want one of "results" for each command`,
		`[{}]`:               `result 1: "outcome" must be`,
		`[{"outcome":"ok"}]`: `result 1: want one of "values" for each key`,
	} {
		c := new(program.Pool).Client(node, shell(`read op; echo "$1"`, `{"id":1,"outcome":"ok","results":`+results+`}`))
		_, err := c.(workloads.Pipelines).Pipeline(within(t, time.Minute), []workloads.Command{{Keys: []string{"x"}}})
		require.ErrorContains(t, err, want)
	}
}

// expiring is a context with a given deadline that ends when a call first waits for it, so
// that the call has always sent its operation.
type expiring struct {
	context.Context
	cancel   func()
	deadline time.Time
}

func expiringAt(t *testing.T, deadline time.Time) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	return expiring{ctx, cancel, deadline}
}

func (e expiring) Deadline() (time.Time, bool) { return e.deadline, true }

func (e expiring) Done() <-chan struct{} {
	e.cancel()
	return e.Context.Done()
}

// TestLateResponseIsDiscarded also checks that the next client of the node reuses the process.
func TestLateResponseIsDiscarded(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	gate := filepath.Join(t.TempDir(), "gate")
	require.NoError(t, syscall.Mkfifo(gate, 0o600))
	pool := new(program.Pool)
	node := newNode()
	command := shell(`read op; read go <"$1"; echo '{"id":1,"outcome":"ok"}'
		read op; echo '{"id":2,"outcome":"failed","err":"second"}'`, gate)
	c := pool.Client(node, command)
	future := time.Now().Add(time.Hour)
	err := c.Put(expiringAt(t, future), "x", "a")
	require.ErrorContains(t, err, "no response")
	require.NotErrorIs(t, err, workloads.ErrNoEffect)
	require.ErrorIs(t, c.Put(expiringAt(t, future), "x", "b"), workloads.ErrNoEffect, "the program is busy")
	c.Close()
	require.NoError(t, os.WriteFile(gate, []byte("\n"), 0o600))
	require.EqualError(t, pool.Client(node, command).Put(within(t, time.Minute), "x", "c"), "second")
}

func TestHungProcessIsReplaced(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	scripts := []string{`read op; echo '{"id":1,"outcome":"ok"}'`, `read op; echo '{"id":1,"outcome":"ok"}'`}
	c := new(program.Pool).Client(newNode(), func() *exec.Cmd {
		defer func() { scripts = scripts[1:] }()
		return shell(scripts[0])()
	})
	require.NoError(t, c.Put(within(t, time.Minute), "x", "first"))
	past := time.Now().Add(-time.Hour)
	require.NotErrorIs(t, c.Put(expiringAt(t, past), "x", "a"), workloads.ErrNoEffect)
	require.ErrorIs(t, c.Put(expiringAt(t, past), "x", "b"), workloads.ErrNoEffect)
	require.NoError(t, c.Put(within(t, time.Minute), "x", "c"))
}

func TestProcessThatNeverRespondsIsAnError(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	c := new(program.Pool).Client(newNode(), shell(""))
	past := time.Now().Add(-time.Hour)
	require.ErrorContains(t, c.Put(expiringAt(t, past), "x", "a"), "no response")
	require.ErrorContains(t, c.Put(expiringAt(t, past), "x", "b"), "did not respond to its first operation")
}

func TestSilentProcessOfAWorkingProgramIsReplaced(t *testing.T) {
	testutil.OnlyLinux(t)
	t.Parallel()
	pool := new(program.Pool)
	working := pool.Client(newNode(), shell(`read op; echo '{"id":1,"outcome":"ok"}'`))
	require.NoError(t, working.Put(within(t, time.Minute), "x", "first"))
	c := pool.Client(newNode(), shell(""))
	past := time.Now().Add(-time.Hour)
	require.ErrorContains(t, c.Put(expiringAt(t, past), "x", "a"), "no response")
	require.NotContains(t, c.Put(expiringAt(t, past), "x", "b").Error(), "first operation")
}

// TestInvalidDeclarations is not parallel, because its processes could join the family of another
// test's client; see sandbox.StartFamily.
func TestInvalidDeclarations(t *testing.T) {
	for script, want := range map[string]string{
		`echo '{"operations":[]}'`:                 "declares no operation",
		`echo '{"operations":["get","set"]}'`:      `unknown operation "set"`,
		`echo '{"operations":["enqueue","take"]}'`: "declares enqueue, which also needs ack",
		`echo no such library >&2; exit 1`:         "its stderr: no such library",
	} {
		_, err := program.Declared(shell(script)())
		require.ErrorContains(t, err, want)
	}
	operations, err := program.Declared(shell("")())
	require.NoError(t, err)
	require.Nil(t, operations, "a declaration is optional")
}
