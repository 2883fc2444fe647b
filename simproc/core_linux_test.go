package simproc

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// TestEachWorldHasItsCore checks that lockCore hands out each allowed core once, and again after
// its release.
func TestEachWorldHasItsCore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir() // other simulations may hold the real locks
	var allowed, taken unix.CPUSet
	require.NoError(t, unix.SchedGetaffinity(os.Getpid(), &allowed))
	for i := range coresMax {
		if allowed.IsSet(i) {
			require.NoError(t, os.Mkdir(filepath.Join(dir, "cpu"+strconv.Itoa(i)), 0o755))
		}
	}
	var cores []core
	for range allowed.Count() {
		c := lockCore(dir)
		require.Equal(t, 1, c.Count())
		for i := range coresMax {
			if c.IsSet(i) {
				require.False(t, taken.IsSet(i), "core %d has two worlds", i)
				taken.Set(i)
			}
		}
		cores = append(cores, c)
	}
	more := lockCore(dir)
	require.Zero(t, more.Count(), "no core is free")
	cores[0].release()
	again := lockCore(dir)
	require.Equal(t, cores[0].CPUSet, again.CPUSet)
	for _, c := range append(cores[1:], again) {
		c.release()
	}
}
