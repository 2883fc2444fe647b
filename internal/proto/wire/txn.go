package wire

import (
	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/tikvpb"
)

// Fields of the calls that every transaction makes. Each replica reads them from its log.
const batchPrewrite, batchCommit = 3, 4

// UnmarshalTxnCall reads a transactional call.
func UnmarshalTxnCall(b []byte) (*tikvpb.BatchCommandsRequest_Request, error) {
	r := reader{b: b}
	if kind, body := r.next(), r.bytes(); !r.bad && len(r.b) == 0 {
		if m := readTxnCall(kind, body); m != nil {
			return m, nil
		}
	}
	m := &tikvpb.BatchCommandsRequest_Request{}
	return m, proto.Unmarshal(b, m)
}

// readTxnCall returns nil for what it leaves to protobuf.
func readTxnCall(kind byte, body []byte) *tikvpb.BatchCommandsRequest_Request {
	switch kind {
	case key(batchPrewrite, length):
		x := &struct {
			m    tikvpb.BatchCommandsRequest_Request
			of   tikvpb.BatchCommandsRequest_Request_Prewrite
			body kvrpcpb.PrewriteRequest
			ctx  contextBox
		}{}
		if x.m.Cmd, x.of.Prewrite = &x.of, &x.body; readPrewrite(body, &x.body, &x.ctx) {
			return &x.m
		}
	case key(batchCommit, length):
		x := &struct {
			m    tikvpb.BatchCommandsRequest_Request
			of   tikvpb.BatchCommandsRequest_Request_Commit
			body kvrpcpb.CommitRequest
			ctx  contextBox
		}{}
		if x.m.Cmd, x.of.Commit = &x.of, &x.body; readCommit(body, &x.body, &x.ctx) {
			return &x.m
		}
	}
	return nil
}

func readPrewrite(b []byte, m *kvrpcpb.PrewriteRequest, ctx *contextBox) bool {
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(1, length):
			r.check(readContext(r.message(1), ctx))
			m.Context = &ctx.ctx
		case key(2, length):
			one := &kvrpcpb.Mutation{}
			r.check(readMutation(r.bytes(), one))
			m.Mutations = append(m.Mutations, one)
		case key(3, length):
			m.PrimaryLock = r.bytes()
		case key(4, varint):
			m.StartVersion = r.uint()
		case key(5, varint):
			m.LockTtl = r.uint()
		case key(8, varint):
			m.TxnSize = r.uint()
		case key(10, varint):
			m.MinCommitTs = r.uint()
		default:
			r.bad = true
		}
	}
	return !r.bad
}

func readMutation(b []byte, m *kvrpcpb.Mutation) bool {
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(1, varint):
			m.Op = kvrpcpb.Op(r.uint())
		case key(2, length):
			m.Key = r.bytes()
		case key(3, length):
			m.Value = r.bytes()
		default:
			r.bad = true
		}
	}
	return !r.bad
}

func readCommit(b []byte, m *kvrpcpb.CommitRequest, ctx *contextBox) bool {
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(1, length):
			r.check(readContext(r.message(1), ctx))
			m.Context = &ctx.ctx
		case key(2, varint):
			m.StartVersion = r.uint()
		case key(3, length):
			m.Keys = append(m.Keys, r.bytes())
		case key(4, varint):
			m.CommitVersion = r.uint()
		default:
			r.bad = true
		}
	}
	return !r.bad
}

// MarshalTxnKey writes the state of a key.
func MarshalTxnKey(t *ordealpb.TxnKey) []byte {
	const numbersMax = 128 // bytes of all fields but keys and the value
	l := t.GetLock()
	b := make([]byte, 0, numbersMax+len(l.GetPrimaryLock())+len(t.GetValue()))
	if l != nil {
		b = appendHead(b, 1, sizeBytes(l.GetPrimaryLock())+sizeUint(l.GetLockVersion())+sizeBytes(l.GetKey())+sizeUint(l.GetLockTtl())+
			sizeUint(l.GetTxnSize())+sizeUint(uint64(l.GetLockType()))+sizeUint(l.GetLockForUpdateTs())+sizeUint(l.GetMinCommitTs()))
		b = appendBytes(appendUint(appendBytes(b, 1, l.GetPrimaryLock()), 2, l.GetLockVersion()), 3, l.GetKey())
		b = appendUint(appendUint(appendUint(b, 4, l.GetLockTtl()), 5, l.GetTxnSize()), 6, uint64(l.GetLockType()))
		b = appendUint(appendUint(b, 7, l.GetLockForUpdateTs()), 9, l.GetMinCommitTs())
	}
	b = appendUint(appendUint(appendBytes(b, 2, t.GetValue()), 3, t.GetCommitTs()), 4, t.GetStartTs())
	return appendBool(appendUint(b, 5, t.GetValueTs()), 6, t.GetValueApart())
}

// UnmarshalTxnKey reads the state of a key.
func UnmarshalTxnKey(b []byte) (*ordealpb.TxnKey, error) {
	t, r := &ordealpb.TxnKey{}, reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(1, length):
			t.Lock = &kvrpcpb.LockInfo{}
			r.check(readLock(r.message(1), t.Lock))
		case key(2, length):
			t.Value = r.bytes()
		case key(3, varint):
			t.CommitTs = r.uint()
		case key(4, varint):
			t.StartTs = r.uint()
		case key(5, varint):
			t.ValueTs = r.uint()
		case key(6, varint):
			t.ValueApart = r.uint() != 0
		default:
			r.bad = true
		}
	}
	if r.bad {
		return t, proto.Unmarshal(b, t)
	}
	return t, nil
}

func readLock(b []byte, l *kvrpcpb.LockInfo) bool {
	r := reader{b: b}
	for k := r.next(); k != 0; k = r.next() {
		switch k {
		case key(1, length):
			l.PrimaryLock = r.bytes()
		case key(2, varint):
			l.LockVersion = r.uint()
		case key(4, varint):
			l.LockTtl = r.uint()
		case key(5, varint):
			l.TxnSize = r.uint()
		case key(6, varint):
			l.LockType = kvrpcpb.Op(r.uint())
		case key(7, varint):
			l.LockForUpdateTs = r.uint()
		case key(9, varint):
			l.MinCommitTs = r.uint()
		default:
			r.bad = true
		}
	}
	return !r.bad
}
