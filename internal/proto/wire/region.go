package wire

import (
	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
)

func sizeEpoch(e *metapb.RegionEpoch) int { return sizeUint(e.GetConfVer()) + sizeUint(e.GetVersion()) }

func appendEpoch(b []byte, field int, e *metapb.RegionEpoch) []byte {
	if e == nil {
		return b
	}
	b = appendHead(b, field, sizeEpoch(e))
	return appendUint(appendUint(b, 1, e.GetConfVer()), 2, e.GetVersion())
}

func readEpoch(b []byte, e *metapb.RegionEpoch) bool {
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(1, varint):
			e.ConfVer = r.uint()
		case key(2, varint):
			e.Version = r.uint()
		default:
			r.bad = true
		}
	}
	return !r.bad
}

func sizePeer(p *metapb.Peer) int {
	return sizeUint(p.GetId()) + sizeUint(p.GetStoreId()) + sizeUint(uint64(p.GetRole()))
}

func appendPeer(b []byte, field int, p *metapb.Peer) []byte {
	if p == nil {
		return b
	}
	b = appendHead(b, field, sizePeer(p))
	return appendUint(appendUint(appendUint(b, 1, p.GetId()), 2, p.GetStoreId()), 3, uint64(p.GetRole()))
}

func readPeer(b []byte, p *metapb.Peer) bool {
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(1, varint):
			p.Id = r.uint()
		case key(2, varint):
			p.StoreId = r.uint()
		case key(3, varint):
			p.Role = metapb.PeerRole(r.uint())
		default:
			r.bad = true
		}
	}
	return !r.bad
}

// contextBox is a context with what is in it, in one piece of memory.
type contextBox struct {
	ctx   kvrpcpb.Context
	epoch metapb.RegionEpoch
	peer  metapb.Peer
	// ofClient: fields that this protocol does not have are skipped. TiKV's clients send many.
	ofClient bool
}

// fieldClusterID is the field of a Context whose key has two bytes.
const fieldClusterID = 35

// contextFields are the fields that a Context has.
var contextFields = (&kvrpcpb.Context{}).ProtoReflect().Descriptor().Fields()

func readContext(b []byte, c *contextBox) bool {
	for r := (reader{b: b}); len(r.b) > 0; {
		field := r.b
		switch r.next() {
		case key(1, varint):
			c.ctx.RegionId = r.uint()
		case key(2, length):
			r.check(readEpoch(r.message(2), &c.epoch))
			c.ctx.RegionEpoch = &c.epoch
		case key(3, length):
			r.check(readPeer(r.message(3), &c.peer))
			c.ctx.Peer = &c.peer
		case key(5, varint):
			c.ctx.Term = r.uint()
		case key(12, varint):
			c.ctx.ReplicaRead = r.uint() != 0
		case key(14, varint):
			c.ctx.MaxExecutionDurationMs = r.uint()
		default:
			number, kind, n := protowire.ConsumeField(field)
			if n < 0 {
				return false
			}
			if number == fieldClusterID && kind == protowire.VarintType {
				_, _, at := protowire.ConsumeTag(field)
				c.ctx.ClusterId, _ = protowire.ConsumeVarint(field[at:])
			} else if !c.ofClient || !number.IsValid() || contextFields.ByNumber(number) != nil {
				return false
			}
			r.b, r.bad = field[n:], false
		}
		if r.bad {
			return false
		}
	}
	return true
}

// simple says that a context has only fields that are written here.
func simple(c *kvrpcpb.Context) bool {
	return c.GetMaxExecutionDurationMs() == 0 && c.GetIsolationLevel() == 0 && len(c.GetResolvedLocks()) == 0 &&
		len(c.GetCommittedLocks()) == 0 && len(c.GetResourceGroupTag()) == 0
}

func sizeContext(c *kvrpcpb.Context) int {
	n := sizeUint(c.GetRegionId()) + sizeUint(c.GetTerm()) + sizeBool(c.GetReplicaRead())
	if id := c.GetClusterId(); id != 0 {
		n += protowire.SizeTag(fieldClusterID) + uintSize(id)
	}
	if e := c.GetRegionEpoch(); e != nil {
		n += sizeMessage(sizeEpoch(e))
	}
	if p := c.GetPeer(); p != nil {
		n += sizeMessage(sizePeer(p))
	}
	return n
}

func appendContext(b []byte, field int, c *kvrpcpb.Context) []byte {
	if c == nil {
		return b
	}
	b = appendHead(b, field, sizeContext(c))
	b = appendUint(b, 1, c.GetRegionId())
	b = appendEpoch(b, 2, c.GetRegionEpoch())
	b = appendPeer(b, 3, c.GetPeer())
	b = appendUint(b, 5, c.GetTerm())
	b = appendBool(b, 12, c.GetReplicaRead())
	if id := c.GetClusterId(); id != 0 {
		b = protowire.AppendVarint(protowire.AppendTag(b, fieldClusterID, protowire.VarintType), id)
	}
	return b
}
