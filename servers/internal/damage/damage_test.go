package damage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis/target"
	"ordeal/servers"
)

// TestDamageFile checks that only the data of eligible files is damaged, that a small file is not
// hidden by many large ones, and that the damage can be undone.
func TestDamageFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	padded := strings.Repeat("\x00x", 2500) + strings.Repeat("\x00", 70000)
	files := map[string]string{
		"db/1.log":      padded,
		"db/2.log":      padded,
		"db/3.log":      padded,
		"db/meta":       "m",
		"db/empty":      "",
		"db/zeros":      "\x00\x00",
		"db/server.log": "text",
		"db/conf":       "c",
		"other":         "o",
	}
	require.NoError(t, os.Mkdir(filepath.Join(dir, "db"), 0o755))
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	changed := func() (names []string) {
		for name, text := range files {
			now, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			if strings.TrimRight(string(now), "\x00") != strings.TrimRight(text, "\x00") {
				names = append(names, name)
			}
		}
		return names
	}
	tolerances := servers.Tolerances{Corruption: []string{"db"}, Truncation: []string{"d?/*"}, Except: []string{"conf"}}
	hits := map[string]int{}
	for choice := range uint64(90) {
		description, _, undo, err := File(tolerances, dir, target.FlipBit+target.DataFault(choice%3), choice)
		require.NoError(t, err)
		require.Regexp(t, `of (5000 in db/\d.log|1 in db/meta)$`, description)
		require.Equal(t, []string{description[strings.Index(description, "db/"):]}, changed())
		hits[changed()[0]]++
		require.NoError(t, undo(false))
		require.Empty(t, changed())
	}
	require.Len(t, hits, 4)
	require.InDelta(t, 30, hits["db/meta"], 15)

	// An undo keeps what the server has appended, and does not revive a file that it has removed.
	meta := filepath.Join(dir, "db/meta")
	_, _, undo, err := File(servers.Tolerances{Corruption: []string{"meta"}}, dir, target.FlipBit, 1)
	require.NoError(t, err)
	require.NoError(t, writeAt(meta, []byte("ore"), 1))
	require.NoError(t, undo(true))
	files["db/meta"] = "more"
	require.Empty(t, changed())
	require.NoError(t, os.Remove(meta))
	require.NoError(t, undo(false))
	require.NoFileExists(t, meta)
}
