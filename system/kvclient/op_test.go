package kvclient

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// TestTriesMax checks the bound that follows from the backoff schedule.
func TestTriesMax(t *testing.T) {
	t.Parallel()
	o := Options{BackoffMin: 10 * time.Millisecond, BackoffMax: 40 * time.Millisecond, ImmediateRetriesMax: 2}
	require.Equal(t, 8, o.TriesMax(1, 0),
		"want the first attempt, two immediate retries, four short backoffs and a final attempt")
	require.Equal(t, 15, o.TriesMax(2, 0))
	require.Equal(t, 8+50, o.TriesMax(1, time.Second))
	require.Less(t, Options{}.TriesMax(1, 5*time.Second), 70)
}

// starvedCaller is a Caller without a transport, on whose clock a minute passes between two readings.
type starvedCaller struct {
	Caller
	now world.Time
}

func (s *starvedCaller) Now() world.Time {
	s.now = s.now.Add(time.Minute)
	return s.now
}

func TestDeadlinePassesBeforeFirstAttempt(t *testing.T) {
	t.Parallel()
	_, err := NewCaller(&starvedCaller{}, []world.Addr{{Node: 1}}, Options{}).Put([]byte("a"), nil)
	require.ErrorIs(t, err, ErrNotExecuted)
}
