package checker

import (
	"flag"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	largeFile = flag.String("large-file", "",
		"new `file` to which TestLargeFile writes a history for ordeal check; if empty, the test is skipped")
	largeOps     = flag.Int("large-ops", 10_000_000, "number of operations in -large-file")
	largeKeys    = flag.Int("large-keys", 1, "number of keys in -large-file")
	largeClients = flag.Int("large-clients", 10, "number of concurrent clients per key in -large-file")
)

// TestLargeFile writes a linearizable history to a file, sorted by invocation like the history of a
// run.
func TestLargeFile(t *testing.T) {
	if *largeFile == "" {
		t.Skip("-large-file is not set")
	}
	h := largeHistory(*largeOps, *largeKeys, *largeClients)
	sortHistory(h)
	for i := range h.Ops {
		h.Ops[i].ID = i + 1
	}
	f, err := os.OpenFile(*largeFile, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	require.NoError(t, err)
	require.NoError(t, WriteJSONL(f, h))
	require.NoError(t, f.Close())
}
