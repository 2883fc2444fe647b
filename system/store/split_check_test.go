package store

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
)

// TestSizeScansAreFair checks that size scans are fair. Regions just below the split limit that are
// constantly overwritten are constantly rescanned, and must not starve a region that exceeds the
// limit.
func TestSizeScansAreFair(t *testing.T) {
	t.Parallel()
	s := &script{t: t}
	do := func(line string, args ...any) string {
		cmd, parsed, err := datadriven.ParseLine(fmt.Sprintf(line, args...))
		require.NoError(t, err)
		return s.run(t, &datadriven.TestData{Cmd: cmd, CmdArgs: parsed})
	}
	const value = "vvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvvv"
	do("cluster stores=1 look=30")
	do("split region=1 key=(e,m)")
	for i := range 18 {
		do("put s1 a%02d %s", i, value)
		do("put s1 e%02d %s", i, value)
	}
	for i := range 100 {
		do("put s1 m%02d %s", i, value)
	}
	s.machine(1).node.cfg.RegionSplitBytes = 1000
	start := s.machine(1).node.ranges.len()
	for tick := range 1000 {
		do("put s1 a%02d %s", tick%18, value)
		do("put s1 e%02d %s", tick%18, value)
		do("tick")
		if n := s.machine(1).node.ranges.len(); n > start {
			return
		}
	}
	require.Fail(t, "a region at five times the split limit was not split")
}
