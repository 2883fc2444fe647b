package server

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The tests of this file run on the virtual clock of package synctest, on which sleeps take no time.

// reserveLarge returns the reservation of a scan that has become the one large response.
func reserveLarge(t *testing.T, limiter *scanLimiter) *reservation {
	r := &reservation{ctx: t.Context(), scanLimiter: limiter}
	require.Nil(t, r.reserve(largeScanBytes+1))
	return r
}

// outlastPolls lets the goroutines that poll for finished scans exit.
func outlastPolls() { time.Sleep(2 * admissionPollInterval) }

func TestLargeScansTakeTurnsInOrder(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		defer outlastPolls()
		limiter := newScanLimiter()
		first := reserveLarge(t, limiter)
		served := make(chan int, scansMax)
		for i := range scansMax {
			go func() {
				r := reserveLarge(t, limiter)
				served <- i
				r.release()
			}()
			// Scans that polled would now do so in another order than that of their arrival.
			time.Sleep(admissionPollInterval * 7 / 4)
		}
		require.Empty(t, served)
		first.release()
		for i := range scansMax {
			require.Equal(t, i, <-served)
		}
	})
}

func TestLargeScansDoNotWaitForAnUnreadResponse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		defer outlastPolls()
		limiter := newScanLimiter()
		unread := reserveLarge(t, limiter)
		began := time.Now()
		limiter.largeReadyAt.Store(&began)

		next := &reservation{ctx: t.Context(), scanLimiter: limiter}
		require.Nil(t, next.reserve(largeScanBytes), "a smaller scan needs no turn")
		require.NotNil(t, next.reserve(largeScanBytes+1).GetServerIsBusy())
		require.InDelta(t, largeReadPatience, time.Since(began), float64(admissionPollInterval))

		unread.release()
		require.Nil(t, next.reserve(largeScanBytes+1))
	})
}
