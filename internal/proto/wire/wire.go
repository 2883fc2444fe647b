// Package wire encodes and decodes the most frequent messages (puts and gets and their responses, prewrites and commits,
// states of keys, commands in the log, packets between stores) without reflection, most with one allocation each.
//
// The encoding is protobuf's, byte for byte, and all other messages and invalid bytes are left to protobuf. So every
// function here has the same result as proto.Marshal or proto.Unmarshal. The only difference is that a decoded message may
// refer to the bytes it was read from, which must not be modified any more.
// Messages to encode must not hold unknown fields of a later version of the protocol; decoded messages with such fields
// are not forwarded.
package wire

import (
	"encoding/binary"
	"math/bits"
)

// Wire types of protobuf that are used here.
const (
	varint = 0
	length = 2
)

// key is the first byte of a field. Field numbers here are below 16, so it is the only one.
func key(field, wireType int) byte { return byte(field<<3 | wireType) }

// uintSize is what v takes as a varint.
func uintSize(v uint64) int { return (bits.Len64(v|1) + 6) / 7 }

// sizeUint, sizeBool and sizeBytes are what fields take with their keys; absent and zero are the same and take nothing.
func sizeUint(v uint64) int {
	if v == 0 {
		return 0
	}
	return 1 + uintSize(v)
}

func sizeBool(v bool) int {
	if v {
		return 2
	}
	return 0
}

func sizeBytes(v []byte) int {
	if len(v) == 0 {
		return 0
	}
	return sizeMessage(len(v))
}

// sizeMessage is what a message of n bytes takes as a field, even if it is empty.
func sizeMessage(n int) int { return 1 + uintSize(uint64(n)) + n }

func appendUint(b []byte, field int, v uint64) []byte {
	if v == 0 {
		return b
	}
	return binary.AppendUvarint(append(b, key(field, varint)), v)
}

func appendBool(b []byte, field int, v bool) []byte {
	if !v {
		return b
	}
	return append(b, key(field, varint), 1)
}

func appendBytes(b []byte, field int, v []byte) []byte {
	if len(v) == 0 {
		return b
	}
	return append(appendHead(b, field, len(v)), v...)
}

// appendHead begins a message or bytes of n bytes.
func appendHead(b []byte, field, n int) []byte {
	return binary.AppendUvarint(append(b, key(field, length)), uint64(n))
}

// reader takes fields off the front of a message. Once it is bad it stays so, and whoever uses it leaves the message to
// protobuf.
type reader struct {
	b   []byte
	bad bool
	// seen has a bit for each field that may come once only.
	seen uint32
}

// next returns the key of the next field, 0 at the end.
func (r *reader) next() byte {
	if r.bad || len(r.b) == 0 {
		return 0
	}
	k := r.b[0]
	if k == 0 || k >= 0x80 {
		r.bad = true
		return 0
	}
	r.b = r.b[1:]
	return k
}

func (r *reader) uint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.bad = true
		return 0
	}
	r.b = r.b[n:]
	return v
}

func (r *reader) bytes() []byte {
	n := r.uint()
	if n > uint64(len(r.b)) {
		r.bad = true
	}
	if r.bad {
		return nil
	}
	v := r.b[:n:n]
	r.b = r.b[n:]
	return v
}

// once notes that a field has come. Protobuf merges messages that come twice, which is not done here.
func (r *reader) once(field int) {
	if r.seen&(1<<field) != 0 {
		r.bad = true
	}
	r.seen |= 1 << field
}

// message returns the bytes of a field that may come once only.
func (r *reader) message(field int) []byte {
	r.once(field)
	return r.bytes()
}

// check takes over what the reader of a message within found.
func (r *reader) check(ok bool) { r.bad = r.bad || !ok }
