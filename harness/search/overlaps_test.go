package search_test

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/world"
)

func TestPageBeginsWithFindingsAndOverlaps(t *testing.T) {
	t.Parallel()
	_, _, dir := fakeExecutor(func(_ context.Context, c runs.Config, s *runs.Summary) error {
		s.Unobserved = map[world.ChangeKind]int{world.LeaderTransfer: 1}
		s.Overlaps = map[string]runs.Overlap{
			runs.AnyFamily: {Faults: 3, Changes: map[world.ChangeKind]int{world.LeaderTransfer: 1}},
			"kill":         {Faults: 2, Changes: map[world.ChangeKind]int{world.LeaderTransfer: 1}},
			"disk":         {Faults: 1},
		}
		if c.Seed == 2 {
			s.Verdict, s.Kind, s.Reasons = checker.FAIL, "loss", []string{"n1 is empty"}
		}
		return nil
	}).main(t, "-seeds=2", "-shrink=0")
	page, err := os.ReadFile(filepath.Join(dir, "runs.html"))
	require.NoError(t, err)
	text := strings.Join(strings.Fields(regexp.MustCompile(`<.*?>`).ReplaceAllString(string(page), " ")), " ")
	require.Regexp(t, `n1 is empty .* Which faults met .* operations: 14 ok`, text)
	require.Contains(t, text, "leader transfers met, of 8 splits met, of 0 any 6 2 never kill 4 2 never Faults")
	require.Contains(t, text, "Faults that met no change: disk (2).")
	require.Contains(t, string(page), `<i style="width: 25%">`)
}
