package transport

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestBackoffAdvancesTimeAfterContextEnds checks that a retry loop reaches any deadline without
// waiting for real time to pass.
func TestBackoffAdvancesTimeAfterContextEnds(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithDeadline(context.Background(), time.Now())
	defer cancel()
	c := &Caller{net: &Network{startTime: time.Now(), ctx: t.Context()}}
	c.Begin(ctx)
	c.Sleep(time.Hour)
	before := c.Now()
	c.Sleep(time.Hour)
	require.GreaterOrEqual(t, c.Now().Sub(before), time.Hour)

	c.Begin(context.Background())
	require.Less(t, c.Now(), before)
}
