package server

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/tikvpb"
)

// TiKV's client puts up to 128 calls into a message, whatever their sizes, and the longer it has to
// wait, the more it collects. So messages are admitted and decoded one call at a time.

const (
	// batchMessageBytesMax is the maximum size of a message of BatchCommands. Without its large
	// writes, it may have messageBytesMax.
	batchMessageBytesMax = 128 * region.RaftEntrySizeMax
	// batchCallsMax is the maximum number of calls in such a message.
	batchCallsMax = 1 << 18
	// reusedIDsMax is the number of IDs for which a stream keeps memory between messages.
	reusedIDsMax = 256
	// readAheadBytes is the size of the buffer through which a long message is read.
	readAheadBytes = 32 << 10
	// fieldPrefixBytesMax is the size of a field's tag and length, and of the first tag inside it.
	fieldPrefixBytesMax = 3 * binary.MaxVarintLen64
)

// The fields of tikvpb.BatchCommandsRequest.
const (
	requestsField   protowire.Number = 1
	requestIDsField protowire.Number = 2
)

var (
	// betweenCalls is the pause of a stream that holds its window and at most a small message.
	betweenCalls = pause{receivedBytes: 2 * streamWindowBytes, timeout: untilStreamEnds}
	// withinMessage is the pause of a stream that has read a part of a long message.
	withinMessage = pause{receivedBytes: streamWindowBytes, timeout: memoryWaitMax}
)

// batchReader receives the messages of a BatchCommands stream, and starts their calls.
type batchReader struct {
	*dispatcher
	stream *stream
	// ids is reused for the IDs of each message.
	ids []uint64
	// early holds the calls of the current message that have started without an ID, by position.
	early map[int]*batchedCall
}

// run starts incoming calls. It returns nil when the client ends the stream.
func (r *batchReader) run(ctx context.Context) error {
	for {
		size, err := r.stream.nextMessage(batchMessageBytesMax)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if err := r.serveMessage(ctx, size); err != nil {
			r.dropEarly()
			return err
		}
	}
}

// dropEarly drops the responses to the calls whose IDs will never arrive.
func (r *batchReader) dropEarly() {
	r.responses.close()
	for _, c := range r.early {
		if !c.hasID {
			r.responses.setID(c, 0)
		}
	}
}

// serveMessage reads a message of a given size, and starts its calls.
func (r *batchReader) serveMessage(ctx context.Context, size int) error {
	if size <= streamWindowBytes {
		encoded, err := r.stream.conn.readSmall(r.stream, size)
		if err != nil {
			return err
		}
		return r.startAll(ctx, encoded)
	}

	if err := r.stream.conn.awaitReader(ctx, betweenCalls); err != nil {
		return err
	}
	memory := &claim{account: &r.stream.conn.accounts[messagePool]}
	defer memory.release()
	if err := r.stream.conn.admit(ctx, memory, 2*readAheadBytes, betweenCalls); err != nil {
		return err
	}
	encoded, err := r.readLong(ctx, memory)
	if err != nil {
		return err
	}
	memory.settle(cap(encoded))
	return r.startAll(ctx, encoded)
}

var errTooManyCalls = status.Errorf(codes.ResourceExhausted, "batch exceeds %d calls; divide it", batchCallsMax)

// readLong reads a message, and starts its large writes as they arrive. It returns the message with
// empty calls in their positions, for which it resizes memory.
//
// The IDs follow all calls, so no response can be sent meanwhile. The other calls must therefore
// wait: their responses might fill the connection's share of the budget.
func (r *batchReader) readLong(ctx context.Context, memory *claim) (kept []byte, err error) {
	r.early = map[int]*batchedCall{}
	in := bufio.NewReaderSize(r.stream, readAheadBytes)
	for position, fields := 0, 0; in.Buffered()+r.stream.unread > 0; fields++ {
		// A call has at most one further field, for its ID.
		if position > batchCallsMax || fields > 2*batchCallsMax {
			return nil, errTooManyCalls
		}
		left := in.Buffered() + r.stream.unread
		prefix, err := in.Peek(min(left, fieldPrefixBytesMax))
		if err != nil {
			return nil, err
		}
		f, err := parseField(prefix, left)
		if err != nil {
			return nil, err
		}
		if size := len(kept) + f.size(); size > messageBytesMax {
			return nil, tooLarge(uint64(size), messageBytesMax)
		}

		if f.isCall() && f.valueBytes > streamWindowBytes && writesValues(prefix[f.headerBytes:]) {
			err = r.startEarly(ctx, in, f, position)
			kept = protowire.AppendBytes(protowire.AppendTag(kept, requestsField, protowire.BytesType), nil)
		} else {
			kept, err = r.keep(ctx, memory, kept, in, f.size())
		}
		if err != nil {
			return nil, err
		}
		if f.isCall() {
			position++
		}
	}
	return kept, nil
}

// keep appends n bytes of in to kept. It grows memory as they arrive.
func (r *batchReader) keep(ctx context.Context, memory *claim, kept []byte, in io.Reader, n int) ([]byte, error) {
	for n > 0 {
		step := min(n, readBytesMax)
		if size := len(kept) + step; size > cap(kept) {
			// Grow by doubling, but not beyond the end of the message.
			size += min(max(size, streamWindowBytes), r.stream.unread+readAheadBytes)
			if err := r.stream.conn.admit(ctx, memory, size+readAheadBytes, withinMessage); err != nil {
				return nil, err
			}
			kept = append(make([]byte, 0, size), kept...)
		}
		kept = kept[:len(kept)+step]
		if _, err := io.ReadFull(in, kept[len(kept)-step:]); err != nil {
			return nil, err
		}
		n -= step
	}
	return kept, nil
}

// writesValues reports whether an encoded call, of which a prefix suffices, carries values to
// write.
func writesValues(encoded []byte) bool {
	number, _, _ := protowire.ConsumeTag(encoded)
	kind := (*tikvpb.BatchCommandsRequest_Request)(nil).ProtoReflect().Descriptor().Fields().ByNumber(number)
	return kind != nil && slices.Contains([]string{"RawPut", "RawBatchPut", "Prewrite"}, string(kind.Name()))
}

// startEarly admits, reads and starts the call f, which is next in a message.
func (r *batchReader) startEarly(ctx context.Context, in io.Reader, f field, position int) error {
	memory, err := r.stream.conn.admitCall(ctx, f.valueBytes, withinMessage)
	if err != nil {
		return err
	}
	encoded, err := readBytes(in, f.size())
	if err != nil {
		memory.release()
		return err
	}
	r.early[position] = &batchedCall{memory: memory}
	defer r.batch.End()
	return r.start(r.early[position], encoded[f.headerBytes:], &tikvpb.BatchCommandsRequest_Request{})
}

// startAll starts the calls of an encoded message in order, except for the early ones.
func (r *batchReader) startAll(ctx context.Context, message []byte) error {
	defer r.batch.End()
	ids, err := appendRequestIDs(r.ids[:0], message)
	if err != nil {
		return err
	}
	if len(ids) <= reusedIDsMax {
		r.ids = ids
	}
	for position, c := range r.early {
		r.responses.setID(c, ids[position])
	}
	for position := 0; position < len(ids); {
		f, _ := parseField(message, len(message)) // appendRequestIDs has checked it
		encoded := message[f.headerBytes:f.size()]
		message = message[f.size():]
		if !f.isCall() {
			continue
		}
		if r.early[position] == nil {
			memory, err := r.stream.conn.admitCall(ctx, len(encoded), r.pause())
			if err != nil {
				return err
			}
			c := &batchedCall{memory: memory, id: ids[position], hasID: true}
			if err := r.start(c, encoded, &tikvpb.BatchCommandsRequest_Request{}); err != nil {
				return err
			}
		}
		position++
	}
	r.early = nil
	return nil
}

// appendRequestIDs appends the IDs in an encoded message to an empty slice. It returns an error
// unless the message is a sequence of fields with one ID for each call.
func appendRequestIDs(ids []uint64, message []byte) ([]uint64, error) {
	calls := 0
	for len(message) > 0 {
		f, err := parseField(message, len(message))
		if err != nil {
			return nil, err
		}
		if f.isCall() {
			calls++
		}
		// A single ID and packed IDs are both a sequence of varints.
		for value := message[f.headerBytes:f.size()]; f.hasIDs() && len(value) > 0; {
			id, n := protowire.ConsumeVarint(value)
			if n < 0 {
				return nil, malformed(protowire.ParseError(n))
			}
			if len(ids) == batchCallsMax {
				return nil, errTooManyCalls
			}
			ids = append(ids, id)
			value = value[n:]
		}
		message = message[f.size():]
	}
	if calls != len(ids) {
		return nil, status.Errorf(codes.InvalidArgument, "mismatched batch: %d requests with %d IDs", calls, len(ids))
	}
	return ids, nil
}

// field describes a field of an encoded tikvpb.BatchCommandsRequest.
type field struct {
	number   protowire.Number
	wireType protowire.Type
	// headerBytes is the size of the tag, and of the length if there is one.
	headerBytes int
	valueBytes  int
}

func (f field) size() int    { return f.headerBytes + f.valueBytes }
func (f field) isCall() bool { return f.number == requestsField && f.wireType == protowire.BytesType }

func (f field) hasIDs() bool {
	return f.number == requestIDsField && (f.wireType == protowire.BytesType || f.wireType == protowire.VarintType)
}

// parseField describes the first field of the remaining left bytes of a message. prefix must hold
// at least fieldPrefixBytesMax of them, or all.
func parseField(prefix []byte, left int) (f field, err error) {
	f.number, f.wireType, f.headerBytes = protowire.ConsumeTag(prefix)
	if f.headerBytes < 0 {
		return f, malformed(protowire.ParseError(f.headerBytes))
	}
	if f.wireType != protowire.BytesType {
		f.valueBytes = protowire.ConsumeFieldValue(f.number, f.wireType, prefix[f.headerBytes:])
		if f.valueBytes < 0 {
			return f, malformed(protowire.ParseError(f.valueBytes))
		}
		return f, nil
	}
	length, n := protowire.ConsumeVarint(prefix[f.headerBytes:])
	if n < 0 || length > uint64(left-f.headerBytes-n) {
		return f, malformed(io.ErrUnexpectedEOF)
	}
	f.headerBytes += n
	f.valueBytes = int(length)
	return f, nil
}
