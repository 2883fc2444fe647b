package tcp

import (
	"context"
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/workloads"
)

func TestDo(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0") // the kernel completes the handshake
	require.NoError(t, err)
	defer silent.Close()
	c, dials := &Conn{IdleMax: time.Hour}, 0
	defer c.Close()
	connect := func(ctx context.Context) error {
		dials++
		return c.Dial(ctx, silent.Addr().String())
	}
	succeed := func() error { return nil }

	require.NoError(t, c.Do(t.Context(), connect, succeed))
	require.NoError(t, c.Do(t.Context(), connect, succeed))
	require.Equal(t, 1, dials, "an open connection is reused")

	c.Last = c.Last.Add(-2 * time.Hour)
	require.NoError(t, c.Do(t.Context(), connect, succeed))
	require.Equal(t, 2, dials, "an idle connection is replaced")

	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	err = c.Do(expired, connect, func() error { _, err := c.ReadByte(); return err })
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.NotErrorIs(t, err, workloads.ErrNoEffect)
	require.False(t, c.IsOpen())

	refuse := func(ctx context.Context) error { return errors.Join(connect(ctx), errors.New("bad handshake")) }
	require.ErrorIs(t, c.Do(t.Context(), refuse, nil), workloads.ErrNoEffect)
	require.False(t, c.IsOpen())
}
