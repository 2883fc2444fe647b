package harness_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/report"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/nodelog"
	"ordeal/internal/xslices"
	"ordeal/world"
)

func TestInspectionAddsMessagesAndKeepsTheTrace(t *testing.T) {
	t.Parallel()
	dir, replayDir := t.TempDir(), t.TempDir()
	c := harness.Config{
		System:   toy{AnyReads: true},
		Nemesis:  "partition",
		Duration: 3 * time.Second,
		Files:    runs.Files{Out: dir},
	}
	recorded, err := harness.Run(c)
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, recorded.Verdict)
	require.NoFileExists(t, filepath.Join(dir, runs.MessagesFile))

	c.Out = replayDir
	c.Inspection = runs.NewInspection(recorded)
	replayed, err := harness.Run(c)
	require.NoError(t, err)
	require.Equal(t, recorded.TraceHash, replayed.TraceHash)
	require.Nil(t, replayed.Config.Inspection, "shrinking would repeat it")

	require.NoError(t, runs.AdoptInspection(recorded, dir, replayDir))
	messages, err := runs.ReadMessages(dir)
	require.NoError(t, err)
	require.Equal(t, report.Clients, messages[0].From)
	require.Less(t, messages[0].Sent, messages[0].Arrived)
	page, err := os.ReadFile(filepath.Join(dir, runs.ReportFile))
	require.NoError(t, err)
	require.Contains(t, string(page), `<g class="message`)
}

func TestPrintedLinesJoinTheLogsInOrder(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	log := filepath.Join(dir, "n1.log")
	require.NoError(t, os.WriteFile(log, []byte("     1.000 first\n     3.000 last\n"), 0o644))
	printed := func(seconds world.Time, node string) nodelog.Line {
		return nodelog.Line{At: seconds * world.Time(time.Second), Node: node, Event: report.PrintEvent, Text: "x=1"}
	}
	require.NoError(t, runs.AddLogLines(dir, []nodelog.Line{printed(2, "n1"), printed(2, "s4"), printed(4, "n1")}))
	text, err := os.ReadFile(log)
	require.NoError(t, err)
	require.Equal(t, "     1.000 first\n     2.000 print x=1\n     3.000 last\n     4.000 print x=1\n", string(text))
	text, err = os.ReadFile(filepath.Join(dir, runs.EventsFile))
	require.NoError(t, err)
	require.Regexp(t, `^ +2.000000 s4 .* print x=1\n$`, string(text))
}

func TestWaitsForLocksComeFirstAndIdleLoopsLast(t *testing.T) {
	t.Parallel()
	goroutine := func(state string, functions ...string) string {
		frames := xslices.Join(functions, "", func(f string) string { return f + "(0x1)\n\t/src/db/x.go:7 +0x1\n" })
		return "goroutine 1 [" + state + " ms]:\n" + frames + "\n"
	}
	const own = "example.com/db/store."
	first := goroutine("select (durable), 60000", own+"idle") +
		goroutine("IO wait, 59000", "net.(*conn).Read", "google.golang.org/grpc.read") +
		goroutine("select, 9000", "google.golang.org/grpc.invoke", own+"(*Peer).ask", own+"serve") +
		goroutine("sync.Mutex.Lock, 10", "sync.(*Mutex).Lock", own+"brief") +
		goroutine("sync.Mutex.Lock, 2000", "sync.(*Mutex).Lock", own+"apply")
	second := goroutine("sync.Mutex.Lock, 3000", "sync.(*Mutex).Lock", own+"apply")
	groups := runs.GroupWaiting([]runs.GoroutineDump{
		{Node: "n1", Main: "example.com/db/cmd/db", Text: first},
		{Node: "n2", Main: "example.com/db/cmd/db", Text: second},
	})
	require.Equal(t, []string{
		"2 goroutines on n1, n2 waited up to 3s in sync.Mutex.Lock at db/x.go:7 in store.apply",
		"1 goroutine on n1 waited up to 9s in select at db/x.go:7 in store.(*Peer).ask",
		"1 goroutine on n1 waited up to 10ms in sync.Mutex.Lock at db/x.go:7 in store.brief",
		"1 goroutine on n1 waited up to 1m0s in select at db/x.go:7 in store.idle",
	}, xslices.Map(groups, report.WaitingGroup.String))
	require.Equal(t, []bool{false, false, true, true}, xslices.Map(groups, func(g report.WaitingGroup) bool { return g.Idle }))
}

func TestPanicNamesItsLine(t *testing.T) {
	t.Parallel()
	const stack = "panic: boom\n\ngoroutine 7 [running]:\nlog.Panicf({0x1})\n\t/go/src/log/log.go:3 +0x1\n" +
		"example.com/db.(*Store).apply(0x1)\n\t/src/db/apply.go:41 +0x2\n"
	s := &runs.Summary{Verdict: checker.FAIL, Stack: stack}
	require.Equal(t, []string{"at db/apply.go:41 in db.(*Store).apply"}, s.Context())

	s.Stack += "example.com/db.(*Store).split(0x1)\n\t/src/db/split.go:7 +0x2\n"
	require.Equal(t, "called from: db/split.go:7 split", s.Context()[1])
}

// ones is an endless reader without zeros.
type ones struct{}

func (ones) Read(p []byte) (int, error) { return copy(p, bytes.Repeat([]byte{1}, len(p))), nil }

func TestNodeFilesAreKeptUpToTheirLimit(t *testing.T) {
	t.Parallel()
	sparse := strings.Repeat("\x00", 200_000) + "record" + strings.Repeat("\x00", 200_000)
	files := func(yield func(string, io.Reader) bool) {
		_ = yield("n1/huge", io.LimitReader(ones{}, harness.NodeFilesBytesMax+1)) &&
			yield("n1/wal/0", strings.NewReader(sparse)) && yield("n2/unreadable", nil)
	}
	dir := t.TempDir()
	nodes := filepath.Join(dir, runs.NodesDir)
	require.NoError(t, harness.KeepNodeFiles(dir, &runs.Summary{Verdict: checker.OK}, files))
	require.NoDirExists(t, nodes)

	failed := runs.Unfinished(checker.FAIL, "lost write")
	require.NoError(t, runs.Runner{}.Record(runs.Config{}, failed))
	require.NoError(t, harness.KeepNodeFiles(dir, failed, files))
	require.NoFileExists(t, filepath.Join(nodes, "n1/huge"))
	kept := map[string]string{}
	for name, content := range harness.FilesBelow(nodes) {
		text, err := io.ReadAll(content)
		require.NoError(t, err)
		kept[name] = string(text)
	}
	require.True(t, kept["n1/wal/0"] == sparse)
	require.Contains(t, kept["omitted.txt"], "n1/huge\nn2/unreadable\n")
}
