package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/delve"
	"ordeal/internal/testutil"
)

// requireDelve skips a test unless it is long and Delve is installed. In CI, a missing Delve fails the test.
func requireDelve(t *testing.T) {
	testutil.OnlyLong(t)
	if _, err := delve.Find(); err != nil && os.Getenv("CI") == "" {
		t.Skip(err)
	} else {
		require.NoError(t, err)
	}
}

// requireSameTrace checks that the latest replay of the run in dir has that run's trace hash.
func requireSameTrace(t *testing.T, dir string) {
	recorded, err := runs.ReadSummary(dir)
	require.NoError(t, err)
	replayed, err := runs.ReadSummary(filepath.Join(dir, runs.ReplayDir))
	require.NoError(t, err)
	require.NotEmpty(t, recorded.TraceHash)
	require.Equal(t, recorded.TraceHash, replayed.TraceHash)
	require.NoError(t, runs.RemoveRun(filepath.Join(dir, runs.ReplayDir)))
}

// debugWith types commands into `ordeal debug`, and returns its output.
func debugWith(t *testing.T, commands string, dir string, flags ...string) string {
	cmd := exec.Command(binary, append([]string{"debug", dir}, flags...)...)
	cmd.Stdin = strings.NewReader(commands)
	out, _ := cmd.CombinedOutput() // the exit code is the verdict
	require.Contains(t, string(out), "the traces agree")
	requireSameTrace(t, dir)
	return string(out)
}

// lineOf returns FILE:LINE for the only line of a file that has the given text.
func lineOf(t *testing.T, file, text string) string {
	source, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(string(source), text))
	before, _, _ := strings.Cut(string(source), text)
	return fmt.Sprintf("%s:%d", file, strings.Count(before, "\n")+1)
}

func TestDelveOnASimulatedServer(t *testing.T) {
	testutil.OnlyLinux(t)
	requireDelve(t)
	t.Parallel()
	source := filepath.Join(t.TempDir(), "racy")
	require.NoError(t, os.CopyFS(source, os.DirFS("testdata/racy")))
	require.NoError(t, os.WriteFile(filepath.Join(source, "plan"), []byte("+0.5s for 0.2s kill all\n"), 0o644))
	code, stdout, stderr := ordeal(t, source, "test", "-simulated", "-schedule=plan", "-workload=register",
		"-duration=1s", "-clients=2", "-seeds=1", "-check=false")
	require.Equal(t, cli.ExitOK, code, stdout+stderr)
	dir := filepath.Join(source, "out", "register-1")
	put := lineOf(t, filepath.Join(source, "main.go"), "check(json.NewEncoder(journal)")
	load := lineOf(t, filepath.Join(source, "main.go"), "journal = f")

	out := debugWith(t, "print key\nbreak "+put+" if sim.Seconds > 0.8\ncontinue\nprint sim.Seconds > 0.8\nquit\n",
		dir, "-at=0.6s", "-node=n1", "-break="+put)
	// A process is held before the turn that reaches the time.
	require.Regexp(t, `(?s)stopped n1 at 0\.(59|[67]).*\(dlv\) "k.*\(dlv\) true`, out)

	// The second statement runs before each process has blocked for the first time.
	_, stdout, stderr = ordeal(t, source, "replay", dir, "-print="+put+" key, len(values)", "-print="+load+" f.file.name")
	require.Regexp(t, `key +len\(values\)\n.* n1 .* "k.*" +\d+`, stdout, stderr)
	log, err := os.ReadFile(filepath.Join(dir, runs.ReplayDir, "n1.log"))
	require.NoError(t, err)
	require.GreaterOrEqual(t, strings.Count(string(log), `name="snapshot"`), 2, "one for each start: %s", stdout)
	requireSameTrace(t, dir)

	for statement, want := range map[string]string{
		put + " kye":            "no variable kye is visible there (the nearest is key)",
		put + " journal.fiel":   "journal has no field fiel (the nearest is file)",
		put + " key if key":     "the condition key is not a boolean",
		put + " key if key > 1": "invalid condition key > 1",
		"racy/mian.go:1 key":    "the nearest is racy/main.go",
		"racy/main.go:2 values": "line 2 has no code (the nearest line with code is",
	} {
		code, _, stderr := ordeal(t, source, "replay", dir, "-print="+statement)
		require.Equal(t, cli.ExitUsage, code, stderr)
		require.Contains(t, stderr, want)
	}
	checkEditor(t, dir, put)
}

// checkEditor attaches to a node as an editor does, and reads its stack through the Debug Adapter Protocol.
func checkEditor(t *testing.T, dir, line string) {
	cmd := exec.Command(binary, "debug", dir, "-at=0.6s", "-node=n1", "-break="+line, "-listen=127.0.0.1:0")
	pipe, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer func() { _ = cmd.Process.Kill() }()
	out := bufio.NewScanner(pipe)
	for out.Scan() && !strings.HasPrefix(out.Text(), "Delve listens at ") {
	}
	conn, err := net.Dial("tcp", out.Text()[strings.LastIndex(out.Text(), " ")+1:])
	require.NoError(t, err, out.Text())
	defer conn.Close()

	in := textproto.NewReader(bufio.NewReader(conn))
	call := func(command, arguments string) string {
		request := fmt.Sprintf(`{"seq":1,"type":"request","command":%q,"arguments":%s}`, command, arguments)
		_, err := fmt.Fprintf(conn, "Content-Length: %d\r\n\r\n%s", len(request), request)
		require.NoError(t, err)
		for {
			header, err := in.ReadMIMEHeader()
			require.NoError(t, err)
			size, _ := strconv.Atoi(header.Get("Content-Length"))
			body := make([]byte, size)
			_, err = io.ReadFull(in.R, body)
			require.NoError(t, err)
			var response struct{ Type string }
			if require.NoError(t, json.Unmarshal(body, &response)); response.Type == "response" {
				require.Contains(t, string(body), `"success":true`)
				return string(body)
			}
		}
	}
	call("initialize", `{"adapterID":"go","pathFormat":"path","linesStartAt1":true,"columnsStartAt1":true}`)
	call("attach", `{"mode":"remote","stopOnEntry":true}`)
	call("configurationDone", `{}`)
	require.Contains(t, call("threads", `{}`), "main.put")
	call("continue", `{"threadId":1}`)
	for out.Scan() {
	}
	require.NoError(t, out.Err())
	require.NoError(t, cmd.Wait())
	requireSameTrace(t, dir)
}

func TestDelveOnTheStore(t *testing.T) {
	requireDelve(t)
	t.Parallel()
	out := t.TempDir()
	code, stdout, stderr := ordeal(t, "", "run", "-bug=stale-read", "-workload=register", "-until-fail", "-shrink=0",
		"-cases=", "-out="+out)
	require.Equal(t, cli.ExitFail, code, stdout+stderr)
	_, report, _ := strings.Cut(stdout, "report: ")
	dir := filepath.Dir(strings.TrimSpace(report))
	require.Regexp(t, `(?s)stopped (s\d+) at.*\(dlv\) "s\d+".*Step`, debugWith(t, "print sim.Node\nbt\n", dir, "-at=failure"))
	require.Regexp(t, `stopped s\d+ at`, debugWith(t, "quit\n", dir))

	_, stdout, stderr = ordeal(t, "", "replay", dir, "-print=applySplit p.region.Id")
	require.Regexp(t, `p.region.Id\n.* s\d+ +applySplit +\d+`, stdout, stderr)
	requireSameTrace(t, dir)
}

func TestDebuggingExplainsWhatIsMissing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := runs.Config{Workload: "register", Nemesis: "none"}.WithDefaults()
	c.Out = dir
	s := &runs.Summary{Verdict: "OK", TraceHash: "1", VirtualS: 10}
	require.NoError(t, runs.Runner{Name: "ordeal run"}.Record(c, s))
	for want, args := range map[string][]string{
		"has no failure with a known time":                   {"debug", dir},
		"-at=3 is no step, because the verdict was OK":       {"debug", dir, "-at=3"},
		"want the number of a step, a time from 0s to 10.00": {"debug", dir, "-at=11s"},
		"-at does not apply without -print":                  {"replay", dir, "-at=1s"},
		"keeps no story":                                     {"story", dir},
		"install it with: go install github.com/go-delve":    {"debug", dir, "-at=1s", "-node=s1"},
	} {
		cmd := exec.Command(binary, args...)
		cmd.Env = append(os.Environ(), "PATH=")
		out, _ := cmd.CombinedOutput()
		require.Contains(t, string(out), want)
		require.Equal(t, cli.ExitUsage, cmd.ProcessState.ExitCode(), want)
	}
}
