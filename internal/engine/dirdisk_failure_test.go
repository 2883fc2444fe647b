package engine

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyFailuresOfTheDiskAreReported(t *testing.T) {
	t.Parallel()
	var reported []any
	d := NewDirDisk(t.TempDir())
	d.OnFailure = func(err error) { reported = append(reported, err) }
	failures := []any{
		&FailedError{Op: "commit", Cause: io.EOF},
		fmt.Errorf("read term: %w", &CorruptError{Op: "get", Cause: io.EOF}),
	}
	for _, value := range append([]any{"bug", io.EOF}, failures...) {
		require.PanicsWithValue(t, value, func() {
			defer d.reportPanic()
			panic(value)
		})
	}
	require.Equal(t, failures, reported)
}
