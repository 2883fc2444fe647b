package real

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/framing"
	"ordeal/world"
)

// localAndRemote runs a test twice: with caller and callee in one world, where calls bypass the
// network, and in two worlds connected by TCP. The caller must observe the same results.
func localAndRemote(t *testing.T, cfg Config, f func(t *testing.T, server, client *World)) {
	t.Parallel()
	t.Run("one process", func(t *testing.T) {
		t.Parallel()
		w := newWorld(t, cfg)
		f(t, w, w)
	})
	t.Run("two processes", func(t *testing.T) {
		t.Parallel()
		remote := cfg
		remote.Listen = map[world.NodeID]string{1: freeAddr(t), 2: freeAddr(t)}
		f(t, newWorld(t, remote), newWorld(t, remote))
	})
}

// freeAddr returns a currently unused local address.
func freeAddr(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, ln.Close())
	return ln.Addr().String()
}

// recordingActor returns an actor that forwards its events to got and never replies.
func recordingActor(got chan<- world.Event) stepFunc {
	return func(_ world.Time, in []world.Event, _ *world.Effects) {
		for _, e := range in {
			got <- e
		}
	}
}

func TestUndeliveredCallsAreRefused(t *testing.T) {
	localAndRemote(t, Config{FrameBytesMax: 1 << 10}, func(t *testing.T, server, client *World) {
		addNode(t, server, 1, nil, bootWith(stepFunc(echo)))
		addNode(t, server, 2, nil, bootWith(stepFunc(echo)))
		require.NoError(t, server.Crash(2))
		for name, c := range map[string]struct {
			to   world.Addr
			size int
		}{
			"node unknown":    {to: addr(77)},
			"node down":       {to: addr(2)},
			"no such actor":   {to: world.Addr{Node: 1, Actor: 5}},
			"frame too large": {to: addr(1), size: 2 << 10},
		} {
			runProc(t, client, func(p world.Proc) {
				_, err := p.Call(c.to, make([]byte, c.size), testTimeout)
				if err == nil {
					t.Errorf("%s: call succeeded unexpectedly", name)
					return
				}
				require.ErrorIs(t, err, world.ErrRefused, name)
			})
		}
	})
}

func TestResetOnceTheRequestMayHaveArrived(t *testing.T) {
	localAndRemote(t, Config{}, func(t *testing.T, server, client *World) {
		got := make(chan world.Event, 1)
		addNode(t, server, 1, nil, bootWith(recordingActor(got)))
		failed := make(chan error, 1)
		client.Go(clientNode, "c1", func(p world.Proc) {
			_, err := p.Call(addr(1), nil, testTimeout)
			failed <- err
		})
		await(t, got)
		require.NoError(t, server.Crash(1))
		require.ErrorIs(t, await(t, failed), world.ErrReset)
	})
}

func TestTimeout(t *testing.T) {
	localAndRemote(t, Config{}, func(t *testing.T, server, client *World) {
		got := make(chan world.Event, 1)
		addNode(t, server, 1, nil, bootWith(recordingActor(got)))
		runProc(t, client, func(p world.Proc) {
			_, err := p.Call(addr(1), []byte("anyone?"), 50*time.Millisecond)
			if err != world.ErrTimeout {
				t.Errorf("got %v", err)
			}
		})
		require.Equal(t, "anyone?", string(await(t, got).Payload))
	})
}

// TestLateReplyIsDropped checks that a reply to a call that has timed out is not mistaken for the
// reply to the next call.
func TestLateReplyIsDropped(t *testing.T) {
	localAndRemote(t, Config{}, func(t *testing.T, server, client *World) {
		// Hold the first request and reply to it together with the second.
		var first *world.Event
		addNode(t, server, 1, nil, bootWith(stepFunc(func(_ world.Time, in []world.Event, out *world.Effects) {
			for _, e := range in {
				if first == nil {
					first = &e
					continue
				}
				out.Reply(first.From, first.Call, []byte("late"))
				out.Reply(first.From, first.Call, []byte("twice"))
				out.Reply(e.From, e.Call, e.Payload)
			}
		})))
		runProc(t, client, func(p world.Proc) {
			_, err := p.Call(addr(1), []byte("one"), time.Millisecond)
			if err != world.ErrTimeout {
				t.Errorf("got %v", err)
			}
			for end := p.Now().Add(testTimeout); p.Now() < end; {
				// If the first call timed out before its frame was written, the actor holds this
				// request instead.
				reply, err := p.Call(addr(1), []byte("two"), time.Second)
				if err == nil {
					if string(reply) != "two" {
						t.Errorf("got %q", reply)
					}
					return
				}
			}
			t.Error("no reply received")
		})
	})
}

// TestFullInboxRefusesRequestsAndDropsMessages blocks an actor in a turn, overfills its inbox, and
// checks that the accepted requests still complete.
func TestFullInboxRefusesRequestsAndDropsMessages(t *testing.T) {
	localAndRemote(t, Config{InboxMax: 2, TurnEventsMax: 1}, func(t *testing.T, server, client *World) {
		busy, resume := make(chan struct{}), make(chan struct{})
		first := true
		addNode(t, server, 1, nil, bootWith(stepFunc(func(_ world.Time, in []world.Event, out *world.Effects) {
			if len(in) > 1 {
				t.Errorf("a turn of %d events", len(in))
			}
			if len(in) > 0 && first {
				first = false
				busy <- struct{}{}
				<-resume
			}
			echo(0, in, out)
		})))
		results := make(chan error, 10)
		call := func(p world.Proc) {
			_, err := p.Call(addr(1), nil, testTimeout)
			results <- err
		}
		client.Go(clientNode, "first", call)
		await(t, busy)
		// The inbox holds two of these five requests. The other three are refused.
		for range 5 {
			client.Go(clientNode, "more", call)
		}
		for range 3 {
			require.ErrorIs(t, await(t, results), world.ErrRefused)
		}
		require.EqualValues(t, 3, server.Stats().Refused)
		addNode(t, server, 2, nil, bootWith(stepFunc(func(_ world.Time, in []world.Event, out *world.Effects) {
			if len(in) == 0 {
				for range 3 {
					out.Send(addr(1), nil)
				}
			}
		})))
		require.Eventually(t, func() bool { return server.Stats().Dropped > 0 }, testTimeout, time.Millisecond)
		close(resume)
		for range 3 {
			require.NoError(t, await(t, results))
		}
		require.EqualValues(t, 1, server.Stats().Dropped, "requests must not displace messages")
	})
}

// TestCutsAreDirected checks that a cut toward the server drops the request, whereas a cut toward
// the client drops only the reply.
func TestCutsAreDirected(t *testing.T) {
	localAndRemote(t, Config{}, func(t *testing.T, server, client *World) {
		served := make(chan string, 10)
		addNode(t, server, 1, nil, bootWith(stepFunc(func(_ world.Time, in []world.Event, out *world.Effects) {
			for _, e := range in {
				served <- string(e.Payload)
			}
			echo(0, in, out)
		})))
		call := func(p world.Proc, what string, timeout time.Duration) error {
			_, err := p.Call(addr(1), []byte(what), timeout)
			return err
		}
		runProc(t, client, func(p world.Proc) {
			require.NoError(t, call(p, "before", testTimeout))
			client.Cut(clientNode, 1)
			require.Equal(t, world.ErrTimeout, call(p, "lost", 10*time.Millisecond))
			client.HealNetwork()
			client.Cut(1, clientNode)
			client.Cut(1, clientNode)
			require.Equal(t, world.ErrTimeout, call(p, "unanswered", 50*time.Millisecond))
			client.HealNetwork()
			require.NoError(t, call(p, "after", testTimeout))
		})
		for _, want := range []string{"before", "unanswered", "after"} {
			require.Equal(t, want, await(t, served))
		}
		require.EqualValues(t, 2, client.Stats().Cut)
	})
}

// TestListenerSurvivesInvalidInput checks that a node closes connections that violate the protocol,
// and continues to serve calls.
func TestListenerSurvivesInvalidInput(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{})
	addNode(t, w, 1, nil, bootWith(stepFunc(echo)))
	hello := func(from, to world.NodeID) []byte {
		f := hello{from: from, to: to}.frame()
		b := binary.BigEndian.AppendUint32(nil, uint32(f.size()-framing.LengthBytes))
		b = append(b, byte(f.kind))
		b = append(b, make([]byte, 12)...)
		return append(b, f.payload...)
	}
	// emptyFrame returns a frame without a payload. Its length of 13 covers the kind and the
	// remaining 12 bytes of the header.
	emptyFrame := func(kind byte) []byte { return append([]byte{0, 0, 0, 13, kind}, make([]byte, 12)...) }
	wrongMagic := hello(5, 1)
	wrongMagic[framing.HeaderBytes]++
	for name, sent := range map[string][]byte{
		"wrong protocol":    []byte("GET / HTTP/1.1\r\nHost: somewhere.example\r\n\r\n"),
		"huge length":       bytes.Repeat([]byte{0xff}, 64),
		"wrong magic":       wrongMagic,
		"wrong node":        hello(5, 2),
		"invalid kind":      append(hello(5, 1), emptyFrame(99)...),
		"unsolicited reply": append(hello(5, 1), emptyFrame(byte(framing.Reply))...),
	} {
		c, err := net.Dial("tcp", w.Addr(1))
		require.NoError(t, err, name)
		require.NoError(t, c.SetDeadline(time.Now().Add(testTimeout)), name)
		_, err = c.Write(sent)
		require.NoError(t, err, name)
		// The node must close the connection before the deadline.
		_, err = io.Copy(io.Discard, c)
		if err != nil {
			require.NotErrorIs(t, err, net.ErrClosed, name)
			var timeout net.Error
			if nerr, ok := err.(net.Error); ok {
				timeout = nerr
				require.False(t, timeout.Timeout(), name)
			}
		}
		require.NoError(t, c.Close(), name)
	}
	runProc(t, w, func(p world.Proc) {
		_, err := p.Call(addr(1), nil, testTimeout)
		require.NoError(t, err)
	})
}

// TestSilentConnsDoNotBlockPeers checks that many silent connections cannot lock out a node.
func TestSilentConnsDoNotBlockPeers(t *testing.T) {
	t.Parallel()
	w := newWorld(t, Config{ConnsMax: 8})
	addNode(t, w, 1, nil, bootWith(stepFunc(echo)))
	for range 20 {
		c, err := net.Dial("tcp", w.Addr(1))
		require.NoError(t, err)
		defer c.Close()
	}
	client := newWorld(t, Config{Listen: map[world.NodeID]string{1: w.Addr(1)}})
	runProc(t, client, func(p world.Proc) {
		_, err := p.Call(addr(1), nil, testTimeout)
		require.NoError(t, err)
	})
}

func TestPayloadAllocationIsBounded(t *testing.T) {
	t.Parallel()
	for _, size := range []int{0, 10, payloadPreallocMax, 5 * payloadPreallocMax} {
		got, err := readPayload(bytes.NewReader(make([]byte, size)), FrameBytesMaxDefault)
		require.Error(t, err)
		require.LessOrEqual(t, cap(got), max(payloadPreallocMax, 2*size))
		got, err = readPayload(bytes.NewReader(make([]byte, size+1)), size)
		require.NoError(t, err)
		require.Len(t, got, size)
	}
}

func TestSendQueueIsBounded(t *testing.T) {
	t.Parallel()
	frameOfSize := func(n int) outgoing { return outgoing{frame: frame{payload: make([]byte, n)}} }
	q := newQueue[outgoing](3, 200)
	require.True(t, q.put(frameOfSize(500)), "an oversized frame must fit into an empty queue")
	require.False(t, q.put(frameOfSize(0)))
	require.Len(t, q.takeAll(nil), 1)
	for range 3 {
		require.True(t, q.put(frameOfSize(10)))
	}
	require.False(t, q.put(frameOfSize(10)), "too many frames")
	require.Len(t, q.takeAll(nil), 3)
	require.True(t, q.put(frameOfSize(100)))
	require.False(t, q.put(frameOfSize(100)), "too many bytes")
}

// TestMailboxOrderAndBounds checks that a mailbox is FIFO, and that its limit applies to messages
// and to requests, but not to sync completions.
func TestMailboxOrderAndBounds(t *testing.T) {
	t.Parallel()
	m := newMailbox(2)
	put := func(k world.EventKind, token uint64) bool { return m.put(world.Event{Kind: k, Token: token}) }
	require.True(t, put(world.EventMessage, 1))
	require.True(t, put(world.EventSynced, 2))
	require.True(t, put(world.EventRequest, 3))
	require.True(t, put(world.EventRequest, 4))
	require.True(t, put(world.EventMessage, 5))
	require.False(t, put(world.EventMessage, 0))
	require.False(t, put(world.EventRequest, 0))
	for i := uint64(6); i < 100; i++ {
		require.True(t, put(world.EventSynced, i))
	}
	next := uint64(1)
	for next < 100 {
		for _, e := range m.take(nil, 7) {
			require.Equal(t, next, e.Token)
			next++
		}
	}
	require.Empty(t, m.take(nil, 7))
	require.True(t, put(world.EventMessage, 1))
	m.close()
	require.Empty(t, m.take(nil, 7))
	require.False(t, put(world.EventSynced, 1))
}
