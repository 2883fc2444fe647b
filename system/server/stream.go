package server

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/secure"
)

const (
	// messageHeaderBytes is the size of the prefix of a gRPC message: a byte that is 1 if the
	// message is compressed, and a big-endian length.
	messageHeaderBytes = 5
	// readBytesMax is the most that is requested from gRPC at once, which holds a copy of it.
	readBytesMax = 2 << 20
)

// transportStream is the receiving side of gRPC's stream of bytes. RecvMsg would buffer a whole
// message before it reveals the size. gRPC does not document these methods, but without them every
// test that calls a store fails.
type transportStream interface {
	ReadMessageHeader(header []byte) error
	// Read returns exactly n bytes, and extends the flow-control window for them.
	Read(n int) (mem.BufferSlice, error)
}

// stream is a gRPC stream, unary or not, whose messages count in the budget. One
// goroutine may receive while another one sends.
type stream struct {
	rpc  grpc.ServerStream
	in   transportStream
	conn *connBudget
	// header is the buffer of nextMessage.
	header [messageHeaderBytes]byte
	// unread is the number of bytes that remain of the current message.
	unread int
	// incoming is the transfer of that message. It is open only during Read, and nil for a small
	// message, which is read before it is charged.
	incoming *transfer
}

// newStream wraps a stream of a connection of protocolMux. It returns an error of authorize unless
// the client has a role.
func newStream(rpc grpc.ServerStream, needs secure.Role) (*stream, error) {
	in, ok := grpc.ServerTransportStreamFromContext(rpc.Context()).(transportStream)
	if !ok {
		return nil, status.Errorf(codes.Internal,
			"unsupported gRPC version %s; build with that of go.mod", grpc.Version)
	}
	return &stream{rpc: rpc, in: in, conn: connOf(rpc.Context()).budget}, authorize(rpc.Context(), needs)
}

// nextMessage returns the size of the next message, which Read then yields. It returns io.EOF if
// the client has ended the stream.
func (s *stream) nextMessage(bytesMax int) (int, error) {
	if err := s.in.ReadMessageHeader(s.header[:]); err != nil {
		return 0, err
	}
	if s.header[0] != 0 {
		return 0, status.Error(codes.Unimplemented, "compressed messages are unsupported; disable compression")
	}
	size := uint64(binary.BigEndian.Uint32(s.header[1:]))
	if size > uint64(bytesMax) {
		return 0, tooLarge(size, bytesMax)
	}
	s.unread = int(size)
	s.incoming = nil
	if size > streamWindowBytes {
		s.incoming = &transfer{direction: receiving}
	}
	return s.unread, nil
}

// Read implements io.Reader for the current message.
func (s *stream) Read(b []byte) (int, error) {
	if s.unread == 0 {
		return 0, io.EOF
	}
	if s.incoming != nil {
		s.conn.transfers.begin(s.incoming)
		defer s.conn.transfers.end(s.incoming)
	}
	data, err := s.in.Read(min(len(b), s.unread, readBytesMax))
	if errors.Is(err, io.EOF) {
		return 0, malformed(io.ErrUnexpectedEOF)
	}
	if err != nil {
		return 0, err
	}
	defer data.Free()
	n := data.CopyTo(b)
	s.unread -= n
	return n, nil
}

// readBytes returns the next n bytes of r.
func readBytes(r io.Reader, n int) ([]byte, error) {
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}

// readSmall returns the next bytes of r, of which there are at most streamWindowBytes. They are read before
// they are admitted, so that a client that sends them slowly holds no claim.
func (c *connBudget) readSmall(r io.Reader, size int) ([]byte, error) {
	if !c.tryHold(2 * size) { // r has a copy
		return nil, errOverloaded
	}
	defer c.unhold(2 * size)
	return readBytes(r, size)
}

// readCall admits and reads a request of a given size. The call must be released unless there is an error.
func (c *connBudget) readCall(
	ctx context.Context, r io.Reader, size int, p pause,
) (_ *call, encoded []byte, err error) {
	isSmall := size <= streamWindowBytes
	if isSmall {
		encoded, err = c.readSmall(r, size)
	} else {
		err = c.awaitReader(ctx, p)
	}
	if err != nil {
		return nil, nil, err
	}
	admitted, err := c.admitCall(ctx, size, p)
	if err == nil && !isSmall {
		if encoded, err = readBytes(r, size); err != nil {
			admitted.release()
		}
	}
	return admitted, encoded, err
}

// receive admits the next message as a call, and decodes it into req.
func (s *stream) receive(req proto.Message, bytesMax int) (*call, error) {
	size, err := s.nextMessage(bytesMax)
	if err != nil {
		return nil, err
	}
	wait := pause{receivedBytes: min(size, streamWindowBytes), timeout: untilStreamEnds}
	c, encoded, err := s.conn.readCall(s.rpc.Context(), s, size, wait)
	if err != nil {
		return nil, err
	}
	if err = c.decode(encoded, req, wait); err == nil {
		err = c.prepare(req, s.conn.unaryReads, wait)
	}
	if err != nil {
		c.release()
		return nil, err
	}
	return c, nil
}

// respond finishes a call of receive, and sends its response.
func (s *stream) respond(c *call, resp proto.Message) error {
	c.finish(resp)
	return s.send(wire.Append(newMessageBuffer(wire.Size(resp)), resp), []*call{c})
}

func tooLarge(size uint64, bytesMax int) error {
	return status.Errorf(codes.ResourceExhausted, "request of %d B exceeds %d B; send less at once", size, bytesMax)
}

func malformed(cause error) error {
	return status.Errorf(codes.InvalidArgument, "malformed request: %v", cause)
}

// send sends an encoded message with the responses to calls. It releases them once gRPC has written
// or dropped the message, which may be after the stream's handler has returned.
func (s *stream) send(encoded []byte, calls []*call) error {
	m := &outgoing{encoded: encoded, transfers: &s.conn.transfers, transfer: transfer{direction: sending, calls: calls}}
	m.transfers.begin(&m.transfer)
	err := s.rpc.SendMsg(m)
	// gRPC does not report the end of a tiny message, of which it queues up to 64 KiB per stream,
	// nor that of a message whose stream was reset during the call.
	if err != nil || mem.IsBelowBufferPoolingThreshold(cap(encoded)) || s.rpc.Context().Err() != nil {
		m.transfers.end(&m.transfer)
	}
	return err
}

// outgoing is an encoded message. It acts as the mem.BufferPool of its bytes, to learn when gRPC
// has finished with them.
type outgoing struct {
	encoded   []byte
	transfers *transfers
	transfer  transfer
}

// Get implements mem.BufferPool.
func (*outgoing) Get(n int) *[]byte { return new(make([]byte, n)) }

// Put implements mem.BufferPool. gRPC calls it after sending or dropping the message.
func (m *outgoing) Put(b *[]byte) {
	m.transfers.end(&m.transfer)
	freeMessageBuffer(b)
}

// codec extends gRPC's protobuf codec to outgoing messages.
type codec struct{ encoding.CodecV2 }

// Marshal implements encoding.CodecV2.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	if m, ok := v.(*outgoing); ok {
		return mem.BufferSlice{mem.NewBuffer(&m.encoded, m)}, nil
	}
	return c.CodecV2.Marshal(v)
}
