package traffic

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/checker/report"
	"ordeal/internal/xslices"
	"ordeal/simproc"
)

// handshakePackets is the number of packets that open a connection. A Tap does not receive them.
const handshakePackets = 2

// wire records one connection from node a to node b. Packet i is sent after i seconds.
type wire struct {
	Recorder
	a, b *simproc.Node
	// cut makes the following packets never arrive.
	cut bool
}

func newWire(t *testing.T) *wire {
	world, err := simproc.New(simproc.Config{Dir: t.TempDir()})
	if err != nil {
		t.Skip(err) // only Linux has simulated nodes
	}
	t.Cleanup(func() { require.NoError(t, world.Close()) })
	return &wire{a: world.AddNode("a"), b: world.AddNode("b")}
}

func (w *wire) send(p simproc.Packet) {
	p.ID = uint64(handshakePackets + len(w.packets))
	p.At = time.Duration(p.ID) * time.Second
	p.From, p.To = w.b, w.a
	if p.FromDialer {
		p.From, p.To = w.a, w.b
	}
	w.Sent(p)
	if !w.cut {
		w.Arrived(p.ID, p.At+time.Millisecond)
	}
}

func (w *wire) request(data []byte) {
	w.send(simproc.Packet{Kind: simproc.Data, FromDialer: true, Data: data})
}

func (w *wire) respond(data []byte) { w.send(simproc.Packet{Kind: simproc.Data, Data: data}) }

// decoded returns the messages.
func (w *wire) decoded() []report.Message {
	all, _ := w.Messages(0, (*simproc.Node).Name)
	return all
}

// messages returns a line for each message.
func (w *wire) messages() []string {
	return xslices.Map(w.decoded(), func(m report.Message) string {
		text := fmt.Sprintf("%.0f %s>%s %s", m.Sent.Seconds(), m.From, m.To, m.Text)
		if m.Region != 0 {
			text += fmt.Sprint(" in ", m.Region)
		}
		if m.Loss != "" {
			text += " LOST"
		}
		return text
	})
}

// encode returns a protocol buffer, given numbers of fields and their values in turn.
func encode(fields ...any) (b []byte) {
	for field := range slices.Chunk(fields, 2) {
		number := protowire.Number(field[0].(int))
		if value, isNumber := field[1].(int); isNumber {
			b = protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), uint64(value))
		} else {
			b = protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), fmt.Appendf(nil, "%s", field[1]))
		}
	}
	return b
}

func number(n int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

func sized(b []byte) []byte { return append(number(len(b)), b...) }

func chunk(parts ...[]byte) []byte {
	data := slices.Concat(parts...)
	return fmt.Appendf(nil, "%x\r\n%s\r\n", len(data), data)
}

// openEtcdStream returns a wire on which a has requested one of etcd's streams.
func openEtcdStream(t *testing.T, kind string) *wire {
	w := newWire(t)
	w.request([]byte("GET /raft/stream/" + kind + "/1 HTTP/1.1\r\nHost: b\r\n\r\n"))
	w.respond([]byte("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"))
	return w
}

func TestEtcdMessages(t *testing.T) {
	t.Parallel()
	w := openEtcdStream(t, "message")
	w.respond(chunk(sized(encode(fieldType, 8))))
	w.respond(chunk(sized(encode(fieldType, 5, fieldTo, 1, fieldTerm, 6, fieldLogTerm, 5, fieldIndex, 30))))
	w.cut = true
	w.respond(chunk(sized(encode(fieldType, 4, fieldTo, 1, fieldTerm, 6, fieldIndex, 9, fieldReject, 1, fieldHint, 7))))
	w.respond(chunk(number(100))) // the run ends within a message
	require.Equal(t, []string{
		"2 a>b GET /raft/stream/message/1",
		"5 b>a MsgVote term 6 index 30 logterm 5",
		"6 b>a MsgAppResp REJECT term 6 index 9 hint 7 LOST",
	}, w.messages())
}

func TestEtcdAppendsContinueEachOther(t *testing.T) {
	t.Parallel()
	w := openEtcdStream(t, "msgapp")
	first := encode(fieldType, 3, fieldTo, 1, fieldTerm, 6, fieldLogTerm, 5, fieldIndex, 30, fieldEntries, "e")
	w.respond(chunk([]byte{etcdFullAppend}, sized(first)))
	w.respond(chunk([]byte{0}))
	w.respond(chunk([]byte{etcdContinuation}, number(2), sized([]byte("e")), sized([]byte("e")), number(31)))
	w.respond(chunk([]byte{etcdContinuation}, number(0), number(33)))
	require.Equal(t, []string{
		"4 b>a MsgApp term 6 index 30 logterm 5 entries 1",
		"6 b>a MsgApp term 6 index 31 logterm 6 entries 2 commit 31",
		"7 b>a MsgApp term 6 index 33 logterm 6 commit 33",
	}, w.messages()[1:])
}

// frames returns the frames that write produces.
func frames(t *testing.T, write func(*http2.Framer) error) []byte {
	var out bytes.Buffer
	require.NoError(t, write(http2.NewFramer(&out, nil)))
	return out.Bytes()
}

// headers returns a frame with names and values in turn.
func headers(t *testing.T, stream uint32, fields ...string) []byte {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for field := range slices.Chunk(fields, 2) {
		require.NoError(t, encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1], Sensitive: true}))
	}
	return frames(t, func(f *http2.Framer) error {
		return f.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block.Bytes(), EndHeaders: true})
	})
}

func TestGRPC(t *testing.T) {
	t.Parallel()
	data := func(stream uint32, b []byte) []byte {
		return frames(t, func(f *http2.Framer) error { return f.WriteData(stream, false, b) })
	}
	message := func(b []byte) []byte { return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(b))), b...) }
	w := newWire(t)
	w.request(slices.Concat([]byte(http2.ClientPreface),
		headers(t, 1, ":path", tinyKVRaftPath, "content-type", "application/grpc"),
		headers(t, 3, ":path", "/etcdserverpb.KV/Put", "content-type", "application/grpc")))
	vote := message(encode(fieldRegion, 7, fieldMessage, encode(fieldType, 5, fieldTerm, 6, fieldIndex, 30)))
	w.request(data(1, vote[:8]))
	w.request(data(1, vote[8:]))
	w.request(data(3, message(encode(1, "k1", 2, "c0-5"))))
	w.respond(headers(t, 3, "grpc-status", "14", "grpc-message", "no leader"))
	require.Equal(t, []string{
		"4 a>b MsgRequestVote term 6 index 30 in 7",
		"5 a>b Put k1 c0-5",
		"6 b>a Put error 14: no leader",
	}, w.messages())
	require.Equal(t, "k1 c0-5", w.decoded()[2].About, "a response is about its request")
}

func TestOtherProtocolsShowTheirText(t *testing.T) {
	t.Parallel()
	w := newWire(t)
	w.request([]byte("PUB logs.a 2\r\nhi\r\n"))
	w.respond([]byte{1, 2, 3, 'x'})
	require.Equal(t, []string{"2 a>b PUB logs.a 2 hi", "3 b>a 4 bytes"}, w.messages())
}

func TestHarnessIsAProxyIfANodeDialsIt(t *testing.T) {
	t.Parallel()
	w := openEtcdStream(t, "message")
	w.respond(chunk(sized(encode(fieldType, 8))))
	messages, _ := w.Messages(0, func(n *simproc.Node) string { return map[string]string{"a": "n1", "b": report.Clients}[n.Name()] })
	require.NotEmpty(t, messages)
	for _, m := range messages {
		require.ElementsMatch(t, []string{"n1", proxyParty}, []string{m.From, m.To})
	}
}
