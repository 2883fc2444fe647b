package real

import (
	"bufio"
	"bytes"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/framing"
	"ordeal/world"
)

func TestMailboxBoundsBytes(t *testing.T) {
	t.Parallel()
	m := newMailbox(InboxMaxDefault)
	long := make([]byte, inboxRequestBytesMax)
	require.True(t, m.put(world.Event{Kind: world.EventRequest, Payload: long}))
	require.False(t, m.put(world.Event{Kind: world.EventRequest, Payload: long}))
	require.True(t, m.put(world.Event{Kind: world.EventRequest, Payload: long[:shortPayloadBytes]}))
	for range receivingBytesMax/len(long) - 1 {
		require.True(t, m.put(world.Event{Kind: world.EventMessage, Payload: long}))
	}
	require.False(t, m.put(world.Event{Kind: world.EventMessage, Payload: long}))
	require.True(t, m.put(world.Event{Kind: world.EventMessage, Payload: long[:shortPayloadBytes]}))
	m.take(nil, InboxMaxDefault)
	require.True(t, m.put(world.Event{Kind: world.EventRequest, Payload: long}))
}

func TestLongRequestsLeaveRoomForMessages(t *testing.T) {
	t.Parallel()
	c, _ := net.Pipe()
	in := &inbound{inc: &incarnation{}, c: c}
	read := func(kind framing.Kind, size int) error {
		var encoded bytes.Buffer
		w := bufio.NewWriter(&encoded)
		require.NoError(t, writeFrame(w, &frame{kind: kind, payload: make([]byte, size)}))
		require.NoError(t, w.Flush())
		_, err := in.read(bufio.NewReader(&encoded), FrameBytesMaxDefault)
		return err
	}
	require.NoError(t, read(framing.Request, socketBuffer))
	in.inc.receivingBytes.Add(receivingBytesMax / 2)
	require.Error(t, read(framing.Request, socketBuffer))
	require.NoError(t, read(framing.Request, 1))
	require.NoError(t, read(framing.Message, socketBuffer))
	require.EqualValues(t, receivingBytesMax/2, in.inc.receivingBytes.Load())
}

func TestUnreadRepliesAreBoundedInSum(t *testing.T) {
	t.Parallel()
	inc := &incarnation{conns: map[uint32]*inbound{}}
	long := frame{kind: framing.Reply, payload: make([]byte, 1<<20)}
	for range linkBytesMax / len(long.payload) {
		require.True(t, inc.register(nil, hello{}).reply(long))
	}
	late := inc.register(nil, hello{})
	require.False(t, late.reply(long))
	require.True(t, late.reply(frame{kind: framing.Reply, payload: make([]byte, replyBuffer)}))
	inc.unregister(inc.inbound(1))
	inc.unregister(inc.inbound(2))
	require.True(t, late.reply(long))
}
