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
		n, _, content := d.AnyField()
		fields[0] |= 1 << (n % 64)
		for nested := codec.NewDecoder(content); n <= nestedMax && nested.More(); {
			m, _, _ := nested.AnyField()
			fields[n] |= 1 << (m % 64)
		}
	}

	b := make([]byte, 0, 8*len(fields)) // stays on the stack
	for _, f := range fields {
		b = protowire.AppendFixed64(b, f)
	}
	return xxhash.Sum64(b)
}
