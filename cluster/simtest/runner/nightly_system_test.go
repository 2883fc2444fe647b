package runner

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness"
)

// fakeTrial stands for `ordeal test fake …`, or fails as that does where a system is unknown.
const fakeTrial = `#!/bin/sh
[ "$2" = fake ] || { echo "there is no system $2"; exit 2; }
for a; do case $a in -out=*) out=${a#-out=}/append-7 ;; -seed=7) seed=7 ;; esac; done
mkdir -p "$out" && echo "{\"workload\":\"append\",\"seed\":$seed,\"verdict\":\"FAIL\",\"kind\":\"Lost write\"}" >"$out/summary.json"
exit 1
`

func TestNightOfSystem(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "ordeal")
	require.NoError(t, os.WriteFile(program, []byte(fakeTrial), 0o755))
	trials := &systemTrials{program: program, system: "fake"}
	cfg := simtest.Config{Workload: "append", Seed: 7, Out: filepath.Join(t.TempDir(), "kept")}
	sum, err := trials.Run(t.Context(), cfg, nil)
	require.NoError(t, err)
	require.Equal(t, checker.FAIL, sum.Verdict)
	require.Equal(t, "Lost write", sum.Kind)
	require.FileExists(t, filepath.Join(cfg.Out, harness.SummaryFile))

	trials = &systemTrials{program: program, system: "other"}
	_, err = trials.Run(t.Context(), cfg, nil)
	require.ErrorContains(t, err, "there is no system other")
}
