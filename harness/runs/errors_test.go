package runs

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRecoverInternal(t *testing.T) {
	t.Parallel()
	err := func() (err error) {
		defer RecoverInternal(&err)
		panic("boom")
	}()
	require.ErrorContains(t, err, "boom")
	require.ErrorContains(t, err, "errors_test.go")
	require.ErrorIs(t, err, ErrInternal)
	require.False(t, IsUsage(err))
}

func TestRunnerWithoutAnExecutorIsAUsageError(t *testing.T) {
	t.Parallel()
	_, err := Runner{}.Run(t.Context(), Config{}.WithDefaults())
	require.ErrorContains(t, err, "missing Executor or InProcess")
	require.True(t, IsUsage(err))
}
