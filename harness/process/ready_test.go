package process

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
)

// serialSystem never responds to a probe that arrives while another is in progress.
type serialSystem struct {
	*counterSystem
	busy *atomic.Bool
}

func (s serialSystem) Ready(ctx context.Context, _ *Node) error {
	if s.busy.Swap(true) {
		<-ctx.Done()
		return ctx.Err()
	}
	time.Sleep(time.Millisecond)
	s.busy.Store(false)
	return nil
}

func TestServerThatDropsConcurrentRequestsStarts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, serialSystem{new(counterSystem), new(atomic.Bool)})
		require.ErrorIs(t, s.probeAll(), context.DeadlineExceeded, "later, that is a failure")
		s.ready.Store(false)
		require.NoError(t, s.probeAll())
	})
}

func TestCheckThatRunsOutOfTimeBlamesTheServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := startInMemory(t, new(counterSystem))
		s.startTimeout = harness.DefaultStartTimeout
		c := &setupCheck{sys: s, began: time.Now()}
		fails := func(context.Context) error { return errors.New("busy") }
		require.NotErrorIs(t, c.retry(time.Second, s.Stores()[0], fails), errNoRecovery)
		require.ErrorIs(t, c.retry(time.Second, s.Stores()[0], fails), errNoRecovery)
		require.ErrorIs(t, c.retry(time.Second, s.Stores()[0], fails), errNoRecovery)
		require.Less(t, time.Since(c.began), patientStarts*s.startTimeout+time.Second)
	})
}
