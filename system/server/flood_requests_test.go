package server_test

import (
	"bytes"
	"encoding/binary"
	"math"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
)

// method is a gRPC method of a store or of PD.
type method struct {
	path    string
	request proto.Message
}

func (m method) name() string { return m.path[strings.LastIndex(m.path, "/")+1:] }

// methodsOf returns the methods of the service in the file that declares a message.
func methodsOf(inFile proto.Message) (all []method) {
	service := inFile.ProtoReflect().Descriptor().ParentFile().Services().Get(0)
	for i := range service.Methods().Len() {
		m := service.Methods().Get(i)
		request, err := protoregistry.GlobalTypes.FindMessageByName(m.Input().FullName())
		if err != nil {
			panic(err)
		}
		path := "/" + strings.TrimPrefix(string(service.FullName()), "ordeal.") + "/" + string(m.Name())
		all = append(all, method{path, request.New().Interface()})
	}
	return all
}

// storeMethods returns the unary methods of one API. Each can also be sent in BatchCommands.
func storeMethods(txn bool) (all []method) {
	for _, m := range methodsOf(&tikvpb.BatchCommandsRequest{}) {
		if _, isCall := m.request.(wire.Call); isCall && strings.HasPrefix(m.name(), "Raw") != txn {
			all = append(all, m)
		}
	}
	return all
}

// pdMethods returns the methods of PD, including those of its services without a descriptor.
func pdMethods() []method {
	return append(methodsOf(&pdpb.TsoRequest{}),
		method{"/etcdserverpb.Cluster/MemberList", &pdpb.MemberListRequest{}},
		method{"/etcdserverpb.KV/Range", &pdpb.EtcdRangeRequest{}},
		method{"/etcdserverpb.KV/Put", &pdpb.EtcdPutRequest{}},
		method{"/meta_storagepb.MetaStorage/Get", &pdpb.MetaStorageGetRequest{}},
	)
}

// shape gives the sizes in a request.
type shape struct {
	name string
	// prefix is the first byte of all keys.
	prefix byte
	// elements is the length of the request's first list, unless that would exceed listBytes.
	elements, listBytes  int
	keyBytes, valueBytes int
	// primaryBytes is the size of a primary key, if it differs from that of other keys.
	primaryBytes int
	// period is the number of elements after which the keys repeat, or 0.
	period int
}

var tinyShape = shape{name: "tiny", prefix: 't', elements: 9000, listBytes: math.MaxInt, keyBytes: 3}

// key returns the key of the element i.
func (s shape) key(i int) []byte {
	if s.period > 0 {
		i %= s.period
	}
	key := binary.LittleEndian.AppendUint32([]byte{s.prefix}, uint32(i))
	return append(key, make([]byte, s.keyBytes)...)[:s.keyBytes]
}

// filler makes requests of a shape for any method. It knows the fields only by their names.
type filler struct {
	shape
	region    *kvrpcpb.Context
	timestamp uint64
}

// request returns a request of a method, whose keys start at the element first.
func (f filler) request(m method, first int) proto.Message {
	req := m.request.ProtoReflect().New()
	f.fill(req, first)
	if lock, ok := req.Interface().(*kvrpcpb.PessimisticLockRequest); ok {
		lock.ForUpdateTs, lock.ReturnValues = f.timestamp, true
		for _, mutation := range lock.GetMutations() {
			mutation.Op, mutation.Value = kvrpcpb.Op_PessimisticLock, nil
		}
	}
	return req.Interface()
}

// fill sets the fields of m, and its first list.
func (f filler) fill(m protoreflect.Message, first int) {
	fields, hasList := m.Descriptor().Fields(), false
	for i := range fields.Len() {
		field := fields.Get(i)
		switch {
		case field.IsList() && !hasList:
			hasList = true
			f.fillList(m.Mutable(field).List(), field, first)
		case field.IsList():
		case field.Name() == "context":
			m.Set(field, protoreflect.ValueOfMessage(f.region.ProtoReflect()))
		default:
			if value := f.scalar(field, first); value != nil {
				m.Set(field, protoreflect.ValueOf(value))
			}
		}
	}
}

func (f filler) fillList(list protoreflect.List, field protoreflect.FieldDescriptor, first int) {
	for i, size := first, 0; list.Len() < f.elements; i++ {
		element := list.NewElement()
		switch field.Kind() {
		case protoreflect.MessageKind:
			f.fill(element.Message(), i)
			size += wire.Size(element.Message().Interface())
		case protoreflect.BytesKind:
			element = protoreflect.ValueOfBytes(f.key(i))
			size += f.keyBytes
		case protoreflect.Uint64Kind:
			element = protoreflect.ValueOfUint64(uint64(i))
		}
		if size > f.listBytes {
			return
		}
		list.Append(element)
	}
}

// scalar returns the value of a field that is no list, or nil to leave it unset.
func (f filler) scalar(field protoreflect.FieldDescriptor, i int) any {
	switch field.Name() {
	case "value", "previous_value":
		return make([]byte, f.valueBytes)
	case "start_key":
		return f.key(0)
	case "end_key":
		return []byte{f.prefix + 1}
	case "primary_lock":
		return append(f.key(i), make([]byte, max(f.primaryBytes-f.keyBytes, 0))...)
	case "barrier_id":
		return string(bytes.Repeat([]byte{'a' + byte(i%26)}, f.keyBytes))
	case "version", "start_version", "lock_ts", "max_version", "barrier_ts":
		return f.timestamp
	case "commit_version":
		return f.timestamp + 1
	case "lock_ttl":
		return uint64(1)
	case "ttl_seconds", "TTL":
		return int64(60)
	case "count":
		return uint32(1)
	case "limit":
		if field.Kind() == protoreflect.Int32Kind {
			return int32(math.MaxInt32)
		}
		return uint32(math.MaxInt32)
	}
	if field.Kind() == protoreflect.BytesKind {
		return f.key(i)
	}
	return nil
}
