package wire

import (
	"bytes"
	"encoding/binary"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/tikvpb"
)

// The messages of BatchCommands are a list of calls or answers and a list of ids. Here each id is written behind its call, not
// packed with the others as protobuf does it: a reader must take both forms.
const (
	batchItem, batchID = 1, 2
	batchGet, batchPut = 13, 15
	// batchSendTime is a number that TiKV's protocol has in both messages, and this one in neither.
	batchSendTime = 3
)

// AppendBatchCall appends a call to a BatchCommandsRequest.
func AppendBatchCall(b []byte, id uint64, call *tikvpb.BatchCommandsRequest_Request) []byte {
	if c, ok := rawCallOf(call.GetRawGet(), call.GetRawPut()); ok {
		field := batchPut
		if call.GetRawGet() != nil {
			field = batchGet
		}
		return appendID(c.append(appendHead(b, batchItem, sizeMessage(c.size)), field), id)
	}
	return appendID(marshal(appendHead(b, batchItem, proto.Size(call)), call), id)
}

// AppendBatchAnswer appends an answer to a BatchCommandsResponse.
func AppendBatchAnswer(b []byte, id uint64, answer *tikvpb.BatchCommandsResponse_Response) []byte {
	if g := answer.GetRawGet(); g != nil && g.GetRegionError() == nil && g.GetError() == "" {
		n := sizeBytes(g.GetValue()) + sizeBool(g.GetNotFound())
		b = appendHead(appendHead(b, batchItem, sizeMessage(n)), batchGet, n)
		return appendID(appendBool(appendBytes(b, 3, g.GetValue()), 4, g.GetNotFound()), id)
	}
	if p := answer.GetRawPut(); p != nil && p.GetRegionError() == nil && p.GetError() == "" {
		return appendID(appendHead(appendHead(b, batchItem, sizeMessage(0)), batchPut, 0), id)
	}
	return appendID(marshal(appendHead(b, batchItem, proto.Size(answer)), answer), id)
}

func appendID(b []byte, id uint64) []byte {
	return binary.AppendUvarint(append(b, key(batchID, varint)), id)
}

// UnmarshalBatchCalls reads a message into an empty one. The contexts of gets and puts lose their unknown fields.
func UnmarshalBatchCalls(b []byte, m *tikvpb.BatchCommandsRequest) error {
	var ok bool
	if m.Requests, m.RequestIds, ok = readBatch(b, readBatchCall); ok {
		return nil
	}
	return proto.Unmarshal(b, m)
}

// UnmarshalBatchAnswers reads a message into an empty one.
func UnmarshalBatchAnswers(b []byte, m *tikvpb.BatchCommandsResponse) error {
	var ok bool
	if m.Responses, m.RequestIds, ok = readBatch(b, readBatchAnswer); ok {
		return nil
	}
	return proto.Unmarshal(b, m)
}

// readBatch reads both lists. read returns nil for the items that it leaves to protobuf.
func readBatch[T any, P interface {
	*T
	proto.Message
}](b []byte, read func(kind byte, body []byte) P) (items []P, ids []uint64, ok bool) {
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(batchItem, length):
			whole := r.bytes()
			var item P
			inner := reader{b: whole}
			if kind, body := inner.next(), inner.bytes(); !inner.bad && len(inner.b) == 0 {
				item = read(kind, body)
			}
			if item == nil {
				item = new(T)
				r.check(proto.Unmarshal(whole, item) == nil)
			}
			items = append(items, item)
		case key(batchID, varint):
			ids = append(ids, r.uint())
		case key(batchID, length):
			for packed := (reader{b: r.bytes()}); len(packed.b) > 0 && !r.bad; r.check(!packed.bad) {
				ids = append(ids, packed.uint())
			}
		case key(batchSendTime, varint):
			r.uint()
		default:
			r.bad = true
		}
	}
	return items, ids, !r.bad
}

func readBatchCall(kind byte, body []byte) *tikvpb.BatchCommandsRequest_Request {
	switch kind {
	case key(batchGet, length):
		x := &struct {
			m    tikvpb.BatchCommandsRequest_Request
			of   tikvpb.BatchCommandsRequest_Request_RawGet
			body kvrpcpb.RawGetRequest
			ctx  contextBox
		}{ctx: contextBox{ofClient: true}}
		if x.m.Cmd, x.of.RawGet = &x.of, &x.body; readGet(body, &x.body, &x.ctx) {
			return &x.m
		}
	case key(batchPut, length):
		x := &struct {
			m    tikvpb.BatchCommandsRequest_Request
			of   tikvpb.BatchCommandsRequest_Request_RawPut
			body kvrpcpb.RawPutRequest
			ctx  contextBox
		}{ctx: contextBox{ofClient: true}}
		if x.m.Cmd, x.of.RawPut = &x.of, &x.body; readPut(body, &x.body, &x.ctx) {
			return &x.m
		}
	}
	return readTxnCall(kind, body)
}

func readBatchAnswer(kind byte, body []byte) *tikvpb.BatchCommandsResponse_Response {
	switch {
	case kind == key(batchGet, length):
		x := &struct {
			m    tikvpb.BatchCommandsResponse_Response
			of   tikvpb.BatchCommandsResponse_Response_RawGet
			body kvrpcpb.RawGetResponse
		}{}
		if x.m.Cmd, x.of.RawGet = &x.of, &x.body; readGetBody(body, &x.body) {
			x.body.Value = bytes.Clone(x.body.Value) // applications keep values, which must not hold the whole message
			return &x.m
		}
	case kind == key(batchPut, length) && len(body) == 0:
		x := &struct {
			m    tikvpb.BatchCommandsResponse_Response
			of   tikvpb.BatchCommandsResponse_Response_RawPut
			body kvrpcpb.RawPutResponse
		}{}
		x.m.Cmd, x.of.RawPut = &x.of, &x.body
		return &x.m
	}
	return nil
}
