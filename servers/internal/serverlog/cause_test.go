package serverlog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/nodelog"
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
		require.Equal(t, want, LikelyCause(WithoutUsage(lines)), name)
	}
}

// TestLastWords checks the quotation for an exit at 10 s. Each line starts with its time in milliseconds.
func TestLastWords(t *testing.T) {
	t.Parallel()
	for log, want := range map[string]LastWords{
		"9000 [ERROR] failed to reach n2\n9999 [ERROR] the log has a gap":    {Reason: "[ERROR] the log has a gap"},
		"9999 [ERROR] failed to reach n2\n9999 the log has a gap":            {Reason: "the log has a gap"},
		"9000 FATAL the log has a gap\n9999 bye":                             {Reason: "FATAL the log has a gap"},
		"9999 [ERROR] bad block\n9999 [ERROR] plugin failed\n9999 INFO done": {Reason: "[ERROR] bad block"},
		"9000 [ERROR] no peer\n9999 INFO removed":                            {Reason: "[ERROR] no peer", Last: "INFO removed"},
		"4000 [ERROR] failed to reach n2":                                    {},
	} {
		var lines []nodelog.Line
		for line := range strings.SplitSeq(log, "\n") {
			milliseconds, text, _ := strings.Cut(line, " ")
			at, err := time.ParseDuration(milliseconds + "ms")
			require.NoError(t, err)
			lines = append(lines, nodelog.Line{At: world.Time(at), Text: text})
		}
		require.Equal(t, want, FindLastWords(lines, world.Time(10*time.Second)), log)
	}
}

func TestOnlyErrorsDuringACallAreQuoted(t *testing.T) {
	t.Parallel()
	now := world.Time(time.Second)
	l, err := Create(t.TempDir(), "n1", func() world.Time { return now })
	require.NoError(t, err)
	defer l.Close()
	l.Print("error: invalid handshake")
	now = now.Add(6 * time.Second)
	l.Print("put received")
	require.Zero(t, l.ErrorDuring(now, now))
	l.Print("put failed")
	require.Equal(t, "put failed", l.ErrorDuring(now, now))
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
	require.Equal(t, map[string][]byte{"data/n1.err": []byte("new\n")}, Files(dir, 4))
}
