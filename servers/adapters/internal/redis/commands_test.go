package redis

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/workloads"
)

var testCommands = commands{Get: "R $KEY", Put: "W $KEY $VALUE", Swap: "S $KEY $OLD $VALUE", Absent: "MISSING"}

func dialCommands(t *testing.T, addr string) servers.Client {
	c, err := newProtocolClient(addr, clientOptions{commands: testCommands})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// TestCommandReplies checks how a get, a put and a swap interpret the same reply. No reply may be
// taken as proof that a write had no effect.
func TestCommandReplies(t *testing.T) {
	t.Parallel()
	for reply, want := range map[string]struct{ found, getErr, putErr, swapped, swapErr bool }{
		"+OK":          {found: true, swapped: true},
		":1":           {getErr: true, swapped: true},
		":0":           {getErr: true},
		"+other":       {found: true, putErr: true, swapErr: true},
		"$-1":          {putErr: true},
		"-MISSING key": {putErr: true},
		"-READONLY x":  {getErr: true, putErr: true, swapErr: true},
		"":             {getErr: true, putErr: true, swapErr: true},
	} {
		c := dialCommands(t, startServer(t, map[string]string{"R": reply, "W": reply, "S": reply}).Addr)
		value, getErr := c.Get(t.Context(), "k")
		putErr := c.Put(t.Context(), "k", "v")
		swap, swapErr := c.CompareAndSwap(t.Context(), "k", workloads.Some("a"), "b")
		c.Close()
		got := want
		got.found = value.Found
		got.getErr = getErr != nil
		got.putErr = putErr != nil
		got.swapped = swap.Swapped
		got.swapErr = swapErr != nil
		require.Equal(t, want, got, "%q", reply)
		require.NotErrorIs(t, putErr, workloads.ErrNoEffect, "%q", reply)
		require.NotErrorIs(t, swapErr, workloads.ErrNoEffect, "%q", reply)
	}
}

func TestUnsentCommandsHaveNoEffect(t *testing.T) {
	t.Parallel()
	server := startServer(t, map[string]string{})
	c := dialCommands(t, server.Addr)
	require.ErrorIs(t, c.Delete(t.Context(), "k"), workloads.ErrNoEffect, "there is no template")
	require.Empty(t, server.Stop())
	require.ErrorIs(t, c.Put(t.Context(), "k", "v"), workloads.ErrNoEffect, "the connection is refused")
	require.NotImplements(t, (*servers.Ready)(nil), c)
	require.NotImplements(t, (*workloads.Transactions)(nil), c)
}

func TestInvalidCommands(t *testing.T) {
	t.Parallel()
	for want, commands := range map[string]commands{
		"get: want":    {Absent: "MISSING"},
		"put: want":    {Get: "R $KEY", Put: "W $KEY"},
		"delete: want": {Get: "R $KEY", Put: "W $KEY $VALUE", Delete: "D $KEY $HOST"},
	} {
		_, err := newProtocolClient("localhost:1", clientOptions{commands: commands})
		require.ErrorContains(t, err, want)
	}
}

func TestAppendAndIncrement(t *testing.T) {
	t.Parallel()
	server := startServer(t, map[string]string{"INCR": ":1", "APPEND": "-ERR unknown command 'APPEND'"})
	require.Empty(t, workloads.NonIdempotent(dialCommands(t, server.Addr)), "there are no templates")

	c, err := newClient(server.Addr, clientOptions{})
	require.NoError(t, err)
	defer c.Close()
	require.Equal(t, []string{"append", "counter"}, workloads.NonIdempotent(c))
	require.NoError(t, c.Increment(t.Context(), "k"))
	require.ErrorIs(t, c.AppendValue(t.Context(), "k", "v"), errors.ErrUnsupported)
}
