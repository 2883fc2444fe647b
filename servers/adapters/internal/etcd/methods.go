package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"ordeal/servers"
)

// method is a method of one of etcd's services.
type method struct{ protoreflect.MethodDescriptor }

// services returns the methods of each service, in the order of their declarations. The result must
// not be modified.
var services = sync.OnceValue(func() [][]method {
	declared := pb.File_rpc_proto.Services()
	all := make([][]method, declared.Len())
	for i := range all {
		methods := declared.Get(i).Methods()
		for j := range methods.Len() {
			all[i] = append(all[i], method{methods.Get(j)})
		}
	}
	return all
})

// methodNamed returns the method with the given name, which must exist.
func methodNamed(name string) method {
	all := slices.Concat(services()...)
	return all[slices.IndexFunc(all, func(m method) bool { return m.name() == name })]
}

// name returns the name without the service, such as "LeaseGrant".
func (m method) name() string { return string(m.Name()) }

// readOnlyMethods matches the names of the methods that change no view.
var readOnlyMethods = regexp.MustCompile(
	`^(Range|Hash|Watch|Snapshot|Authenticate)|(Get|List|Status|Leases|TimeToLive|KeepAlive)$`,
)

// isReadOnly reports whether the method changes no view, whatever its outcome.
func (m method) isReadOnly() bool { return readOnlyMethods.MatchString(m.name()) }

// variant returns the fault variant of a method that changes the members or their leader, or "".
func (m method) variant() string {
	switch {
	case m.name() == "MoveLeader":
		return servers.TransferVariant
	case m.Parent().Name() == "Cluster" && !m.isReadOnly():
		return servers.ReplaceVariant
	}
	return ""
}

// newMessage returns an empty message of etcd's API.
func newMessage(d protoreflect.MessageDescriptor) proto.Message {
	t, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	if err != nil {
		panic(err) // a generated package registers all of its messages
	}
	return t.New().Interface()
}

// headerOf returns the header of a response, or nil if it has none.
func headerOf(response any) *pb.ResponseHeader {
	if r, ok := response.(interface{ GetHeader() *pb.ResponseHeader }); ok {
		return r.GetHeader()
	}
	return nil
}

// invoke calls any method. The responses of a stream are merged into one. Only a method that takes
// a stream may have several requests.
func (c admin) invoke(ctx context.Context, m method, requests ...proto.Message) (proto.Message, error) {
	path := fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name())
	response := newMessage(m.Output())
	if !m.IsStreamingServer() {
		return response, c.connection().Invoke(ctx, path, requests[0], response)
	}

	open, cancel := context.WithCancel(ctx)
	defer cancel()
	kind := &grpc.StreamDesc{ServerStreams: true, ClientStreams: m.IsStreamingClient()}
	stream, err := c.connection().NewStream(open, kind, path)
	if err != nil {
		return response, fail(ctx, c.client, err)
	}
	for _, request := range requests {
		_ = stream.SendMsg(request) // RecvMsg returns the cause of a failure
	}
	_ = stream.CloseSend() // never fails
	if m.name() == "Watch" {
		// The server never ends this stream.
		defer time.AfterFunc(servers.ShortWait, cancel).Stop()
	}

	for {
		part := newMessage(m.Output())
		err := stream.RecvMsg(part)
		endedByTimer := open.Err() != nil && ctx.Err() == nil
		if errors.Is(err, io.EOF) || endedByTimer {
			return response, nil
		}
		if err != nil {
			return response, fail(ctx, c.client, err)
		}
		proto.Merge(response, part)
	}
}
