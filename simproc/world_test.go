//go:build linux

package simproc

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/internal/turnlog"
	"ordeal/simproc/toolchain"
	"ordeal/world"
)

// runGreet runs a server that temporarily loses power, and a client. It returns the client's output
// and the trace hash.
func runGreet(t *testing.T, program string, seed uint64) (string, uint64) {
	w, err := New(Config{Seed: seed, Dir: t.TempDir()})
	require.NoError(t, err)
	var out bytes.Buffer
	server := w.AddNode("server")
	client := w.AddNode("client")
	require.NoError(t, server.Start(Command{Path: program}))
	require.NoError(t, client.Start(Command{Path: program, Args: []string{"http://server"}, Output: &out}))
	require.NoError(t, w.Run(1500*time.Millisecond))
	server.CutPower()
	require.False(t, server.Up())
	require.NoError(t, w.Run(2500*time.Millisecond))
	require.NoError(t, server.Start(Command{Path: program}))
	done, err := w.RunWhile(client.Up, time.Minute)
	require.NoError(t, err)
	require.True(t, done)
	require.Equal(t, "exit status 0", client.ExitStatus())
	require.NoError(t, w.Close())
	return out.String(), w.TraceHash()
}

// TestSeedDeterminesRun checks that the same seed yields the same output and trace, and another
// seed different output. The subtests are here to share the build of the program.
func TestSeedDeterminesRun(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	program := filepath.Join(t.TempDir(), "greet")
	require.NoError(t, toolchain.Build(t.Context(), toolchain.Options{Package: "./testdata/greet", Out: program}))
	out, trace := runGreet(t, program, 1)
	require.Equal(t, 5, strings.Count(out, "\n"), out)
	require.Contains(t, out, "hello 10.0.0.2:")
	require.Contains(t, out, "deadline exceeded", "a machine without power does not respond")
	again, traceAgain := runGreet(t, program, 1)
	require.Equal(t, out, again)
	require.Equal(t, trace, traceAgain)
	other, _ := runGreet(t, program, 2)
	require.NotEqual(t, out, other)
	t.Run("log of turns", func(t *testing.T) { checkTurnLog(t, program) })
	t.Run("inspection", func(t *testing.T) { checkInspection(t, program) })
	t.Run("stdio", func(t *testing.T) { checkStdio(t, program) })
	t.Run("reset after a cut", func(t *testing.T) { checkCutsReset(t, program) })
	t.Run("long pauses", func(t *testing.T) { checkLongPauses(t, program) })
	t.Run("hung process", func(t *testing.T) { checkHang(t, program, "spin") })
	t.Run("blocked process", func(t *testing.T) { checkHang(t, program, "block") })
	t.Run("kills during requests", func(t *testing.T) {
		dir := t.TempDir()
		all := "" // a process can observe the name of its directory
		for seed := range testutil.Size[uint64](4, 200) {
			out, trace := runKills(t, program, dir, seed)
			again, traceAgain := runKills(t, program, dir, seed)
			require.Equal(t, out, again, "seed %d", seed)
			require.Equal(t, trace, traceAgain, "seed %d", seed)
			all += out
		}
		require.Contains(t, all, "connection reset", "no request was interrupted")
		require.Contains(t, all, "allocations: ", "no request was served")
	})
}

// runKills runs a server and three clients. It kills the server twice and cuts its power once, each
// time shortly after a request has arrived. It returns the clients' output and the trace hash.
func runKills(t *testing.T, program, dir string, seed uint64) (string, uint64) {
	w, err := New(Config{Seed: seed, Dir: dir, Latency: time.Duration(1+seed%4) * time.Millisecond})
	require.NoError(t, err)
	var out, log bytes.Buffer
	server := w.AddNode("server")
	serve := Command{Path: program, Output: &log, Policy: Policy{PreemptOdds: 60}}
	require.NoError(t, server.Start(serve))
	require.NoError(t, w.Run(time.Second))
	for _, name := range []string{"a", "b", "c"} {
		require.NoError(t, w.AddNode(name).Start(Command{
			Path:   program,
			Args:   []string{"http://server/save"},
			Output: &out,
		}))
	}
	delays := rand.New(rand.NewPCG(seed, 0))
	for _, crash := range []func(){server.Kill, server.Kill, func() { server.CutPower() }} {
		log.Reset()
		arrived, err := w.RunWhile(func() bool { return log.Len() == 0 }, time.Minute)
		require.NoError(t, err)
		require.True(t, arrived)
		require.NoError(t, w.Run(time.Duration(delays.Int64N(int64(5*time.Millisecond)))))
		crash()
		require.NoError(t, server.Start(serve))
	}
	require.NoError(t, w.Run(time.Minute))
	require.NoError(t, w.Close())
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
	return out.String(), w.TraceHash()
}

// checkCutsReset checks whether a request that is sent during a cut arrives afterward.
func checkCutsReset(t *testing.T, program string) {
	for _, resets := range []bool{false, true} {
		w, err := New(Config{Dir: t.TempDir(), CutsReset: resets})
		require.NoError(t, err)
		var out bytes.Buffer
		server := w.AddNode("server")
		client := w.AddNode("client")
		require.NoError(t, server.Start(Command{Path: program}))
		require.NoError(t, client.Start(Command{Path: program, Args: []string{"http://server"}, Output: &out}))
		require.NoError(t, w.Run(500*time.Millisecond))
		w.SetLink(client, server, world.Link{Cut: true})
		require.NoError(t, w.Run(time.Second))
		w.SetLink(client, server, world.Link{})
		require.NoError(t, w.Run(500*time.Millisecond))
		require.NoError(t, w.Close())
		ports := regexp.MustCompile(`10.0.0.2:\d+`).FindAllString(out.String(), -1)
		require.Len(t, ports, 2, "%s", &out)
		require.Equal(t, resets, ports[0] != ports[1], "the client retries on a new connection")
	}
}

// checkLongPauses checks that only code that runs rarely is paused for long, and that
// time passes while a goroutine yields in a loop or waits for the lock of a socket.
func checkLongPauses(t *testing.T, program string) {
	for seed := range uint64(6) {
		policy := Policy{PreemptOdds: 10, StallMax: 256 * time.Millisecond}
		stalls := seed > 0
		if stalls {
			policy.StallOdds = 10
		}
		w, err := New(Config{Seed: seed, Dir: t.TempDir()})
		require.NoError(t, err)
		var out bytes.Buffer
		n := w.AddNode("server")
		require.NoError(t, n.Start(Command{
			Path:   program,
			Args:   []string{"allocate"},
			Output: &out,
			Policy: policy,
		}))
		_, _ = w.RunWhile(n.Up, time.Hour)
		require.NoError(t, w.Close())
		require.Contains(t, out.String(), fmt.Sprint("often: false rarely: ", stalls))
		require.Contains(t, out.String(), fmt.Sprintf("overtaken at a lock: %t at a channel: %[1]t", stalls))
	}
}

// checkHang checks that the watchdog ends a process that never ends its turn, even if the garbage
// collector has to stop the goroutine that waits for the process. It also checks the dump.
func checkHang(t *testing.T, program, mode string) {
	t.Parallel()
	w, err := New(Config{Dir: t.TempDir(), TurnMax: time.Millisecond})
	require.NoError(t, err)
	defer w.Close()
	n := w.AddNode("server")
	require.NoError(t, n.Start(Command{Path: program, Args: []string{mode}}))
	defer time.AfterFunc(watchdogInterval/2, runtime.GC).Stop()
	_, _ = w.RunWhile(n.Up, time.Minute)
	require.Contains(t, n.ExitStatus(), "hung")
	first, rest, _ := strings.Cut(n.HangDump(), "\n\n")
	require.Contains(t, first, "main.main()")
	require.Contains(t, rest, "goroutine ")
	programCounter := map[string]string{"amd64": "rip", "arm64": "pc"}[runtime.GOARCH]
	require.Contains(t, rest, "\n"+programCounter+" ", "the registers end a complete dump")
}

// checkStdio checks that a process's standard input and output are the connection, and that a cut
// of the links that its node shares affects that connection.
func checkStdio(t *testing.T, program string) {
	w, err := New(Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer w.Close()
	var stderr bytes.Buffer
	server := w.AddNode("server")
	site := w.AddNode("site")
	client := w.AddNode("client")
	client.ShareLinks(site)
	w.SetLink(site, server, world.Link{Cut: true})
	require.NoError(t, server.Start(Command{Path: program}))
	require.NoError(t, client.Start(Command{
		Path:   program,
		Args:   []string{"-"},
		Stdio:  server.IP() + ":80",
		Output: &stderr,
	}))
	require.NoError(t, w.Run(time.Second))
	require.Empty(t, stderr.String())
	w.SetLink(site, server, world.Link{})
	require.NoError(t, w.Run(time.Second))
	require.Regexp(t, `(?s)^HTTP/1.0 200 OK.*hello 10.0.0.3:`, stderr.String())
	require.Equal(t, "exit status 0", client.ExitStatus())
}

// TestOrdinaryProgramsAreRejected checks that Start rejects an ordinary executable, which would run
// outside the simulation.
func TestOrdinaryProgramsAreRejected(t *testing.T) {
	t.Parallel()
	w, err := New(Config{Dir: t.TempDir()})
	require.NoError(t, err)
	defer w.Close()
	own, err := os.Executable()
	require.NoError(t, err)
	for path, want := range map[string]string{
		own:       "not built for simulated time",
		"/bin/sh": "not written in Go",
		"none":    "no such file",
	} {
		require.ErrorContains(t, w.AddNode("server").Start(Command{Path: path}), want)
	}
}

func TestUnsupportedFeatureFailsWorld(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	program := filepath.Join(t.TempDir(), "refused")
	require.NoError(t, toolchain.Build(t.Context(), toolchain.Options{
		Package: "./toolchain/testdata/refused",
		Out:     program,
	}))
	run := func(arg string) error {
		w, err := New(Config{Dir: t.TempDir()})
		require.NoError(t, err)
		defer w.Close()
		require.NoError(t, w.AddNode("server").Start(Command{Path: program, Args: []string{arg}}))
		return w.Run(time.Hour)
	}
	require.ErrorContains(t, run("exec"),
		"cannot simulate server: starting another program (os/exec) is not simulated")
	err := run("silent")
	require.ErrorIs(t, err, ErrUnsupported)
	require.Regexp(t, `(?s)CPU profiling is not simulated.*main\.main`, err)
	require.NoError(t, run("same status"))
}

// checkTurnLog checks that the log of turns repeats, and shows a difference that has changed only
// the addresses of a process.
func checkTurnLog(t *testing.T, program string) {
	dir := t.TempDir()
	firstTurn := func(variable string) turnlog.Turn {
		w, err := New(Config{Dir: dir})
		require.NoError(t, err)
		defer w.Close()
		require.NoError(t, w.AddNode("n1").Start(Command{Path: program, Env: []string{variable}}))
		require.Len(t, w.TurnLog(), 1)
		return w.TurnLog()[0]
	}
	first := firstTurn("A=1")
	require.Equal(t, "n1", first.Node)
	require.Equal(t, first, firstTurn("A=1"))
	other := firstTurn("A=" + strings.Repeat("1", 1000))
	require.NotEqual(t, first.Addresses, other.Addresses)
	other.Addresses = first.Addresses
	require.Equal(t, first, other)
}
