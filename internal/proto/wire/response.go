package wire

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
)

// fieldPosition is the field of a Response (ServedAt) with the log position at which it was served.
const fieldPosition = 7

// MarshalResponse writes a response. Protobuf writes a oneof after all other fields.
func MarshalResponse(m *ordealpb.Response) []byte {
	switch body := m.GetBody().(type) {
	case *ordealpb.Response_Get:
		g := body.Get
		if g == nil || m.GetError() != "" || g.GetRegionError() != nil || g.GetError() != "" {
			break
		}
		n := sizeBytes(g.GetValue()) + sizeBool(g.GetNotFound())
		b := appendPosition(make([]byte, 0, sizeMessage(n)+sizePositionField(m.GetServedAt())), m.GetServedAt())
		b = appendHead(b, bodyGet, n)
		return appendBool(appendBytes(b, 3, g.GetValue()), 4, g.GetNotFound())
	case *ordealpb.Response_Put:
		p := body.Put
		if p == nil || m.GetError() != "" || p.GetRegionError() != nil || p.GetError() != "" {
			break
		}
		b := appendPosition(make([]byte, 0, sizeMessage(0)+sizePositionField(m.GetServedAt())), m.GetServedAt())
		return appendHead(b, bodyPut, 0)
	}
	return marshal(nil, m)
}

func sizePosition(w *ordealpb.ServedAt) int {
	n := sizeUint(w.GetRegionId()) + sizeUint(w.GetTerm()) + sizeUint(w.GetApplyIndex()) + sizeUint(w.GetStoreId())
	if e := w.GetRegionEpoch(); e != nil {
		n += sizeMessage(sizeEpoch(e))
	}
	return n
}

func sizePositionField(w *ordealpb.ServedAt) int {
	if w == nil {
		return 0
	}
	return sizeMessage(sizePosition(w))
}

func appendPosition(b []byte, w *ordealpb.ServedAt) []byte {
	if w == nil {
		return b
	}
	b = appendHead(b, fieldPosition, sizePosition(w))
	b = appendUint(b, 1, w.GetRegionId())
	b = appendEpoch(b, 2, w.GetRegionEpoch())
	b = appendUint(b, 3, w.GetTerm())
	b = appendUint(b, 4, w.GetApplyIndex())
	return appendUint(b, 5, w.GetStoreId())
}

type positionBox struct {
	w     ordealpb.ServedAt
	epoch metapb.RegionEpoch
}

type getResponseBox struct {
	m        ordealpb.Response
	of       ordealpb.Response_Get
	body     kvrpcpb.RawGetResponse
	position positionBox
}

type putResponseBox struct {
	m        ordealpb.Response
	of       ordealpb.Response_Put
	body     kvrpcpb.RawPutResponse
	position positionBox
}

// UnmarshalResponse reads a response.
func UnmarshalResponse(b []byte) (*ordealpb.Response, error) {
	var kind byte
	var body, position []byte
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(fieldPosition, length):
			position = r.message(fieldPosition)
		case key(bodyGet, length), key(bodyPut, length):
			// A second body would take the place of the first.
			kind, body = k, r.message(bodyGet)
		default:
			r.bad = true
		}
	}
	switch {
	case r.bad:
	case kind == key(bodyGet, length):
		x := &getResponseBox{}
		x.m.Body, x.of.Get = &x.of, &x.body
		if readGetBody(body, &x.body) && readPosition(position, &x.m, &x.position) {
			return &x.m, nil
		}
	case kind == key(bodyPut, length) && len(body) == 0:
		x := &putResponseBox{}
		x.m.Body, x.of.Put = &x.of, &x.body
		if readPosition(position, &x.m, &x.position) {
			return &x.m, nil
		}
	}
	m := &ordealpb.Response{}
	return m, proto.Unmarshal(b, m)
}

func readGetBody(b []byte, g *kvrpcpb.RawGetResponse) bool {
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(3, length):
			g.Value = r.bytes()
		case key(4, varint):
			g.NotFound = r.uint() != 0
		default:
			r.bad = true
		}
	}
	return !r.bad
}

// readPosition reads the log position of a response; nil is none.
func readPosition(b []byte, m *ordealpb.Response, x *positionBox) bool {
	if b == nil {
		return true
	}
	m.ServedAt = &x.w
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(1, varint):
			x.w.RegionId = r.uint()
		case key(2, length):
			r.check(readEpoch(r.message(2), &x.epoch))
			x.w.RegionEpoch = &x.epoch
		case key(3, varint):
			x.w.Term = r.uint()
		case key(4, varint):
			x.w.ApplyIndex = r.uint()
		case key(5, varint):
			x.w.StoreId = r.uint()
		default:
			r.bad = true
		}
	}
	return !r.bad
}
