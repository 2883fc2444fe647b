package stress

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
	"ordeal/internal/xslices"
)

func TestSelectTests(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ run, skip, want string }{
		{want: "^TestA$; ^TestAB$; ^TestC$"},
		{run: "A", want: "^TestA$; ^TestAB$"},
		{run: "A|B", skip: "A$", want: "^TestAB$"},
		{run: "B/x|C|B/y/z", want: "^TestAB$/x|^TestAB$/y/z; ^TestC$"},
		{run: `(B|C)[/|]?\/?/x`, want: "^TestAB$/x; ^TestC$/x"},
		{run: "C", skip: "A|/slow", want: "^TestC$ ^TestC$/slow"},
	} {
		var run, skip pattern
		require.NoError(t, run.Set(c.run))
		require.NoError(t, skip.Set(c.skip))
		tests := selectTests(testPackage{}, []string{"TestA", "TestAB", "TestC"}, &run, &skip)
		if last := len(tests) - 1; last > 0 {
			require.Equal(t, runs.GoTest{Run: c.run, Skip: c.skip}, tests[last], "all together")
			tests = tests[:last]
		}
		describe := func(test runs.GoTest) string { return strings.TrimSpace(test.Run + " " + test.Skip) }
		require.Equal(t, c.want, xslices.Join(tests, "; ", describe), "%+v", c)
	}
	require.Error(t, new(pattern).Set("A/("))
}

func TestLabelsDiffer(t *testing.T) {
	t.Parallel()
	tests := xslices.Map([]string{"m/a/util", "m/b/util", "m/raft"}, func(pkg string) runs.GoTest {
		return runs.GoTest{Package: pkg, Name: "Test"}
	})
	require.Equal(t, []string{"m+a+util.Test", "m+b+util.Test", "raft.Test"}, slices.Sorted(maps.Keys(labelTests(tests))))
	require.Contains(t, labelTests(tests[:1]), "Test")
}
