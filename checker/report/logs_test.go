package report

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/internal/nodelog"
	"ordeal/internal/testutil"
	"ordeal/world"
)

// sampleWithLogs returns a run whose three nodes together log one line per millisecond.
func sampleWithLogs(verdict checker.Verdict) Data {
	d := sampleRun(verdict)
	for at := world.Time(0); at < 20*second; at += world.Time(time.Millisecond) {
		n := int(at / world.Time(time.Millisecond))
		d.Logs = append(d.Logs, nodelog.Line{
			Node:   fmt.Sprintf("s%d", n%3+1),
			At:     at,
			Region: uint64(1001 + n%8),
			Text:   fmt.Sprintf("line %d", n),
		})
	}
	return d
}

func TestLogsAroundAViolation(t *testing.T) {
	t.Parallel()
	d := sampleWithLogs(checker.FAIL)
	d.Logs = append(d.Logs,
		nodelog.Line{Node: "pd", At: d.Violations[0].Ops[0].Invoke, Text: "WARN of no region,\nin two lines"})
	rows := logsAround(&d, &d.Violations[0])
	require.Len(t, rows, logAroundMax)
	at := checker.Clock(d.Violations[0].Ops[0].Invoke)
	warning := logEntry{Level: levelWarn, Text: "of no region, in two lines"}
	require.Contains(t, rows, logRow{At: at, Node: "pd", logEntry: warning})
	for _, r := range rows {
		require.Contains(t, []string{"", "region 1003", "region 1008"}, r.Region,
			"only these regions served the operations or have their key")
	}

	broken := checker.Violation{Check: "two leaders in one term", At: 7 * second}
	rows = logsAround(&d, &broken)
	require.Equal(t, "line 6989", rows[0].Text)
	require.Equal(t, "line 7000", rows[len(rows)-1].Text, "the lines before a violation have priority")
	broken.At = 0
	require.Empty(t, logsAround(&d, &broken), "the violation has no time")
}

// TestLogsAreBounded checks that the page keeps the lines around a violation, regardless of the log
// volume.
func TestLogsAreBounded(t *testing.T) {
	t.Parallel()
	d := largeRun(testutil.Size(10_000, 100_000))
	d.Verdict = checker.FAIL
	d.Violations = []checker.Violation{{Check: "x", Message: "x", At: 3 * second}}
	lines := testutil.Size(80_000, 400_000)
	for i := range lines {
		long := fmt.Sprint(i, strings.Repeat(" word", 200))
		d.Logs = append(d.Logs, nodelog.Line{Node: "s1", At: world.Time(i) * second / 20_000, Region: 1, Text: long})
	}
	html := render(t, d)
	require.Less(t, len(html), 8<<20)
	require.Contains(t, html, fmt.Sprint(lines/1000, "\u202f000 lines (those nearest"))
	p := packAndDecode(t, d, opsDrawnMax)
	require.NotEmpty(t, p.Logs.At)
	require.LessOrEqual(t, len(p.Logs.Text), logBytesMax+2*logBytesMax/logLineMax*len("…"))
	require.Less(t, p.Logs.At[0], int64(3e6))
	require.Greater(t, p.Logs.At[len(p.Logs.At)-1], int64(3e6))
}
