// Package framing defines the frames in which nodes talk to each other, and to package system/client.
//
// A frame is a header of big-endian fields, followed by the payload:
//
//	+------------+----------+----------+--------+----------+---------+
//	| length (4) | kind (1) | from (2) | to (2) | call (8) | payload |
//	+------------+----------+----------+--------+----------+---------+
//
// The length counts the bytes after its own field.
package framing

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Kind is the type of a frame.
type Kind uint8

const (
	// Hello opens a connection.
	Hello Kind = iota + 1
	// Welcome accepts a hello. The dialer sends nothing before it, so a failed dial has delivered nothing.
	Welcome
	// Message carries a one-way message.
	Message
	// Request carries a request. Its call is unique among the connection's open calls.
	Request
	// Reply carries the reply to the request with the same call.
	Reply
	// Refuse reports that a request has had no effect, and never will.
	Refuse
	// OtherCluster rejects a hello. Its call holds the ID of the node's cluster.
	OtherCluster
)

const (
	// LengthBytes is the size of the length field.
	LengthBytes = 4
	// HeaderBytes is the size of a header.
	HeaderBytes = 17
)

// ErrMalformed marks input that violates the protocol.
var ErrMalformed = errors.New("malformed frame")

// Header describes a frame.
type Header struct {
	Kind Kind
	// From and To are actors between nodes. For a client, To is the method.
	From, To uint16
	// Call is the ID of a request, a reply or a refusal.
	Call uint64
	// Bytes is the size of the payload.
	Bytes int
}

// Append appends the encoded header to b.
func (h Header) Append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(HeaderBytes-LengthBytes+h.Bytes))
	b = append(b, byte(h.Kind))
	b = binary.BigEndian.AppendUint16(b, h.From)
	b = binary.BigEndian.AppendUint16(b, h.To)
	return binary.BigEndian.AppendUint64(b, h.Call)
}

// PeekHeader waits for the next header, and leaves it in r. It fails if the frame exceeds sizeMax bytes.
func PeekHeader(r *bufio.Reader, sizeMax int) (Header, error) {
	b, err := r.Peek(HeaderBytes)
	if errors.Is(err, io.EOF) && len(b) > 0 {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return Header{}, err
	}
	size := LengthBytes + int64(binary.BigEndian.Uint32(b))
	h := Header{
		Kind:  Kind(b[4]),
		From:  binary.BigEndian.Uint16(b[5:]),
		To:    binary.BigEndian.Uint16(b[7:]),
		Call:  binary.BigEndian.Uint64(b[9:]),
		Bytes: int(size - HeaderBytes),
	}
	if size < HeaderBytes || size > int64(sizeMax) {
		return h, fmt.Errorf("%w: size %d is outside [%d, %d]", ErrMalformed, size, HeaderBytes, sizeMax)
	}
	if h.Kind < Hello || h.Kind > OtherCluster {
		return h, fmt.Errorf("%w: kind %d", ErrMalformed, h.Kind)
	}
	return h, nil
}

// ReadHeader is like PeekHeader, but consumes the header.
func ReadHeader(r *bufio.Reader, sizeMax int) (Header, error) {
	h, err := PeekHeader(r, sizeMax)
	if err == nil {
		_, err = r.Discard(HeaderBytes)
	}
	return h, err
}
