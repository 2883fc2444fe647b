package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest/bugs"
	"ordeal/harness"
	"ordeal/harness/search"
	"ordeal/harness/search/cli"
	"ordeal/internal/browsertest"
)

// binary is the path of the ordeal executable that TestMain builds.
var binary string

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "ordeal-test-")
	if err != nil {
		panic(err)
	}
	binary = filepath.Join(dir, "ordeal")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", dir, ".")
	if out, err := build.CombinedOutput(); err != nil {
		panic(string(out))
	}
	code := m.Run()
	browsertest.Close()
	if err := os.RemoveAll(dir); err != nil {
		panic(err)
	}
	os.Exit(code)
}

// ordeal runs the binary in dir. Outside the source tree, the binary acts as its own worker.
func ordeal(t *testing.T, dir string, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	cmd := exec.Command(binary, args...)
	cmd.Dir = dir
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		require.NoError(t, err)
	}
	return cmd.ProcessState.ExitCode(), out.String(), errs.String()
}

// putGetHistory returns a JSONL history of two clients on one key: a put, then a get that returns read.
func putGetHistory(t *testing.T, read string) string {
	h := &checker.History{Ops: []checker.Op{
		{ID: 1, Client: 1, Kind: "put", Key: "k", Value: "v1", Invoke: 1, Return: 2, Outcome: "ok"},
		{ID: 2, Client: 2, Kind: "get", Key: "k", Found: read != "", Read: read, Invoke: 3, Return: 4, Outcome: "ok"},
	}}
	var b bytes.Buffer
	require.NoError(t, checker.WriteJSONL(&b, h))
	return b.String()
}

// TestUsageErrorsAreOneLine checks that each invalid command line exits with ExitUsage, prints a
// single line to stderr, and leaves the user's files intact.
func TestUsageErrorsAreOneLine(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name, content string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	good := putGetHistory(t, "v1")
	write("cut.jsonl", good[:len(good)-20])
	write("first.jsonl", good[:20])
	write("thesis.txt", "years of work\n")
	write("txn.edn", "{:process 0 :type :invoke :f :txn :value [[:r 1 nil] [:append 1 2]]}\n")
	write("cut/summary.json", `{"workload":"regi`)
	write("empty/nothing", "")
	write("bad/summary.json", `{"verdict":"OK","program":"ordeal run",`+
		`"config":{"workload":"register","seed":1,"nemesis":"kill","duration_ns":5000000000,"clients":8}}`)
	write("bad/schedule.txt", "+1.000s for 1.000s kill all\n+2.000s dance\n")
	write("out/register-1/thesis.txt", "years of work")
	for _, c := range []struct {
		args string
		want []string
	}{
		{
			args: "fly",
			want: []string{`unknown command "fly"`, "(valid: run, init, test, stress, nightly, check, replay, story, debug, serve, "},
		},
		{args: "tset etcd", want: []string{`unknown command "tset" (did you mean test?)`}},
		{args: "help fly", want: []string{`unknown command "fly"`}},
		{args: "ctl regoins", want: []string{`unknown command "ctl regoins" (did you mean regions?)`}},
		{args: "ctl", want: []string{"missing command", "ordeal ctl -h"}},
		{args: "ctl get", want: []string{"usage: ordeal ctl get KEY"}},
		{args: "completion tcsh", want: []string{`unknown shell "tcsh"`, "bash, zsh, fish"}},
		{args: "-fly", want: []string{"unknown flag -fly", "-version"}},
		{args: "run -nemsis=all", want: []string{"unknown flag -nemsis (did you mean -nemesis?)"}},
		{args: "run -replay=out/register-1", want: []string{"unknown flag -replay"}},
		{args: "test", want: []string{"no ordeal.yaml in this directory", "ordeal init"}},
		{args: "nightly -for=1h etcd", want: []string{`"etcd"`, "the system must precede the flags"}},
		{args: "nightly -system=etcd", want: []string{"unknown flag -system"}},
		{args: "run fly", want: []string{`"fly"`, "only flags are accepted"}},
		{args: "run -fly", want: []string{"unknown flag -fly", "-workload"}},
		{args: "run -nemesis=fly", want: []string{`unknown nemesis "fly"`, "partition"}},
		{args: "run --seeds=many", want: []string{"-seeds=many", "0 to 1000000"}},
		{args: "run -workload=register -seeds=1", want: []string{"out/register-1", "refusing to replace"}},
		{args: "run -trace=x -seeds=2 -out=traces", want: []string{"-trace=x", "requires a single run"}},
		{args: "run -out=cut.jsonl/deep -seeds=1", want: []string{"cut.jsonl/deep", "cut.jsonl is a file"}},
		{args: "nightly -merge -out=empty", want: []string{"no nightly.json found under empty"}},
		{args: "nightly fly", want: []string{`unknown system "fly"`, "etcd"}},
		{args: "nightly etcd -stores=3", want: []string{"unknown flag -stores", "-nodes"}},
		{args: "nightly -for=0s", want: []string{"-for=0s"}},
		{args: "nightly -shard=3/3", want: []string{"-shard=3/3", "i/n"}},
		{args: "nightly -shard=3", want: []string{"-shard=3", "i/n"}},
		{args: "nightly -out=out/register-1", want: []string{"out/register-1", "nightly.json", "refusing to use"}},
		{args: "hashes -nodes=0", want: []string{"-nodes=0", "1 to"}},
		{args: "replay", want: []string{"replay takes a run directory"}},
		{args: "replay a b c", want: []string{"replay takes a run directory"}},
		{args: "replay gone", want: []string{"gone is not a run directory", "out/register-1"}},
		{args: "replay cut", want: []string{"cut/summary.json is corrupt: unexpected end"}},
		{args: "replay empty", want: []string{"empty is not a run directory", "summary.json"}},
		{args: "replay bad", want: []string{"bad/schedule.txt", "line 2, column 9"}},
		{args: "serve gone", want: []string{"directory gone", "out"}},
		{args: "serve a b", want: []string{"serve takes one argument"}},
		{args: "serve -listen=nowhere:1:2 out", want: []string{"-listen=nowhere:1:2", "127.0.0.1:7474"}},
		{
			args: "serve -allowed-hosts=runs.example:7474 out",
			want: []string{"allowed-hosts", "without a scheme or port"},
		},
		{args: "check", want: []string{"want the files of one history", "missing argument"}},
		{args: "check gone.jsonl", want: []string{"gone.jsonl", "want the files of one history"}},
		{args: "check bad", want: []string{"no history in directory bad", "history.jsonl"}},
		{args: "check first.jsonl", want: []string{"first.jsonl", "invalid json history", "line 1", "truncated"}},
		{args: "check thesis.txt", want: []string{"thesis.txt", "unrecognized history format", "years of", "-format="}},
		{args: "check -format=fly cut.jsonl", want: []string{"-format=fly", "auto, jsonl, edn, json, records, log"}},
		{args: "check -format=edn cut.jsonl", want: []string{"cut.jsonl", "invalid edn history", "line 1"}},
		{args: "check -model=fly cut.jsonl", want: []string{"-model=fly", "register, kv"}},
		{
			args: "check -consistency=linearizable txn.edn",
			want: []string{"-consistency=linearizable", "strict-serializable", "read-committed"},
		},
		{
			args: "check -consistency=serializable -model=kv txn.edn",
			want: []string{"-model=kv", "cannot be combined with -consistency"},
		},
		{args: "check -out=copy.jsonl txn.edn", want: []string{"-out=copy.jsonl", "writing transactions requires"}},
		{
			args: "check -model=register txn.edn",
			want: []string{"txn.edn", ":txn of line 1", "unsupported by single-object models"},
		},
		{args: "check -out=x.txt cut.jsonl", want: []string{"-out=x.txt", ".edn or .jsonl"}},
		{args: "check -out=cut.jsonl cut.jsonl", want: []string{"-out=cut.jsonl", "exists", "new file"}},
		{args: "check -consistency=fresh cut.jsonl", want: []string{`"fresh"`, "own-writes, monotonic, stale, eventual"}},
		{args: "check -consistency=stale txn.edn", want: []string{"-consistency=stale", "for transactions"}},
		{
			args: "check -consistency=stale -model=set cut.jsonl",
			want: []string{"-consistency=stale applies only to registers", "set"},
		},
		{args: "check -report=page.txt cut.jsonl", want: []string{"-report=page.txt", ".html"}},
		{args: "check -timeout=-1s cut.jsonl", want: []string{"-timeout=-1s"}},
		{args: "run -schedule=empty/nothing", want: []string{"the file is empty", "-nemesis=none"}},
	} {
		code, stdout, stderr := ordeal(t, dir, strings.Fields(c.args)...)
		require.Equal(t, cli.ExitUsage, code, "%s: %s", c.args, stderr)
		require.Empty(t, stdout, c.args)
		lines := strings.Split(strings.TrimSpace(stderr), "\n")
		last := lines[len(lines)-1]
		for _, want := range c.want {
			require.Contains(t, last, want, c.args)
		}
		require.Len(t, lines, 1, c.args)
	}
	require.NoDirExists(t, filepath.Join(dir, "other"))
	content, err := os.ReadFile(filepath.Join(dir, "out/register-1/thesis.txt"))
	require.NoError(t, err)
	require.Equal(t, "years of work", string(content))
}

// TestInapplicableFlags checks that a flag without an effect is a usage error. It is the last flag
// of each command line.
func TestInapplicableFlags(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, content := range map[string]string{
		"faults.txt": "+1.000s for 1.000s kill all\n",
		"h.jsonl":    putGetHistory(t, "v1"),
		"txn.edn":    "{:process 0 :type :invoke :f :txn :value [[:r 1 nil] [:append 1 2]]}\n",
		"set.log":    "INFO - 0\t:invoke\t:add\t7\nINFO - 0\t:ok\t:add\t7\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	for _, line := range []string{
		"test etcd -simulated -without=disk",
		"test etcd -simulated -net=plain",
		"test etcd -without=pauses",
		"test etcd -read-mode=list -nodes=1",
		"test etcd -nemesis=list -seeds=3",
		"test etcd -consistency=serializable",
		"test etcd -schedule=faults.txt -nemesis=kill",
		"test postgres -simulated -isolation=serializable",
		"run -schedule=faults.txt -nemesis=kill",
		"run -dry-run -junit=x.xml",
		"run -json -v",
		"run -json -shrink=1m",
		"run -bug=list -seed=3",
		"run -bug=list -json",
		"run -nemesis=list -nodes=3",
		"hashes -out=x",
		"nightly -repeat=3",
		"nightly -merge -seed=3",
		"ctl get a -keys=3",
		"ctl bench -json",
		"ctl stores -yes",
		"ctl -at=127.0.0.1:1 stores -data=x",
		"ctl verify x -at=y",
		"check txn.edn -checker=porcupine",
		"check set.log -checker=porcupine",
		"check h.jsonl -order=time",
		"check h.jsonl -consistency=stale -checker=fast",
	} {
		args := strings.Fields(line)
		name, _, _ := strings.Cut(args[len(args)-1], "=")
		code, stdout, stderr := ordeal(t, dir, args...)
		require.Equal(t, cli.ExitUsage, code, "%s: %s", line, stderr)
		require.Contains(t, stderr, name+" does not apply", line)
		require.Empty(t, stdout, line)
	}
}

// TestCheckRegisters runs "ordeal check" on a valid and an invalid history. The violation must
// appear in text, in JSON, and after a conversion to EDN.
func TestCheckRegisters(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, harness.HistoryFile)
	require.NoError(t, os.WriteFile(file, []byte(putGetHistory(t, "v1")), 0o644))
	for _, arg := range []string{file, dir} {
		code, stdout, stderr := ordeal(t, dir, "check", arg)
		require.Equal(t, cli.ExitOK, code, stderr)
		require.Contains(t, stdout, "verdict: OK (2 operations recorded")
	}
	require.NoError(t, os.WriteFile(file, []byte(putGetHistory(t, "")), 0o644))
	code, stdout, stderr := ordeal(t, dir, "check", "-timeout=1m", file)
	require.Equal(t, cli.ExitFail, code, stderr)
	require.Contains(t, stdout, "verdict: FAIL")
	require.Contains(t, stdout, `of key "k"`)
	require.Contains(t, stdout, `1 ns  c1: put k = "v1" → ok (line 1)`)

	code, stdout, stderr = ordeal(t, dir, "check", "-json", "-out=history.edn", file)
	require.Equal(t, cli.ExitFail, code, stderr)
	var line checkJSON
	require.NoError(t, json.Unmarshal([]byte(stdout), &line))
	require.Equal(t, checker.FAIL, line.Verdict)
	require.Len(t, line.Violations, 1)
	require.Len(t, line.Violations[0].Ops, 2)
	code, stdout, stderr = ordeal(t, dir, "check", "-model=register", "history.edn")
	require.Equal(t, cli.ExitFail, code, stderr)
	require.Contains(t, stdout, "verdict: FAIL (2 operations recorded, 2 checked, on 1 key; edn, checked as register)")
}

// TestCheckObjects checks that a set history keeps its verdict when it is converted from a
// Jepsen log to JSONL and EDN.
func TestCheckObjects(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	log := "INFO - 0\t:invoke\t:add\t7\nINFO - 0\t:ok\t:add\t7\n" +
		"INFO - 0\t:invoke\t:read\tnil\nINFO - 0\t:ok\t:read\t#{}\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "jepsen.log"), []byte(log), 0o644))
	from := "jepsen.log"
	for _, to := range []string{"ours.jsonl", "theirs.edn", "again.jsonl"} {
		code, stdout, stderr := ordeal(t, dir, "check", "-out="+to, from)
		require.Equal(t, cli.ExitFail, code, stderr)
		require.Contains(t, stdout, "verdict: FAIL (2 operations recorded, 2 checked, on 1 key; ")
		require.Contains(t, stdout, "checked as set)")
		require.Contains(t, stdout, `is missing "7", although c0's add "7" to it had been acknowledged`)
		from = to
	}
	code, _, stderr := ordeal(t, dir, "check", "-model=counter", "ours.jsonl")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "(valid: increment, get) for model counter")
}

// TestCheckTransactions checks that -consistency determines whether write skew is a
// violation.
func TestCheckTransactions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var text strings.Builder
	for _, typ := range []string{"invoke", "ok"} {
		for process, value := range []string{"[:append :x 1] [:r :y nil]", "[:append :y 1] [:r :x nil]"} {
			fmt.Fprintf(&text, "{:type :%s, :process %d, :f :txn, :value [%s]}\n", typ, process, value)
		}
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "history.edn"), []byte(text.String()), 0o644))
	code, stdout, stderr := ordeal(t, dir, "check", "history.edn")
	require.Equal(t, cli.ExitFail, code, stderr)
	require.Contains(t, stdout,
		"verdict: FAIL (2 transactions recorded, 4 operations checked, on 2 keys; edn, checked as strict-serializable)")
	require.Contains(t, stdout, "the strongest level satisfied is strong-snapshot-isolation")
	require.Contains(t, stdout, "\nwrite skew (G2-item): c1 at ")
	code, _, stderr = ordeal(t, dir, "check", "-consistency=snapshot-isolation", "history.edn")
	require.Equal(t, cli.ExitOK, code, stderr)
	code, stdout, _ = ordeal(t, dir, "check", "-json", "-consistency=serializable", "history.edn")
	require.Equal(t, cli.ExitFail, code)
	require.Contains(t, stdout, `"consistency":"serializable","holds":["strong-snapshot-isolation"]`)
	code, _, stderr = ordeal(t, dir, "check", "-consistency=linearizable", "history.edn")
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, stderr, "want strict-serializable, ")
}

// TestCheckTruncatedHistory checks that a truncated last line, as left by a crash, does not
// prevent OK, but that a malformed line does.
func TestCheckTruncatedHistory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	good := putGetHistory(t, "v1")
	third := `{"id":3,"client":1,"kind":"get","key":"j","invoke_ns":9,"return_ns":10,"outcome":"ok"}` + "\n"
	stale := putGetHistory(t, "")
	truncated := third[:20]
	for _, c := range []struct {
		name    string
		history string
		code    int
		lines   []string
	}{
		{
			name:    "truncated",
			history: good + third + truncated,
			code:    cli.ExitOK,
			lines: []string{
				"verdict: OK (3 operations recorded, 2 checked",
				"line 4: the file is truncated in the middle of a value; the 3 operations before it were " +
					"checked, treating incomplete ones as indeterminate",
			},
		},
		{
			name:    "malformed",
			history: good + third + "{}\n",
			code:    cli.ExitInconclusive,
			lines:   []string{"verdict: INCONCLUSIVE", "line 4: ", "only the 3 operations before it were checked"},
		},
		{
			name:    "truncated after a violation",
			history: stale + third + truncated,
			code:    cli.ExitFail,
			lines:   []string{"verdict: FAIL", "line 4: "},
		},
		{
			name:    "malformed after a violation",
			history: stale + third + truncated + "\n" + third,
			code:    cli.ExitFail,
			lines:   []string{"verdict: FAIL", "line 4: ", "only the 3"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			require.NoError(t, os.WriteFile(filepath.Join(dir, "history.jsonl"), []byte(c.history), 0o644))
			code, stdout, stderr := ordeal(t, dir, "check", "history.jsonl")
			require.Equal(t, c.code, code, "%s%s", stdout, stderr)
			for _, line := range c.lines {
				require.Contains(t, stdout, line)
			}
		})
	}
}

func TestHelp(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for args, want := range map[string][]string{
		"":            {"ordeal run -nemesis=all -seeds=20", "replay", "check", "nightly"},
		"-h":          {"ordeal run -nemesis=all -seeds=20"},
		"run -h":      {"ordeal run [flags]", "-bug=list", "-nemesis names", "Exit codes"},
		"help run":    {"ordeal run [flags]", "-nemesis names"},
		"replay -h":   {"ordeal replay DIR"},
		"check -help": {"history.jsonl", "-timeout"},
	} {
		code, stdout, stderr := ordeal(t, dir, strings.Fields(args)...)
		require.Equal(t, cli.ExitOK, code, "%s: %s", args, stderr)
		for _, w := range want {
			require.Contains(t, stdout, w, args)
		}
		require.NotContains(t, stdout, "for a driver", "the worker command must be hidden")
	}
	code, stdout, _ := ordeal(t, dir, "run", "-bug=list")
	require.Equal(t, cli.ExitOK, code)
	for _, b := range bugs.All() {
		require.Contains(t, stdout, b.Name)
	}
}

// TestRunAndReplayAndHashes checks that the run, replay and hashes commands agree on the trace hash
// of a seed, and that replay reports a recorded hash that differs.
func TestRunAndReplayAndHashes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	flags := []string{"-workload=register", "-seed=1", "-seeds=1", "-nemesis=none", "-duration=1s"}
	code, stdout, stderr := ordeal(t, dir, append([]string{"run"}, flags...)...)
	require.Equal(t, cli.ExitOK, code, "%s%s", stdout, stderr)
	require.Contains(t, stdout, "verdict: OK")
	require.NotContains(t, stderr, "building")
	run := filepath.Join("out", "register-1")
	recorded, err := harness.ReadSummary(filepath.Join(dir, run))
	require.NoError(t, err)

	code, stdout, stderr = ordeal(t, dir, "replay", run)
	require.Equal(t, cli.ExitOK, code, "%s%s", stdout, stderr)
	require.Contains(t, stdout, "the traces agree")

	code, stdout, stderr = ordeal(t, dir, "replay", "-json", run)
	require.Equal(t, cli.ExitOK, code, "%s%s", stdout, stderr)
	var both search.Comparison
	require.NoError(t, json.Unmarshal([]byte(stdout), &both))
	require.True(t, both.Agree)
	require.Equal(t, recorded.TraceHash, both.Replayed.TraceHash)

	code, stdout, stderr = ordeal(t, dir, append([]string{"run", "-json"}, flags...)...)
	require.Equal(t, cli.ExitOK, code, stderr)
	var s harness.Summary
	require.NoError(t, json.Unmarshal([]byte(stdout), &s))
	require.Equal(t, recorded.TraceHash, s.TraceHash)

	code, stdout, stderr = ordeal(t, dir, append([]string{"hashes"}, flags...)...)
	require.Equal(t, cli.ExitOK, code, stderr)
	require.Equal(t, "register 1 "+recorded.TraceHash+"\n", stdout)

	recorded.TraceHash = "0123"
	require.NoError(t, harness.WriteSummary(filepath.Join(dir, run), recorded))
	code, stdout, _ = ordeal(t, dir, "replay", run)
	require.Equal(t, cli.ExitInconclusive, code)
	require.Contains(t, stdout, "replay diverged")
	code, stdout, _ = ordeal(t, dir, "replay", "-json", run)
	require.Equal(t, cli.ExitInconclusive, code)
	require.NoError(t, json.Unmarshal([]byte(stdout), &both))
	require.False(t, both.Agree)
}

func TestNightly(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	flags := []string{
		"nightly", "-workload=register", "-seed=1", "-seeds=3", "-nemesis=none", "-duration=1s", "-out=night",
	}
	for runs := 3; runs <= 6; runs += 3 {
		code, stdout, stderr := ordeal(t, dir, flags...)
		require.Equal(t, cli.ExitOK, code, "%s%s", stdout, stderr)
		require.Contains(t, stdout, fmt.Sprintf(": %d OK\n", runs))
		require.Contains(t, stdout, "verdict: OK")
	}
	page, err := os.ReadFile(filepath.Join(dir, "night", "index.html"))
	require.NoError(t, err)
	require.Contains(t, string(page), "</span> Nightly run 2: 3 runs")
}

// TestDisasterCountsAsLoad uses the one step that resumes the clients after their history was checked.
func TestDisasterCountsAsLoad(t *testing.T) {
	t.Parallel()
	code, stdout, stderr := ordeal(t, t.TempDir(), "run", "-workload=register", "-seeds=1", "-nemesis=disaster")
	require.Equal(t, cli.ExitOK, code, stdout+stderr)
	require.Regexp(t, `faults under load: .* [1-9]\d* crash`, stdout)
	require.Contains(t, stdout, "histories checked: 1 of 1 linearizable")
}
