package real

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"ordeal/internal/framing"
	"ordeal/world"
)

const (
	// helloPayloadBytes is the size of a hello: magic (8), dialing node (8), destination node (8)
	// and the dialer's cluster (8).
	helloPayloadBytes = 32
	// helloMagic identifies the protocol. Peers with a different magic are rejected. Actors
	// negotiate their own versions, so only a change to the framing needs a new magic.
	helloMagic uint64 = 0x6f7264_65616c_0003
	// oldHelloMagic identifies the protocol of builds whose actors negotiate no versions.
	oldHelloMagic uint64 = 0x6f7264_65616c_0002
	// probeCall is the call field of a hello that is a probe. Earlier builds ignore that field of a hello.
	probeCall = 1
)

// ErrOldProtocol is wrapped by the error that Config.Refused receives for a peer whose build
// predates the negotiation of versions.
var ErrOldProtocol = errors.New("uses an old protocol")

// frame is one unit of transmission. It names only the actors, since the hello identifies the
// nodes.
type frame struct {
	kind      framing.Kind
	fromActor uint16
	toActor   uint16
	// call is the call ID of a request, a reply or a refusal. The handshake has no calls, and uses
	// the field as described at probeCall and framing.OtherCluster.
	call    uint64
	payload []byte
}

// size returns the encoded size of the frame in bytes.
func (f *frame) size() int { return framing.HeaderBytes + len(f.payload) }

// writeFrame encodes f, and does not flush w.
func writeFrame(w *bufio.Writer, f *frame) error {
	h := framing.Header{Kind: f.kind, From: f.fromActor, To: f.toActor, Call: f.call, Bytes: len(f.payload)}
	_, _ = w.Write(h.Append(w.AvailableBuffer())) // after an error, the next write returns it too
	_, err := w.Write(f.payload)
	return err
}

// readFrame reads one frame of at most sizeMax bytes. The payload is newly allocated, so actors may
// retain it.
func readFrame(r *bufio.Reader, sizeMax int) (frame, error) {
	h, err := framing.ReadHeader(r, sizeMax)
	if err != nil {
		return frame{}, err
	}
	payload, err := readPayload(r, h.Bytes)
	return frame{kind: h.Kind, fromActor: h.From, toActor: h.To, call: h.Call, payload: payload}, err
}

// payloadPreallocMax is the most memory that is allocated based on a header alone. Beyond that, the
// buffer doubles only as data arrives.
const payloadPreallocMax = 1 << 20

// readPayload reads size bytes, so that a peer must send data in order to use up memory; see
// payloadPreallocMax.
func readPayload(r io.Reader, size int) ([]byte, error) {
	payload := make([]byte, min(size, payloadPreallocMax))
	_, err := io.ReadFull(r, payload)
	for err == nil && len(payload) < size {
		got := len(payload)
		grown := make([]byte, min(size, 2*got))
		copy(grown, payload)
		payload = grown
		_, err = io.ReadFull(r, payload[got:])
	}
	return payload, err
}

// hello is the first frame of a connection.
type hello struct {
	// from is the dialing node.
	from world.NodeID
	// to is the node that the dialer means to reach.
	to world.NodeID
	// cluster is 0 if the dialer belongs to no cluster.
	cluster uint64
	// old is set if the hello has oldHelloMagic.
	old bool
	// probe is set if the dialer has the current protocol, and uses the old one only to identify an old node.
	probe bool
}

// frame encodes the hello.
func (h hello) frame() *frame {
	magic := helloMagic
	if h.old {
		magic = oldHelloMagic
	}
	fields := []uint64{magic, uint64(h.from), uint64(h.to), h.cluster}
	p, _ := binary.Append(nil, binary.BigEndian, fields) // the type is valid
	f := &frame{kind: framing.Hello, payload: p}
	if h.probe {
		f.call = probeCall
	}
	return f
}

// parseHello decodes the first frame of a connection. It accepts the old protocol too, so that the
// caller can report it. Errors wrap framing.ErrMalformed.
func parseHello(f *frame) (h hello, err error) {
	if f.kind != framing.Hello || len(f.payload) != helloPayloadBytes {
		return h, fmt.Errorf("%w: a connection must begin with a hello frame", framing.ErrMalformed)
	}
	magic := binary.BigEndian.Uint64(f.payload)
	if magic != helloMagic && magic != oldHelloMagic {
		return h, fmt.Errorf("%w: protocol %#x, want %#x", framing.ErrMalformed, magic, helloMagic)
	}
	field := func(i int) uint64 { return binary.BigEndian.Uint64(f.payload[8*i:]) }
	h = hello{
		from:    world.NodeID(field(1)),
		to:      world.NodeID(field(2)),
		cluster: field(3),
		old:     magic == oldHelloMagic,
		probe:   f.call == probeCall,
	}
	return h, nil
}
