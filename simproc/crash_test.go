//go:build linux

package simproc

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// runWithPauses runs a scenario of the program with frequent pauses until it exits or is done. It
// returns the node, its output, and the error of the simulation.
func runWithPauses(t *testing.T, program string, seed uint64, args ...string) (*Node, string, error) {
	t.Helper()
	n := newNode(t, seed)
	var out bytes.Buffer
	require.NoError(t, n.Start(Command{Path: program, Args: args, Output: &out, Policy: Policy{PreemptOdds: 20}}))
	_, err := n.w.RunWhile(func() bool { return n.Up() && out.String() != "done\n" }, scriptTimeMax)
	return n, out.String(), err
}

// checkFramePointers checks that the pauses neither crash at, nor depend on, the value that
// assembly leaves in the frame pointer.
func checkFramePointers(t *testing.T, program string) {
	for seed := range uint64(4) {
		var hashes []uint64
		for _, garbage := range []string{"a", "z"} {
			n, out, err := runWithPauses(t, program, seed, "assembly", garbage)
			require.NoError(t, err)
			require.Equal(t, "done\n", out)
			hashes = append(hashes, n.w.TraceHash())
		}
		require.Equal(t, hashes[0], hashes[1])
	}
}

// checkOverlayCrashes checks that a crash in the overlay is an error of Ordeal, even if the program
// would recover from it.
func checkOverlayCrashes(t *testing.T, program string) {
	for scenario, frame := range map[string]string{
		"overlay panic":                "syscall.simRandomBytes",
		"overlay signal":               "syscall.simRandomBytes",
		"overlay panic in the runtime": "syscall.simVector",
		"overlay panic in a leaf":      "runtime.memmove",
	} {
		_, _, err := runWithPauses(t, program, 1, scenario)
		require.ErrorIs(t, err, ErrRuntimeCrashed, scenario)
		require.ErrorContains(t, err, frame)
	}

	// The power loss reverts the directory for most seeds.
	for seed := range seedsMax {
		n, _, err := runWithPauses(t, program, seed, "unseen entry")
		require.NoError(t, err)
		n.CutPower()
		if err := n.w.Run(time.Second); err != nil {
			require.ErrorIs(t, err, ErrRuntimeCrashed)
			require.ErrorContains(t, err, "/a: directory not empty")
			return
		}
	}
	t.Error("a power loss that the model cannot perform was not refused")
}

// checkProgramCrashes checks that the program's own crashes are not attributed to the overlay.
func checkProgramCrashes(t *testing.T, program string) {
	for scenario, want := range map[string]string{
		"nil":               "nil pointer dereference",
		"closed channel":    "close of closed channel",
		"overflow":          "stack overflow",
		"read-only mapping": "SIGSEGV",
		"truncated mapping": "SIGBUS",
	} {
		n, out, err := runWithPauses(t, program, 1, scenario)
		require.NoError(t, err, scenario)
		require.Equal(t, "exit status 2", n.ExitStatus(), scenario)
		require.Contains(t, out, want)
	}
}
