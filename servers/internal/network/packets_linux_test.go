package network

import (
	"encoding/binary"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/world"
)

// sendDatagrams sends numbered UDP packets between two nodes and returns the numbers received and
// the elapsed time. UDP exposes the fate of each packet.
func (n *namespaces) sendDatagrams(t *testing.T, from, to int, l world.Link) (got []int, took time.Duration) {
	t.Helper()
	require.NoError(t, n.Set(from, to, l))
	listen := func(node int) (c *net.UDPConn) {
		require.NoError(t, n.runInNode(node, func() (err error) {
			c, err = net.ListenUDP("udp4", &net.UDPAddr{IP: address(node)})
			return err
		}))
		t.Cleanup(func() { c.Close() })
		require.NoError(t, c.SetReadBuffer(1<<20)) // all packets may arrive at once
		return c
	}
	sender := listen(from)
	receiver := listen(to)
	began := time.Now()
	for i := range packetsSent {
		_, err := sender.WriteTo(binary.BigEndian.AppendUint32(nil, uint32(i)), receiver.LocalAddr())
		require.NoError(t, err)
	}
	complete := l.Loss == 0 && !l.Cut
	wait := 20 * time.Second // generous, for busy machines
	if l.Cut {
		wait = 200 * time.Millisecond
	}
	seen := make(map[int]bool)
	for !complete || len(seen) < packetsSent {
		receiver.SetReadDeadline(time.Now().Add(wait))
		word := make([]byte, 4)
		if _, err := receiver.Read(word); err != nil {
			break
		}
		if !complete {
			wait = time.Second
		}
		got = append(got, int(binary.BigEndian.Uint32(word)))
		seen[got[len(got)-1]] = true
	}
	return got, time.Since(began)
}

const packetsSent = 100

// TestPacketFaults sends numbered datagrams through each kind of link fault, and checks which of
// them arrive and in which order. The bounds are loose because the faults are random.
func TestPacketFaults(t *testing.T) {
	t.Parallel()
	n := useNamespaces(t)
	const (
		sender   = 11
		receiver = 12
	)
	all := make([]int, packetsSent)
	for i := range all {
		all[i] = i
	}
	distinct := func(got []int) []int { return slices.Compact(slices.Sorted(slices.Values(got))) }

	got, _ := n.sendDatagrams(t, sender, receiver, world.Link{})
	require.Equal(t, all, got)

	got, _ = n.sendDatagrams(t, sender, receiver, world.Link{LinkFault: world.LinkFault{Loss: 50}})
	require.Less(t, len(got), 90)
	require.Greater(t, len(got), 10)
	require.True(t, slices.IsSorted(got), "loss keeps the order")

	got, _ = n.sendDatagrams(t, sender, receiver, world.Link{LinkFault: world.LinkFault{Duplicate: 50}})
	require.Equal(t, all, distinct(got))
	require.Greater(t, len(got), packetsSent+10)

	got, _ = n.sendDatagrams(t, sender, receiver, world.Link{LinkFault: world.LinkFault{Reorder: 30}})
	require.Equal(t, all, distinct(got))
	require.False(t, slices.IsSorted(got))

	delayed := world.Link{LinkFault: world.LinkFault{Delay: 50 * time.Millisecond}}
	got, took := n.sendDatagrams(t, sender, receiver, delayed)
	require.Equal(t, all, got, "delayed packets stay in order")
	require.Greater(t, took, 25*time.Millisecond, "the maximum of many random delays")

	got, _ = n.sendDatagrams(t, sender, receiver, world.Link{Cut: true})
	require.Empty(t, got)
	got, _ = n.sendDatagrams(t, receiver, sender, world.Link{})
	require.Equal(t, all, got, "the other direction is not cut")
	require.NoError(t, n.Set(sender, receiver, world.Link{}))
	got, _ = n.sendDatagrams(t, sender, receiver, world.Link{})
	require.Equal(t, all, got)
}
