package adaptertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness/process"
)

// checkCalls tests every method of a client. On a busy machine, leaders change and calls occasionally
// fail. The key's value is unknown after an error, so each retry uses a new key.
func checkCalls(t *testing.T, c process.Client, name string) {
	t.Helper()
	retryWithNewName(t, name+"/r/%d/2", func(ctx context.Context, key string) error {
		err := process.CheckClient(ctx, c, key, true)
		require.NotErrorIs(t, err, process.ErrWrongResult)
		return err
	})
}

// retryWithNewName retries f, which may be slow, until it succeeds. Each attempt gets a new name, built
// from format and the attempt number.
func retryWithNewName(t *testing.T, format string, f func(ctx context.Context, name string) error) {
	t.Helper()
	attempt := 0
	retry(t, func(context.Context) error {
		attempt++
		return withTimeout(readyTimeout, func(ctx context.Context) error { return f(ctx, fmt.Sprintf(format, attempt)) })
	})
}

// retry calls f until it returns no error.
func retry(t *testing.T, f func(context.Context) error, msgAndArgs ...any) {
	t.Helper()
	var err error
	for until := time.Now().Add(readyTimeout); time.Now().Before(until); time.Sleep(pollInterval) {
		if err = withTimeout(callTimeout, f); err == nil {
			return
		}
	}
	require.NoError(t, err, msgAndArgs...)
}
