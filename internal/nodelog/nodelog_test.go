package nodelog

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWriterKeepsTheNewestLines(t *testing.T) {
	t.Parallel()
	w, err := Create("", 3)
	require.NoError(t, err)
	require.Empty(t, w.Since(0))
	for i := range 5 {
		w.Add(Line{Text: fmt.Sprint(i)})
	}
	require.Equal(t, 5, w.Count())
	require.Equal(t, []Line{{Text: "2"}, {Text: "3"}, {Text: "4"}}, w.Since(0))
	require.Equal(t, []Line{{Text: "4"}}, w.Since(4))
	require.Empty(t, w.Since(5))
	require.NoError(t, w.Close())
}

// TestFileFormats checks how process output and events are written to a log file, and how Parse
// reads them back.
func TestFileFormats(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "n1.log")
	read := func() string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return string(text)
	}
	w, err := Create(path, 1)
	require.NoError(t, err)
	long := strings.Repeat("x", textMax+1)
	w.Add(Line{At: 1e9, Node: "n1", Text: "\tindented"})
	w.Add(Line{At: 1.5e9, Node: "n1", Text: long})
	output := "     1.000 \tindented\n     1.500 " + long + "\n"
	require.Equal(t, output, read(), "output must be written unclipped and immediately")
	require.Equal(t, long[:textMax], w.Since(0)[0].Text)

	w.Add(Line{At: 2e9, Node: "s2", Region: 7, Event: "elected", Text: "term=2"})
	w.Add(Line{At: 3e9, Node: "pd", Event: "started"})
	require.NoError(t, w.Close())
	w.Add(Line{Text: "too late"})
	require.NoError(t, w.Close())
	require.Equal(t, output+"   2.000000 s2   region 7     elected term=2\n   3.000000 pd   -            started\n",
		read())

	require.Equal(t, []Line{
		{At: 1e9, Node: "n1", Text: "indented"},
		{At: 1.5e9, Node: "n1", Text: long[:textMax]},
		{At: 2e9, Node: "n1", Text: "s2   region 7     elected term=2"},
		{At: 3e9, Node: "n1", Text: "pd   -            started"},
	}, Parse("n1", read()+"no time\n"))
}
