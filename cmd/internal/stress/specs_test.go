package stress

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
)

func TestSpecFailures(t *testing.T) {
	t.Parallel()
	lines := strings.Split(`=== RUN   TestGinkgo
		• [FAILED] [0.029 seconds]
		Books [It] are counted
		/src/books_test.go:12
		  [FAILED] in [It] - /src/books_test.go:13 @ 01/15/27 08:32:15.561
		  [FAILED] got one

		  want two
		  In [It] at: /src/books_test.go:13 @ 01/15/27 08:32:15.561
		Summarizing 2 Failures:
		  [FAIL] Books [It] are counted
		  /src/books_test.go:13
		  [PANICKED!] Books [It] are sorted
		  /src/books_test.go:21
		--- FAIL: TestGinkgo (0.09s)
		=== RUN   TestPlain
		--- FAIL: TestPlain (0.00s)
		=== RUN   TestGocheck
		FAIL: shelf_test.go:7: Shelf.TestEmpty
		--- FAIL: TestGocheck (0.00s)`, "\n")
	specs := func(test string) []string {
		describe := func(f failure) string { return f.spec + "|" + f.specLine + "|" + f.message }
		return xslices.Map(specFailures(failure{test: test}, lines), describe)
	}
	require.Equal(t, []string{
		"Books [It] are counted|books_test.go:13|got one\nwant two",
		"Books [It] are sorted|books_test.go:21|the spec has failed; see the log",
	}, specs("TestGinkgo"))
	require.Empty(t, specs("TestPlain"))
	require.Equal(t, []string{"Shelf.TestEmpty|shelf_test.go:7|the spec has failed; see the log"}, specs("TestGocheck"))
}
