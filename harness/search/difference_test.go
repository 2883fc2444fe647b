package search

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
)

// runDirOf returns a run directory with the given files.
func runDirOf(files map[string]string) fstest.MapFS {
	dir := fstest.MapFS{runs.SummaryFile: {Data: []byte(`{"faults":[{"fault":"kill s1","at_s":2}]}`)}}
	for name, text := range files {
		dir[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return dir
}

// TestFirstDifference checks that log lines, operations and faults are compared in time order
// across files.
func TestFirstDifference(t *testing.T) {
	t.Parallel()
	const get = `{"id":1,"client":3,"kind":"get","key":"x","invoke_ns":1000000000,"return_ns":%d,"outcome":"ok"}` + "\n"
	one := runDirOf(map[string]string{
		runs.EventsFile: "   0.500000 s1   region 1     elected term=2\n" +
			"   3.000000 s2   region 1     elected term=3\n",
		"n1.log": "     1.000 started\nwithout a time\n", runs.HistoryFile: fmt.Sprintf(get, 2500000000),
	})
	var out strings.Builder
	require.NoError(t, printDifference(&out, one, one))
	require.Contains(t, out.String(), "are identical")

	other := runDirOf(map[string]string{
		runs.EventsFile: "   0.500000 s1   region 1     elected term=2\n", "n1.log": "     1.000 started\n",
		runs.HistoryFile: fmt.Sprintf(get, 2600000000),
	})
	out.Reset()
	require.NoError(t, printDifference(&out, one, other))
	var text []string
	for line := range strings.Lines(out.String()) {
		text = append(text, strings.Join(strings.Fields(line), " "))
	}
	require.Equal(t, []string{
		"0.500000 s1 region 1 elected term=2", "1.000000 n1 started", "2.000000 fault kill s1",
		"recorded 2.500000 c3 get x → absent, invoked at 1.000 s", "recorded 3.000000 s2 region 1 elected term=3",
		"replayed 2.600000 c3 get x → absent, invoked at 1.000 s",
	}, text[1:])

	require.ErrorContains(t, printDifference(&out, one, fstest.MapFS{}), runs.SummaryFile)
}

func TestAddressesAreNoDifference(t *testing.T) {
	t.Parallel()
	one := runDirOf(map[string]string{"n1.log": "     1.000 opened 0x7f3a5c001000\n     3.000 term 2\n"})
	other := runDirOf(map[string]string{"n1.log": "     1.000 opened 0x7f99e4c21000\n     3.000 term 3\n"})
	var out strings.Builder
	require.NoError(t, printDifference(&out, one, other))
	require.Regexp(t, `recorded .* term 2\nreplayed .* term 3\n$`, out.String())
	require.NotRegexp(t, `recorded .* opened`, out.String())
}
