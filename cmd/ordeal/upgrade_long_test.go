//go:build long

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/search/cli"
)

// TestUpgradedNodeCannotStart waits for the timeouts of healing, which take a minute.
func TestUpgradedNodeCannotStart(t *testing.T) {
	t.Parallel()
	dir, _ := newTinyRepository(t, "var mu", `log.Fatal("unsupported data format"); var mu`)
	code, output, s := upgradeTiny(t, dir, "+0.200s upgrade all\n")
	require.Equal(t, cli.ExitFail, code, output)
	const want = `The upgrade did not finish: .* n1 \(upgraded to .*\) exited .*unsupported data format`
	require.Regexp(t, want, s.Reason())
}
