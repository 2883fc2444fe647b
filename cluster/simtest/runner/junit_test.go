package runner

import (
	"encoding/xml"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
)

func TestJUnit(t *testing.T) {
	t.Parallel()
	bad, doubtful := result(t, 7, checker.FAIL), result(t, 8, checker.UNKNOWN)
	bad.Summary.Reasons = []string{`c4 read "x" < y`}
	text, err := JUnit([]Result{result(t, 6, checker.OK), bad, doubtful, {Config: configs(t, "out", 9)[0]}})
	require.NoError(t, err)
	var s junitSuite
	require.NoError(t, xml.Unmarshal(text, &s))
	require.Equal(t, []int{4, 1, 2}, []int{s.Tests, s.Failures, s.Skipped})
	require.Equal(t, `c4 read "x" < y`, s.Cases[1].Failure.Message)
	require.Equal(t, "go run ./cmd/ordeal replay out/register-7", s.Cases[1].Failure.Text)
	require.Nil(t, s.Cases[0].Failure)
}

func TestAnnotationsAreOneLine(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	annotate(&out, checker.FAIL, "stale read: c4, c5", "100 %\nreplay")
	require.Equal(t, "::error title=stale read%3A c4%2C c5::100 %25%0Areplay\n", out.String())
}
