package simrun

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/simproc"
)

func TestUnsupportedRunBlamesNeitherServerNorHarness(t *testing.T) {
	t.Parallel()
	s := unsupportedRun(fmt.Errorf("cannot simulate n1: CPU profiling is %w. It was called from:\n%s",
		simproc.ErrUnsupported, "runtime.SetCPUProfileRate(0x64)\n\truntime/cpuprof.go:7 +0x1\n"+
			"main.profile()\n\texample.com/db/main.go:12 +0x1"))
	require.Equal(t, checker.INCONCLUSIVE, s.Verdict)
	require.Equal(t, known.KindUnsupported, s.Kind)
	require.True(t, s.Undecided())
	require.Regexp(t, `^cannot simulate n1: CPU profiling is not simulated, .*main.go:12.*-simulated=false$`, s.Reasons[0])
}
