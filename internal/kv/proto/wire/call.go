package wire

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/xslices"
)

// Call is a request of any kind to a store: a call of TiKV's protocol, or an ordealpb.AdminRequest.
type Call interface {
	proto.Message
	GetContext() *kvrpcpb.Context
}

// Kind describes one kind of Call.
type Kind struct {
	// Method is the name of the gRPC method in the service tikvpb.Tikv. It is empty for admin
	// requests, which gRPC does not carry.
	Method string
	// Call is the type of the request.
	Call protoreflect.MessageType
	// Response is the type of its response.
	Response protoreflect.MessageType
}

// Kinds lists the kinds of calls: admin requests, and the unary methods in tikvpb.proto.
var Kinds = listKinds()

// listKinds derives Kinds from the service's descriptor, so that a method that is added to the
// .proto file needs no registration.
func listKinds() []Kind {
	typeOf := func(d protoreflect.MessageDescriptor) protoreflect.MessageType {
		t, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
		if err != nil {
			panic(fmt.Sprintf("wire: find message %s: %v", d.FullName(), err))
		}
		return t
	}
	kinds := []Kind{{
		Call:     (&ordealpb.AdminRequest{}).ProtoReflect().Type(),
		Response: (&ordealpb.AdminResponse{}).ProtoReflect().Type(),
	}}
	file := (&tikvpb.BatchCommandsRequest{}).ProtoReflect().Descriptor().ParentFile()
	methods := file.Services().ByName("Tikv").Methods()
	for i := range methods.Len() {
		if m := methods.Get(i); !m.IsStreamingClient() {
			kinds = append(kinds, Kind{Method: string(m.Name()), Call: typeOf(m.Input()), Response: typeOf(m.Output())})
		}
	}
	return kinds
}

// kindTypes holds the Go types of the call and the response of each element of Kinds. They are
// faster to compare than the types of protoreflect.
var kindTypes = xslices.Map(Kinds, func(k Kind) goTypes {
	return goTypes{
		call:     reflect.TypeOf(k.Call.Zero().Interface()),
		response: reflect.TypeOf(k.Response.Zero().Interface()),
	}
})

// goTypes holds the pointer types of the messages of a Kind.
type goTypes struct {
	call     reflect.Type
	response reflect.Type
}

// KindOf returns the kind of a call. It panics if Kinds does not list the call.
func KindOf(call Call) Kind { return Kinds[kindIndex(call)] }

// IndexOf returns the index in Kinds of the kind of a call or a response, or -1 for any other message.
func IndexOf(m proto.Message) int {
	t := reflect.TypeOf(m)
	return slices.IndexFunc(kindTypes, func(types goTypes) bool { return types.call == t || types.response == t })
}

// kindIndex is like KindOf, but returns an index in Kinds.
func kindIndex(call Call) int {
	if i := IndexOf(call); i >= 0 {
		return i
	}
	panic(fmt.Sprintf("wire: unknown call %T", call))
}

// IsRelease reports whether a call only cleans up after transactions that have already returned, so that it
// may wait for other work. TiKV's clients, which do wait for their calls, never list both keys and transactions.
func IsRelease(call proto.Message) bool {
	resolve, _ := call.(*kvrpcpb.ResolveLockRequest)
	return len(resolve.GetKeys()) > 0 && len(resolve.GetTxnInfos()) > 0
}

// Context returns the context of the call in req, or nil if there is none.
func Context(req *ordealpb.Request) *kvrpcpb.Context {
	if call, ok := Inner(req).(Call); ok {
		return call.GetContext()
	}
	return nil
}

// Reject returns an error response for the given call. The response carries either the region error
// err, or the reason why the call is invalid. If the response type has no field for that reason,
// the reason is reported as a region error.
func Reject(call Call, err *errorpb.Error, invalid string) proto.Message {
	resp := KindOf(call).Response.New()
	fields := resp.Descriptor().Fields()
	errorField := fields.ByName("error")
	keyErrorsField := fields.ByName("errors")
	switch {
	case errorField != nil && errorField.Kind() == protoreflect.StringKind:
		resp.Set(errorField, protoreflect.ValueOfString(invalid))
	case keyErrorsField != nil && invalid != "":
		refusal := &kvrpcpb.KeyError{Abort: Refused + invalid}
		resp.Mutable(keyErrorsField).List().Append(protoreflect.ValueOfMessage(refusal.ProtoReflect()))
	case invalid != "":
		err = region.Invalid(call.GetContext().GetRegionId(), invalid)
	}
	if err != nil {
		resp.Set(fields.ByName("region_error"), protoreflect.ValueOfMessage(err.ProtoReflect()))
	}
	return resp.Interface()
}

// RejectRequest is like Reject, but for a call in its envelope. It accepts any request, even an
// empty one.
func RejectRequest(req *ordealpb.Request, err *errorpb.Error, invalid string) *ordealpb.Response {
	switch b := req.GetBody().(type) {
	case nil:
		return &ordealpb.Response{Error: invalid}
	case *ordealpb.Request_Scan, *ordealpb.Request_BatchGet:
		// These responses have no error field, so the envelope carries the reason.
		return Wrap(&ordealpb.Response{Error: invalid}, Reject(Inner(req).(Call), err, ""))
	case *ordealpb.Request_Txn:
		return Wrap(&ordealpb.Response{}, RejectBatchCall(b.Txn, err, invalid))
	}
	return Wrap(&ordealpb.Response{}, Reject(Inner(req).(Call), err, invalid))
}

// Errors returns the region error in resp and the reason why the call was invalid. ok is false if
// resp is not a response to that kind of call.
func Errors(call Call, resp *ordealpb.Response) (err *errorpb.Error, invalid string, ok bool) {
	body := Inner(resp)
	if body == nil || reflect.TypeOf(body) != kindTypes[kindIndex(call)].response {
		return nil, "", false
	}
	err = body.(interface{ GetRegionError() *errorpb.Error }).GetRegionError()
	return err, cmp.Or(Rejection(body), resp.GetError()), true
}

// Rejection returns the reason that Reject has put into the error field of a response, or "".
func Rejection(resp proto.Message) string {
	switch r := resp.(type) {
	case interface{ GetError() string }:
		return r.GetError()
	case interface{ GetErrors() []*kvrpcpb.KeyError }:
		if errs := r.GetErrors(); len(errs) > 0 && strings.HasPrefix(errs[0].GetAbort(), Refused) {
			return errs[0].GetAbort()[len(Refused):]
		}
	}
	return ""
}

// CheckPDKeys returns an error if a request to PD looks up a key beyond region.MaxKeySize.
func CheckPDKeys(req *ordealpb.PDRequest) error {
	get, scan := req.GetGetRegion(), req.GetScanRegions()
	if n := max(len(get.GetRegionKey()), len(scan.GetStartKey()), len(scan.GetEndKey())); n > region.MaxKeySize {
		return fmt.Errorf("invalid key size %d B (limit: %d B)", n, region.MaxKeySize)
	}
	return nil
}
