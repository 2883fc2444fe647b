package load

import (
	"bytes"
	"compress/flate"
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// TestLimits runs clients whose operations take a second, and fail.
func TestLimits(t *testing.T) {
	t.Parallel()
	for want, l := range map[int64]*Load{
		5: {Clients: 2, Operations: 5},
		6: {Clients: 2, Duration: 3 * time.Second},
		9: {Clients: 2, Duration: 10 * time.Second, Rate: 1},
		4: {Clients: 1, FailuresMax: 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			result, err := l.Repeat(t.Context(), func(_ context.Context, c *Client) error {
				time.Sleep(time.Second)
				c.Done(io.EOF)
				return nil
			})
			require.NoError(t, err)
			require.Equal(t, want, result.Operations)
			require.Equal(t, want, result.Failures)
		})
	}
}

func TestValuesAreIncompressible(t *testing.T) {
	t.Parallel()
	const size, rounds = 100, 200
	var compressed bytes.Buffer
	w, err := flate.NewWriter(&compressed, flate.BestCompression)
	require.NoError(t, err)
	for range rounds {
		_, err := w.Write(RandomValue(size))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	require.GreaterOrEqual(t, compressed.Len(), size*rounds)
}
