package wait

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// TestRepeatDuringEnd checks that End neither blocks nor misses a repetition that begins while it waits.
func TestRepeatDuringEnd(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var r Repeater
		late := func(ctx context.Context) string {
			<-ctx.Done()
			return "late"
		}
		r.Repeat(func(ctx context.Context) string {
			<-ctx.Done()
			r.Repeat(late)
			synctest.Wait()
			return "first"
		})
		synctest.Wait()

		count, last := r.End()
		require.EqualValues(t, 2, count)
		require.Equal(t, "late", last)
	})
}
