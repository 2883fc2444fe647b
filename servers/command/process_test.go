package command_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/adapters/program"
	"ordeal/servers/command"
	"ordeal/workloads"
	"ordeal/world"
)

// The test binary acts as the test, the user's command or the system under test, depending on these
// environment variables.
const (
	serverVariable  = "PROCESS_TEST_SERVER"
	commandVariable = "PROCESS_TEST_TRIAL"
)

func TestMain(m *testing.M) {
	command.Child()
	if mode := os.Getenv(serverVariable); mode != "" {
		serve(mode, os.Args[1], os.Args[2])
		return
	}
	if mode := os.Getenv(commandVariable); mode != "" {
		var a servers.Adapter = adapter{mode}
		if flaw, ok := strings.CutPrefix(mode, "check:"); ok {
			a = checkedAdapter{adapter{"careful"}, flaw}
		}
		os.Exit(command.NewCommand(a, command.Invocation{Name: "trial"}).Main(os.Args[1:]))
	}
	os.Exit(m.Run())
}

// request is a request to a single-node store. The protocol has one JSON object per line.
type request struct {
	Do, Key, Value string
	Old            workloads.Value
}

// testResponse holds the value of the key before the request, and the result of a swap.
type testResponse struct {
	Value   workloads.Value
	Swapped bool
}

// serve runs the store until it is killed. It responds after appending the operation to its log
// and, unless the mode is "hasty", syncing it.
func serve(mode, listen, path string) {
	if mode == "broken" {
		fmt.Println("\x1b[31mFATA\x1b[0m unlicensed\nbye")
		os.Exit(7)
	}
	if _, err := os.Stat(path); mode == "flaky" && err != nil {
		_ = os.WriteFile(path, nil, 0o644) // the next start succeeds
		os.Exit(1)
	}
	if mode == "panics always" || (mode == "panics once" && os.Mkdir(path+".crashed", 0o755) == nil) {
		panic("at the start")
	}
	if meta := path + ".meta"; mode == "checking" {
		if text, err := os.ReadFile(meta); err != nil {
			_ = os.WriteFile(meta, []byte("intact"), 0o644) // the test fails without the file
		} else if string(text) != "intact" {
			panic("corrupt metadata")
		}
	}
	if mode == "forgets" {
		_ = os.Remove(path) // there is none at the first start
	}
	log, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		panic(err)
	}
	var mu sync.Mutex
	data := map[string]workloads.Value{}
	for old := json.NewDecoder(log); ; {
		var r request
		if old.Decode(&r) != nil {
			// A torn record must be removed, or it would hide all later ones.
			if err := log.Truncate(old.InputOffset()); err != nil {
				panic(err)
			}
			break
		}
		apply(data, r)
	}
	l, err := net.Listen("tcp", listen)
	if err != nil {
		panic(err)
	}
	for {
		conn, err := l.Accept()
		if err != nil {
			panic(err)
		}
		go func() {
			defer conn.Close()
			for in := json.NewDecoder(bufio.NewReader(conn)); ; {
				var r request
				if in.Decode(&r) != nil {
					return
				}
				checksSwap := r.Do == "cas" && strings.HasPrefix(r.Key, "check/")
				if mode == "fragile" && checksSwap && os.Mkdir(path+".crashed", 0o755) == nil {
					os.Exit(3) // only once, and only during the check of the setup
				}
				if mode == "panicky" && r.Do == "put" && os.Mkdir(path+".crashed", 0o755) == nil {
					panic("planted") // only once
				}
				mu.Lock()
				a := apply(data, r)
				if r.Do == "snapshot" {
					err = saveSnapshot(filepath.Join(filepath.Dir(path), "snapshot"))
				} else if r.Do != "get" {
					line, _ := json.Marshal(r)
					_, err = log.Write(append(line, '\n'))
					if err == nil && mode != "hasty" {
						err = log.Sync()
					}
				}
				mu.Unlock()
				if err != nil {
					os.Exit(1) // the state of the log is unknown
				}
				_ = json.NewEncoder(conn).Encode(a) // the client may have disconnected
			}
		}()
	}
}

// saveSnapshot makes the system calls of a snapshot. The store never reads it.
func saveSnapshot(path string) error {
	f, err := os.Create(path + ".tmp")
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), os.Rename(f.Name(), path))
}

func apply(data map[string]workloads.Value, r request) (a testResponse) {
	a.Value = data[r.Key]
	switch {
	case r.Do == "put":
		data[r.Key] = workloads.Some(r.Value)
	case r.Do == "delete":
		delete(data, r.Key)
	case r.Do == "cas" && a.Value == r.Old:
		data[r.Key] = workloads.Some(r.Value)
		a.Swapped = true
	}
	return a
}

// adapter starts the test binary as the store.
type adapter struct{ mode string }

const port = 4000

func (a adapter) Command(n *servers.Node) (*exec.Cmd, error) {
	c := exec.Command("/proc/self/exe", n.Listen(port), filepath.Join(n.Dir, "log"))
	if self, err := os.Executable(); err == nil {
		c.Path = self
	}
	if script := map[string]string{"exec": `exec "$0" "$@"`, "fork": `"$0" "$@"; exit`}[a.mode]; script != "" {
		c = exec.Command("/bin/sh", append([]string{"-c", script, c.Path}, c.Args[1:]...)...)
	}
	c.Env = append(os.Environ(), serverVariable+"="+a.mode)
	return c, nil
}

func (a adapter) Traits() (t servers.Traits) {
	if a.mode == "checking" {
		t.Tolerances.Corruption = []string{"*.meta"}
	}
	return t
}

func (adapter) AdminCommands() []string { return []string{"snapshot"} }

func (adapter) Do(ctx context.Context, n *servers.Node, command string) error {
	c := &client{at: n.Addr(port)}
	defer c.Close()
	_, err := c.call(ctx, request{Do: command})
	return err
}

func (a adapter) Dial(_ context.Context, n *servers.Node) (servers.Client, error) {
	if script, ok := strings.CutPrefix(a.mode, "program:"); ok {
		return new(program.Pool).Client(n, func() *exec.Cmd { return exec.Command("sh", "-c", script) }), nil
	}
	if marker, ok := strings.CutPrefix(a.mode, "crash-harness:"); ok {
		// The directory of a node exists only during a run.
		if _, err := os.Stat(n.Dir); err == nil && os.Mkdir(marker, 0o755) == nil {
			go panic("planted in a goroutine") // only once
		}
	}
	return &client{at: n.Addr(port)}, nil
}

// client exchanges JSON messages with the store that serve runs. It connects on demand.
type client struct {
	at   string
	conn net.Conn
	in   *json.Decoder
}

func (c *client) Close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// call sends r and waits for the response. Only a failure to connect is known to have had no
// effect.
func (c *client) call(ctx context.Context, r request) (a testResponse, err error) {
	if c.conn == nil {
		if c.conn, err = new(net.Dialer).DialContext(ctx, "tcp", c.at); err != nil {
			c.conn = nil
			return a, workloads.NoEffect(err)
		}
		c.in = json.NewDecoder(c.conn)
	}
	due, _ := ctx.Deadline()
	_ = c.conn.SetDeadline(due) // the request fails in that case
	// JSON strings cannot hold arbitrary bytes, so values are stored in quoted form.
	r.Value = strconv.Quote(r.Value)
	if r.Old.Found {
		r.Old.Value = strconv.Quote(r.Old.Value)
	}
	if err = json.NewEncoder(c.conn).Encode(r); err == nil {
		err = c.in.Decode(&a)
	}
	if err == nil && a.Value.Found {
		a.Value.Value, err = strconv.Unquote(a.Value.Value)
	}
	if err != nil {
		c.Close()
	}
	return a, err
}

func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	a, err := c.call(ctx, request{Do: "get", Key: key})
	return a.Value, err
}

func (c *client) Put(ctx context.Context, key, value string) error {
	_, err := c.call(ctx, request{Do: "put", Key: key, Value: value})
	return err
}

func (c *client) Delete(ctx context.Context, key string) error {
	_, err := c.call(ctx, request{Do: "delete", Key: key})
	return err
}

func (c *client) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	a, err := c.call(ctx, request{Do: "cas", Key: key, Old: old, Value: value})
	return workloads.Swap{Swapped: a.Swapped, Seen: &a.Value}, err
}

// runCommand runs the command as a user would.
func runCommand(t *testing.T, mode string, arguments ...string) (code int, output, out string) {
	t.Helper()
	testutil.OnlyLinux(t)
	out = t.TempDir()
	cmd := exec.Command(os.Args[0], append([]string{"-nodes=1", "-shrink=0", "-out=" + out}, arguments...)...)
	cmd.Env = append(os.Environ(), commandVariable+"="+mode)
	text, err := cmd.CombinedOutput()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(text), out
}

// TestPowerLossDetectsMissingSync checks that a store that syncs before responding survives power
// losses, and that one that does not sync fails.
func TestPowerLossDetectsMissingSync(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	faults := filepath.Join(t.TempDir(), "faults")
	var lines []string
	for i := 1; i <= 5; i++ {
		lines = append(lines, fmt.Sprintf("+%d.000s for 0.100s kill all", i))
	}
	require.NoError(t, os.WriteFile(faults, []byte(strings.Join(lines, "\n")), 0o644))
	for mode, want := range map[string]int{"careful": cli.ExitOK, "hasty": cli.ExitFail} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			code, text, out := runCommand(t, mode, "-v", "-duration=7s", "-rate=500", "-schedule="+faults)
			if strings.Contains(text, "disks (") {
				t.Skip("system call interception is unavailable: " + text)
			}
			require.Equal(t, want, code, "%s", text)
			require.Contains(t, text, "available on this machine: network faults using ")
			require.Regexp(t, `register seed 1: (OK|FAIL), \d{2,} operations`, text)
			files, err := os.ReadDir(out)
			require.NoError(t, err)
			require.Len(t, files, 1, "the nodes' data is removed")
			for _, name := range []string{runs.ReportFile, runs.HistoryFile, "n1.log"} {
				require.FileExists(t, filepath.Join(out, "register-1", name))
			}
		})
	}
}

// runFaultEvidence runs one fault and returns its evidence from the summary.
func runFaultEvidence(t *testing.T, mode, fault, duration string, wantCode int) string {
	t.Helper()
	faults := filepath.Join(t.TempDir(), "faults")
	require.NoError(t, os.WriteFile(faults, []byte("+0.100s "+fault), 0o644))
	code, text, out := runCommand(t, mode, "-duration="+duration, "-rate=200", "-schedule="+faults)
	if strings.Contains(text, "disks (") || strings.Contains(text, "clocks (") {
		t.Skip("system call interception or tracing is unavailable: " + text)
	}
	require.Equal(t, wantCode, code, "%s", text)
	s, err := runs.ReadSummary(filepath.Join(out, "register-1"))
	require.NoError(t, err)
	return s.Faults[0].Evidence
}

// TestTargetedCrashes checks that a targeted crash loses only unacknowledged writes and that the
// node restarts each time. The store renames files and takes snapshots only on an admin command.
func TestTargetedCrashes(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	for event, want := range map[string]string{
		"sync":     "before the sync of log",
		"rename":   "(before|after) the rename to snapshot",
		"snapshot": "(before|after) the (((creation|sync) of|write to) snapshot.tmp|rename to snapshot)",
	} {
		t.Run(event, func(t *testing.T) {
			t.Parallel()
			got := runFaultEvidence(t, "careful", "for 2.000s crash-on "+event+" store(1)", "3s", cli.ExitOK)
			require.Regexp(t, `^crashed \d+ times?, most recently n1 `+want+`$`, got)
		})
	}
}

// TestStopsAndDamage checks that a graceful stop and the panics of a damaged node do not fail a
// run, and that the node gets its file back. The nodes do not replicate, so only the first has a
// client.
func TestStopsAndDamage(t *testing.T) {
	t.Parallel()
	faults := filepath.Join(t.TempDir(), "faults")
	require.NoError(t, os.WriteFile(faults, []byte(`+0.010s for 0.100s bit-rot store(2) flip(1)
+0.020s for 1.500s admin-command snapshot store(1) at restart
+0.200s for 0.050s kill store(1) graceful`), 0o644))
	code, text, out := runCommand(t, "checking",
		"-nodes=3", "-clients=1", "-duration=2s", "-rate=100", "-schedule="+faults)
	require.Equal(t, cli.ExitOK, code, "%s", text)
	s, err := runs.ReadSummary(filepath.Join(out, "register-1"))
	require.NoError(t, err)
	injected := xslices.Filter(s.Faults, world.FaultRecord.IsFault)
	require.Equal(t, "sent 1 command, most recently to n1", injected[1].Evidence)
	require.Regexp(t, "^n1 stopped(; n.*)?$", injected[2].Evidence)
	log, err := os.ReadFile(filepath.Join(out, "register-1", "n2.log"))
	require.NoError(t, err)
	require.Regexp(t, `(?s)flipped up to \d+ bits? at byte \d of 6 in log.meta`+
		`.*corrupt metadata.*repair: got its files back`, string(log))
}

// TestClockJumpThroughShell checks that a jump takes effect only if the server observes it.
func TestClockJumpThroughShell(t *testing.T) {
	t.Parallel()
	const jump = "clock store(1) jump(60.000s)"
	require.Contains(t, runFaultEvidence(t, "exec", jump, "1s", cli.ExitOK), "jumped by")
	require.Contains(t, runFaultEvidence(t, "fork", jump, "1s", cli.ExitInconclusive),
		"no server process observed the clock jump")
}

// TestUsageErrors checks the messages for invalid flags.
func TestUsageErrors(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]string{
		"-nodes=0":        "-nodes=0: want 1 to",
		"-net=satellite":  "-net=satellite: want auto, namespaces, proxies, plain",
		"-read-mode=fast": "-read-mode=fast: this system has only one read mode",
		"-bin=/no/such":   "no such file",
	} {
		code, text, _ := runCommand(t, "careful", flag, "-duration=1s")
		require.Equal(t, cli.ExitUsage, code, "%s", text)
		require.Contains(t, text, want)
	}
}

// TestNodeExitsAtStartup checks that a node that exits at every start ends the run early and that
// its fatal line is shown.
func TestNodeExitsAtStartup(t *testing.T) {
	t.Parallel()
	code, text, _ := runCommand(t, "broken", "-nemesis=none", "-duration=1s")
	require.Equal(t, cli.ExitInconclusive, code, "%s", text)
	require.Regexp(t, `the system did not start: n1 exited 1\d times in a row, first with\sexit status 7`, text)
	require.Regexp(t, `log:\s+"FATA\s+unlicensed"`, text)
}

func TestNodeIsRestartedAfterItsFirstStart(t *testing.T) {
	t.Parallel()
	code, text, _ := runCommand(t, "flaky", "-nemesis=none", "-duration=200ms", "-rate=200", "-v")
	require.Equal(t, cli.ExitOK, code, "%s", text)
	require.Contains(t, text, "excused: 1× exit (first start)")
}

// TestPanicFailsTheRun checks that a panic is reported with its stack, although the node recovers.
func TestPanicFailsTheRun(t *testing.T) {
	t.Parallel()
	code, text, out := runCommand(t, "panicky", "-nemesis=none", "-duration=500ms", "-rate=500")
	require.Equal(t, cli.ExitFail, code, "%s", text)
	require.Contains(t, text, "Panic on n1: planted")
	s, err := runs.ReadSummary(filepath.Join(out, "register-1"))
	require.NoError(t, err)
	require.True(t, strings.HasPrefix(s.Kind, "panic"), s.Kind)
	require.Len(t, s.Failures, 1)
	for _, name := range []string{runs.SummaryFile, runs.CrashFile, runs.ReportFile, runs.IssueFile} {
		content, err := os.ReadFile(filepath.Join(out, "register-1", name))
		require.NoError(t, err)
		require.Contains(t, string(content), "command_test.serve.func1", name)
	}
}

// TestBrokenClientProgramHasNoVerdict checks that a client program that fails ends the run early
// with a usage error, both before the system is ready and after the program has reported a read
// that would be a violation.
func TestBrokenClientProgramHasNoVerdict(t *testing.T) {
	t.Parallel()
	const (
		first = `read op; echo '{"id":1,"outcome":"ok","found":true,"read":"never written","swapped":false}'; `
		fail  = `read op; printf 'out of %s' luck >&2; `
	)
	for script, want := range map[string]string{
		fail + "exit 3":                      "exited or closed its stdout (exit status 3)",
		first + fail + "exit 3":              "exited or closed its stdout (exit status 3)",
		first + fail + "echo hello; read op": "the line: hello",
	} {
		code, text, _ := runCommand(t, "program:"+script, "-nemesis=none", "-clients=2", "-duration=1h")
		require.Equal(t, cli.ExitUsage, code, "%s", text)
		require.Contains(t, text, want)
		require.Contains(t, text, "its stderr: out of luck")
		require.NotContains(t, text, "verdict")
	}
}
