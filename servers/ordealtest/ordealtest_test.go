package ordealtest

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/runs"
)

// TestWeakSeedIsSkipped replaces the command with a script whose first seed is weak.
func TestWeakSeedIsSkipped(t *testing.T) {
	t.Chdir(t.TempDir())
	const script = `#!/bin/sh
[ "$4" = -seed=1 ] || exit 0
dir=${3#-out=}/register-1
mkdir -p "$dir"
sleep 0.05 # the times of files are coarse
echo '{"verdict": "OK", "warnings": ["%sno fault took effect"]}' >"$dir/summary.json"
exit 3
`
	require.NoError(t, os.WriteFile("ordeal", fmt.Appendf(nil, script, runs.WeakRun), 0o755))
	t.Setenv(BinVariable, "./ordeal")
	t.Setenv(FlagsVariable, "")
	Run(t, "ordeal.yaml", 2)
	require.FileExists(t, "out/TestWeakSeedIsSkipped/seed-1/register-1/summary.json")
}

func TestPatternAddsItsSeed(t *testing.T) {
	require.Equal(t, []string{"100", "101", "7"}, seedsOf(100, 2, "TestFaults/seed=7$|seed=100$"))
}
