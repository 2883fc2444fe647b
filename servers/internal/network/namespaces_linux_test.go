package network

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

func TestNodesReachEachOther(t *testing.T) {
	t.Parallel()
	n := useNamespaces(t)
	at := n.serve(t, 1)
	require.Equal(t, "10.9.0.1:7", at)
	for _, from := range []int{Clients, 2, 1} {
		took, err := roundTrip(n.dial(t, from, at), 2*time.Second)
		require.NoError(t, err)
		t.Logf("round trip from %d: %v", from, took)
	}
}

func TestCutHoldsOpenConnections(t *testing.T) {
	t.Parallel()
	n := useNamespaces(t)
	c := n.dial(t, 4, n.serve(t, 3))
	_, err := roundTrip(c, 2*time.Second)
	require.NoError(t, err)
	before := n.Effects(4, 3).Cut
	require.NoError(t, n.Set(4, 3, world.Link{Cut: true}))
	_, err = roundTrip(c, 100*time.Millisecond)
	require.Error(t, err)
	require.Greater(t, n.Effects(4, 3).Cut, before)
	require.NoError(t, n.Set(4, 3, world.Link{}))
	c.SetDeadline(time.Now().Add(2 * time.Second))
	_, err = c.Read(make([]byte, 100))
	require.NoError(t, err, "TCP retransmits after the link heals")
}

func TestSlowAndLossyLinks(t *testing.T) {
	t.Parallel()
	n := useNamespaces(t)
	at := n.serve(t, 5)
	c := n.dial(t, 6, at)
	require.NoError(t, n.Set(6, 5, world.Link{LinkFault: world.LinkFault{
		Delay:     20 * time.Millisecond,
		Loss:      5,
		Duplicate: 20,
		Reorder:   20,
	}}))
	for range 50 {
		_, err := roundTrip(c, 5*time.Second)
		require.NoError(t, err)
	}
	effects := n.Effects(6, 5)
	require.Positive(t, effects.Delayed)
	require.Positive(t, effects.Duplicated)
	require.Positive(t, effects.Reordered)
	t.Logf("%+v", effects)
}

// TestLateMessages checks that a link's latency delays data without blocking the sender, both from
// another node and from the clients, and that such a link can be cut and healed.
func TestLateMessages(t *testing.T) {
	t.Parallel()
	n := useNamespaces(t)
	const (
		server = 7
		peer   = 8
	)
	at := n.serve(t, server)
	for _, from := range []int{peer, Clients} {
		old := n.dial(t, from, at)
		_, err := roundTrip(old, 2*time.Second)
		require.NoError(t, err)
		require.NoError(t, n.Set(from, server, world.Link{Latency: 250 * time.Millisecond}))
		_, err = roundTrip(old, 2*time.Second)
		require.ErrorContains(t, err, "reset", "the connection must be reestablished")

		c := n.dial(t, from, at)
		began := time.Now()
		for range 20 { // many writes are in flight
			_, err = c.Write([]byte("0123456789"))
			require.NoError(t, err)
		}
		require.Less(t, time.Since(began), 100*time.Millisecond, "the sender is not blocked")
		got := make([]byte, 200)
		_, err = io.ReadFull(c, got)
		require.NoError(t, err)
		require.InDelta(t, 0.25, time.Since(began).Seconds(), 0.1)

		require.NoError(t, n.Set(from, server, world.Link{Latency: 10 * time.Millisecond, Cut: true}))
		_, err = roundTrip(c, 100*time.Millisecond)
		require.Error(t, err)
		require.NoError(t, n.Set(from, server, world.Link{}))
		_, err = roundTrip(c, 2*time.Second)
		require.Error(t, err)
		_, err = roundTrip(n.dial(t, from, at), 2*time.Second)
		require.NoError(t, err)
		require.Positive(t, n.Effects(from, server).Late)
	}
}

// TestWithoutBridge reruns the namespace tests in a new sandbox in which the switch forwards all
// traffic.
func TestWithoutBridge(t *testing.T) {
	t.Parallel()
	if os.Getenv(bridgeVariable) != "" {
		t.Skip("already running without a bridge")
	}
	useNamespaces(t)
	again := exec.Command("/proc/self/exe", "-test.v", "-test.run=TestNodes|TestCutHolds|TestSlow|TestLate")
	again.Env = append(os.Environ(), bridgeVariable+"=yes")
	output, err := again.CombinedOutput()
	t.Logf("%s", output)
	require.NoError(t, err)
	require.Equal(t, 4, strings.Count(string(output), "--- PASS"))
}

// TestBulkDataOverFaultyLinks checks bulk transfers, for which the kernel offloads segmentation and
// checksums to nonexistent hardware.
func TestBulkDataOverFaultyLinks(t *testing.T) {
	t.Parallel()
	n := useNamespaces(t)
	at := n.serve(t, 9)
	for _, l := range []world.Link{{}, {LinkFault: world.LinkFault{Duplicate: 1}}, {Latency: 10 * time.Millisecond}} {
		require.NoError(t, n.Set(10, 9, l))
		require.NoError(t, n.Set(9, 10, l))
		c := n.dial(t, 10, at)
		c.SetDeadline(time.Now().Add(time.Minute))
		sent := make([]byte, 16<<20)
		rand.NewChaCha8([32]byte{}).Read(sent)
		began := time.Now()
		go c.Write(sent)
		got := make([]byte, len(sent))
		_, err := io.ReadFull(c, got)
		require.NoError(t, err, "%+v", l)
		require.True(t, bytes.Equal(sent, got), "%+v", l)
		t.Logf("%+v: %.0f MB/s each way", l, 16/time.Since(began).Seconds())
	}
}
