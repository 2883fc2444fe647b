package server

import (
	"context"
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world/real"
)

// handler starts a decoded request. It calls respond once, and must not block.
type handler func(ctx context.Context, req proto.Message, respond func(proto.Message))

// dispatcher starts the calls that share a stream of BatchCommands, or a connection of frames.
type dispatcher struct {
	handle    handler
	responses *responseQueue
	reads     *readWindow
	// batch holds the started calls. Their reader must end it before it waits for more.
	batch *real.Batch
}

func newDispatcher(cfg Config, responses *responseQueue, handle handler) *dispatcher {
	return &dispatcher{handle: handle, responses: responses, reads: newReadWindow(), batch: cfg.World.NewBatch(cfg.Node)}
}

// pause returns betweenCalls with the batch.
func (d *dispatcher) pause() pause {
	p := betweenCalls
	p.batch = d.batch
	return p
}

// start decodes an admitted call into req, which may be an element of BatchCommands, and starts it. It skips
// the call if the stream is ending.
func (d *dispatcher) start(c *batchedCall, encoded []byte, req proto.Message) error {
	err := c.memory.decode(encoded, req, d.pause())
	if content := req; err == nil {
		if _, isWrapped := req.(*tikvpb.BatchCommandsRequest_Request); isWrapped {
			content = wire.Inner(req)
		}
		err = c.memory.prepare(content, d.reads, d.pause())
	}
	if refusal := refuseUndecoded(encoded, req, err); refusal != nil && d.responses.begin() {
		d.responses.setResponse(c, refusal)
		return nil
	}
	if err != nil || !d.responses.begin() {
		c.memory.release()
		return err
	}
	d.batch.Begin()
	d.handle(c.memory, req, func(resp proto.Message) { d.responses.setResponse(c, resp) })
	return nil
}

// refuseUndecoded returns the response to an encoded request of req's type if err is tooManyElements. It
// returns nil for any other error, and for a call of an unknown kind.
func refuseUndecoded(encoded []byte, req proto.Message, err error) proto.Message {
	if _, isTooLong := errors.AsType[tooManyElements](err); !isTooLong {
		return nil
	}
	if _, isWrapped := req.(*tikvpb.BatchCommandsRequest_Request); isWrapped {
		number, _, _ := protowire.ConsumeTag(encoded)
		if kind := req.ProtoReflect().Descriptor().Fields().ByNumber(number); kind != nil && kind.Message() != nil {
			req = req.ProtoReflect().NewField(kind).Message().Interface()
		}
	}
	if wire.IndexOf(req) < 0 {
		return nil
	}
	return wire.Reject(req.(wire.Call), nil, err.Error())
}
