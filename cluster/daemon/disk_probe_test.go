package daemon

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDiskProbe(t *testing.T) {
	t.Parallel()
	results := make(chan error)
	d := &diskProbe{write: func() error { return <-results }}

	hung := d.start()
	require.ErrorContains(t, hung.wait(time.Millisecond), "has not completed a write")
	require.Same(t, hung, d.start(), "a hung disk must not accumulate writes")
	results <- nil
	require.NoError(t, hung.wait(time.Hour))

	outcome := func(err error) error {
		w := d.start()
		results <- err
		return w.wait(time.Hour)
	}
	require.NoError(t, outcome(syscall.ENOSPC))
	require.ErrorIs(t, outcome(syscall.EIO), syscall.EIO)
	require.NoError(t, writeProbe(t.TempDir()))
}
