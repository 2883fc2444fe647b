package harness_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/checker/formats"
	"ordeal/harness"
	"ordeal/harness/runs"
	"ordeal/internal/nodelog"
)

// abruptLogger is a toy that logs one line, and does not close its log during the run, like a process that dies.
type abruptLogger struct {
	toy
	t *testing.T
}

func (s abruptLogger) Start(testbed *harness.Testbed) error {
	log, err := nodelog.Create(testbed.Events, 1 /* keep */)
	if err != nil {
		return err
	}
	s.t.Cleanup(func() { require.NoError(s.t, log.Close()) })
	log.Add(nodelog.Line{Text: "started"})
	return s.toy.Start(testbed)
}

func TestOnlyPassingRunsAreCompressed(t *testing.T) {
	t.Parallel()
	out := t.TempDir()
	for _, c := range []struct {
		verdict checker.Verdict
		suffix  string
	}{{verdict: checker.OK, suffix: runs.CompressedSuffix}, {verdict: checker.FAIL}} {
		system := abruptLogger{toy: toy{AnyReads: c.verdict == checker.FAIL}, t: t}
		s, err := harness.Run(harness.Config{
			System:   system,
			Nemesis:  "partition",
			Duration: time.Second,
			Files:    runs.Files{Out: out, Compact: true},
		})
		require.NoError(t, err)
		require.Equal(t, c.verdict, s.Verdict)
		for _, name := range []string{runs.HistoryFile, runs.EventsFile} {
			found, err := filepath.Glob(filepath.Join(out, name+"*"))
			require.NoError(t, err)
			require.Equal(t, []string{filepath.Join(out, name+c.suffix)}, found)
		}

		lines, err := runs.ReadLogs(os.DirFS(out))
		require.NoError(t, err)
		require.Equal(t, []nodelog.Line{{Text: "started"}}, lines)
		_, err = formats.ReadFiles([]string{filepath.Join(out, runs.HistoryFile)}, nil /* stdin */, formats.Options{})
		require.NoError(t, err)
		recorded, err := runs.ReadSummary(out)
		require.NoError(t, err)
		require.False(t, recorded.Config.Compact, "a replay writes plain files")
	}
}
