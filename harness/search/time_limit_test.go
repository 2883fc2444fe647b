package search

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWorkAfterTheRunsEndsWithinTwiceTheLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &search{Searcher: new(Searcher), began: time.Now()}
		require.Equal(t, time.Hour, s.affordable(time.Hour, 2 /* parts */), "without -for, nothing is limited")

		s.For = 40 * time.Second
		time.Sleep(s.For)
		require.Equal(t, time.Second, s.affordable(time.Second, 2 /* parts */))
		require.Positive(t, s.affordable(time.Hour, 2 /* parts */))
		require.Less(t, 2*s.affordable(time.Hour, 2 /* parts */), s.For)

		ctx, cancel := s.untilDeadline(t.Context())
		defer cancel()
		<-ctx.Done()
		require.ErrorIs(t, context.Cause(ctx), errTimeIsUp)
		require.Less(t, time.Since(s.began), 2*s.For)
		time.Sleep(time.Minute)
		require.Zero(t, s.affordable(time.Hour, 1 /* parts */))
	})
}
