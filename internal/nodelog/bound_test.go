package nodelog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShorten(t *testing.T) {
	t.Parallel()
	for log, want := range map[string]string{
		"one\ntwo\nsix\n":              "one\ntwo\nsix\n",
		"one\ntwo\nsix\nten\nlast\n":   "one\n" + omission + "last\n",
		"a single line without an end": "a sing\n" + omission + "an end",
	} {
		require.Equal(t, want, string(Shorten([]byte(log), 6)))
	}
}

// requireBounded checks that a log file has both its ends, and one mark between them.
func requireBounded(t *testing.T, path string) {
	t.Helper()
	text, err := readFile(path)
	require.NoError(t, err)
	log := string(text)
	require.LessOrEqual(t, len(log), FileMax)
	require.Contains(t, log[:100], "first")
	require.True(t, strings.HasSuffix(log, "last\n"))
	require.Equal(t, 1, strings.Count(log, omission))
}

func TestFilesAreBounded(t *testing.T) {
	t.Parallel()
	filler := strings.Repeat("x", 1<<20)
	for _, name := range []string{"n1.log", "events.log" + CompressedSuffix} {
		path := filepath.Join(t.TempDir(), name)
		w, err := Create(path, 1)
		require.NoError(t, err)
		w.Add(Line{Text: "first"})
		for range 2 * FileMax / len(filler) {
			w.Add(Line{Event: "noise", Text: filler})
		}
		w.Add(Line{Text: "last"})
		require.NoError(t, w.Close())
		requireBounded(t, path)
	}

	path := filepath.Join(t.TempDir(), "store1.log")
	require.NoError(t, os.WriteFile(path, []byte("first\n"+strings.Repeat(filler+"\n", 33)+"last\n"), 0o644))
	require.NoError(t, Trim(path))
	requireBounded(t, path)
}
