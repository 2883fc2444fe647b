package zookeeper

import (
	"encoding/binary"
	"errors"
	"io"
)

// frame is a message in Jute, ZooKeeper's wire format. Integers are big-endian, and strings and
// byte slices are length-prefixed.
type frame []byte

func (f frame) int32(v int32) frame { return binary.BigEndian.AppendUint32(f, uint32(v)) }
func (f frame) int64(v int64) frame { return binary.BigEndian.AppendUint64(f, uint64(v)) }

// bytes appends a length-prefixed byte string.
func (f frame) bytes(v string) frame {
	return append(f.int32(int32(len(v))), v...)
}

// bool appends a boolean, which takes one byte.
func (f frame) bool(v bool) frame {
	if v {
		return append(f, 1)
	}
	return append(f, 0)
}

// maxFrameSize is the maximum frame size in bytes: the server's default limit plus slack for
// response headers.
const maxFrameSize = 1<<20 + 1<<16

var errProtocol = errors.New("invalid ZooKeeper protocol response")

// send writes f with its length prefix.
func (f frame) send(w io.Writer) error {
	_, err := w.Write(frame(nil).bytes(string(f)))
	return err
}

// receive reads one length-prefixed message. It returns errProtocol if the length exceeds
// maxFrameSize.
func receive(r io.Reader) (*decoder, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > maxFrameSize {
		return nil, errProtocol
	}
	d := &decoder{rest: make([]byte, n)}
	_, err := io.ReadFull(r, d.rest)
	return d, err
}

// decoder decodes a message. After the first error, all methods return zero values.
type decoder struct {
	// rest holds the bytes that have not been decoded.
	rest []byte
	// err is errProtocol once a read has passed the end of the message.
	err error
	// status is the error code in the response header.
	status errorCode
}

// take consumes n bytes. If there are fewer, it records an error and returns nil.
func (d *decoder) take(n int) []byte {
	if n < 0 || n > len(d.rest) {
		d.rest = nil
		d.err = errProtocol
	}
	if d.err != nil {
		return nil
	}
	b := d.rest[:n]
	d.rest = d.rest[n:]
	return b
}

func (d *decoder) int32() (v int32) {
	_, _ = binary.Decode(d.take(4), binary.BigEndian, &v) // take records the error
	return v
}

func (d *decoder) int64() (v int64) {
	_, _ = binary.Decode(d.take(8), binary.BigEndian, &v) // take records the error
	return v
}

// nullLength takes the place of the length in a null string.
const nullLength = -1

// bytes reads a length-prefixed byte string. It returns "" for a null string.
func (d *decoder) bytes() string {
	n := int(d.int32())
	if n == nullLength {
		return ""
	}
	return string(d.take(n))
}
