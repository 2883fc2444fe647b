package turnlog

import (
	"io/fs"
	"os"
	"slices"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"
)

// dirWith returns the directory of a run with some turns.
func dirWith(t *testing.T, turns []Turn) fs.FS {
	dir := t.TempDir()
	require.NoError(t, Log{Origin: time.Second, Turns: turns}.Write(dir))
	return os.DirFS(dir)
}

func TestFirstDifference(t *testing.T) {
	t.Parallel()
	recorded := []Turn{{Node: "n1"}, {Node: "n2", At: 3 * time.Second}, {Node: "n1", At: 4 * time.Second}}
	compare := func(replayed []Turn) string {
		difference, err := FirstDifference(dirWith(t, recorded), dirWith(t, replayed))
		require.NoError(t, err)
		return difference
	}
	const prefix = "the first turn that differs is that of n2 at 2.000 s, "
	for want, change := range map[string]func(*Turn){
		"in its packets":                              func(t *Turn) { t.Packets++ },
		"in its next timer":                           func(t *Turn) { t.Timer++ },
		"in its random draws, memory addresses":       func(t *Turn) { t.Draws, t.Addresses = 1, 1 },
		"where the replay has that of n3 at 2.000 s":  func(t *Turn) { t.Node = "n3" },
		"where the replay has that of n2 at -1.000 s": func(t *Turn) { t.At = 0 },
	} {
		replayed := slices.Clone(recorded)
		change(&replayed[1])
		replayed[2].Packets++
		require.Equal(t, prefix+want, compare(replayed))
	}
	require.Equal(t, prefix+"where the replay has the end of the run", compare(recorded[:1]))
	require.Contains(t, compare(append(recorded, Turn{Node: "n3"})), "the end of the run, where the replay has that of n3")
	require.Empty(t, compare(recorded))
}

func TestUnusableLogs(t *testing.T) {
	t.Parallel()
	_, err := FirstDifference(fstest.MapFS{}, dirWith(t, nil))
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = FirstDifference(dirWith(t, nil), fstest.MapFS{File: {Data: []byte("damaged")}})
	require.Error(t, err)
	require.NotErrorIs(t, err, fs.ErrNotExist)
}
