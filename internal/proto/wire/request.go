package wire

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
)

// Fields of Request, the same in Response, that are read and written here.
const (
	bodyGet = 1
	bodyPut = 2
	bodyTxn = 10
)

// MarshalRequest writes a request.
func MarshalRequest(m *ordealpb.Request) []byte {
	if c, ok := rawCallOf(m.GetGet(), m.GetPut()); ok {
		field := bodyPut
		if m.GetGet() != nil {
			field = bodyGet
		}
		return c.append(make([]byte, 0, sizeMessage(c.size)), field)
	}
	return marshal(nil, m)
}

// rawCall is a get or a put. They have the same fields, but for the value.
type rawCall struct {
	ctx        *kvrpcpb.Context
	key, value []byte
	size       int
}

// rawCallOf returns the one of two calls that is not nil, if it has only fields that are written here.
func rawCallOf(get *kvrpcpb.RawGetRequest, put *kvrpcpb.RawPutRequest) (c rawCall, ok bool) {
	c = rawCall{ctx: put.GetContext(), key: put.GetKey(), value: put.GetValue()}
	if get != nil {
		c = rawCall{ctx: get.GetContext(), key: get.GetKey()}
	}
	if c.ctx == nil || !simple(c.ctx) || get.GetCf() != "" || put.GetCf() != "" || put.GetTtl() != 0 {
		return c, false
	}
	c.size = sizeMessage(sizeContext(c.ctx)) + sizeBytes(c.key) + sizeBytes(c.value)
	return c, true
}

// append appends the call as a field.
func (c *rawCall) append(b []byte, field int) []byte {
	return appendBytes(appendBytes(appendContext(appendHead(b, field, c.size), 1, c.ctx), 2, c.key), 3, c.value)
}

// getBox and putBox are requests with all that is in them.
type getBox struct {
	m    ordealpb.Request
	of   ordealpb.Request_Get
	body kvrpcpb.RawGetRequest
	ctx  contextBox
}

type putBox struct {
	m    ordealpb.Request
	of   ordealpb.Request_Put
	body kvrpcpb.RawPutRequest
	ctx  contextBox
}

// UnmarshalRequest reads a request.
func UnmarshalRequest(b []byte) (*ordealpb.Request, error) {
	r := reader{b: b}
	switch k := r.next(); k {
	case key(bodyGet, length), key(bodyPut, length):
		inner := r.bytes()
		if r.bad || len(r.b) > 0 {
			break
		}
		if k == key(bodyGet, length) {
			x := &getBox{}
			if x.m.Body, x.of.Get = &x.of, &x.body; readGet(inner, &x.body, &x.ctx) {
				return &x.m, nil
			}
			break
		}
		x := &putBox{}
		if x.m.Body, x.of.Put = &x.of, &x.body; readPut(inner, &x.body, &x.ctx) {
			return &x.m, nil
		}
	case key(bodyTxn, length):
		if inner := r.bytes(); !r.bad && len(r.b) == 0 {
			call, err := UnmarshalTxnCall(inner)
			return &ordealpb.Request{Body: &ordealpb.Request_Txn{Txn: call}}, err
		}
	}
	m := &ordealpb.Request{}
	return m, proto.Unmarshal(b, m)
}

func readGet(b []byte, body *kvrpcpb.RawGetRequest, ctx *contextBox) bool {
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(1, length):
			r.check(readContext(r.message(1), ctx))
			body.Context = &ctx.ctx
		case key(2, length):
			body.Key = r.bytes()
		default:
			r.bad = true
		}
	}
	return !r.bad
}

func readPut(b []byte, body *kvrpcpb.RawPutRequest, ctx *contextBox) bool {
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(1, length):
			r.check(readContext(r.message(1), ctx))
			body.Context = &ctx.ctx
		case key(2, length):
			body.Key = r.bytes()
		case key(3, length):
			body.Value = r.bytes()
		default:
			r.bad = true
		}
	}
	return !r.bad
}
