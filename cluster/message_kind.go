package cluster

import (
	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/encoding/protowire"
)

// KindOf tells kinds of messages between nodes apart, for sim.Config.KindOf, by which fields they have, and which
// fields those have that hold what peers, or a store and PD, say to each other.
func KindOf(payload []byte) uint64 {
	const said = 2 // StorePacket.raft and StorePacket.pd; what else has such a number only makes more kinds
	var fields [1 + said]uint64
	eachField(payload, func(n protowire.Number, content []byte) {
		fields[0] |= 1 << (n % 64)
		if n <= said {
			eachField(content, func(m protowire.Number, _ []byte) { fields[n] |= 1 << (m % 64) })
		}
	})
	b := make([]byte, 0, 8*len(fields)) // on the stack
	for _, f := range fields {
		b = protowire.AppendFixed64(b, f)
	}
	return xxhash.Sum64(b)
}

// eachField calls f with the fields of an encoded message, and their contents if they have a length.
func eachField(b []byte, f func(protowire.Number, []byte)) {
	for len(b) > 0 {
		num, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return
		}
		size := protowire.ConsumeFieldValue(num, kind, b[n:])
		if size < 0 {
			return
		}
		var content []byte
		if kind == protowire.BytesType {
			content, _ = protowire.ConsumeBytes(b[n:])
		}
		f(num, content)
		b = b[n+size:]
	}
}
