package sim

import (
	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/internal/proto/codec"
)

// KindOf returns a hash that classifies a message between nodes, for worldsim.Config.KindOf. The
// hash depends on which top-level fields are set, and on which fields are set within the nested
// Raft and PD messages.
func KindOf(payload []byte) uint64 {
	// nestedMax is the highest field number whose content is classified too. It covers
	// StorePacket.raft and StorePacket.pd. Other fields with these numbers only add kinds.
	const nestedMax = 2
	// Each element is a bit set of field numbers: element 0 for the message itself, and element n
	// for the message in field n.
	var fields [1 + nestedMax]uint64
	for d := codec.NewDecoder(payload); d.More(); {
		n, content := nextField(&d)
		fields[0] |= 1 << (n % 64)
		for nested := codec.NewDecoder(content); n <= nestedMax && nested.More(); {
			m, _ := nextField(&nested)
			fields[n] |= 1 << (m % 64)
		}
	}

	b := make([]byte, 0, 8*len(fields)) // stays on the stack
	for _, f := range fields {
		b = protowire.AppendFixed64(b, f)
	}
	return xxhash.Sum64(b)
}

// nextField reads a field, and returns its number and, if it is length-delimited, its content. A
// malformed field ends the message.
func nextField(d *codec.Decoder) (number uint64, content []byte) {
	tag := d.Number()
	switch tag & 7 {
	case codec.Varint:
		d.Number()
	case codec.Delimited:
		content = d.Delimited()
	default:
		d.Require(false) // no schema has another wire type
	}
	return tag >> 3, content
}
