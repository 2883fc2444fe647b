package kvclient

import (
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// Forever bounds the duration of an operation, so that sums of times cannot overflow.
const Forever = 1000 * time.Hour

// ReconnectDelayMax bounds the pause between two attempts of an application's transport to connect to a
// node. Calls to the node fail during the pause, and a restarted store leads regions within about a second,
// so gRPC's default of up to two minutes would make those regions unavailable.
const ReconnectDelayMax = 500 * time.Millisecond

// Caller provides a client's clock, randomness and transport. It takes messages rather than bytes,
// so that each transport encodes a call once, in its own format. Its errors are those of
// world.Proc, or ErrInvalid for a request that the transport cannot carry.
type Caller interface {
	Now() world.Time
	Rand() *rand.Rand
	Sleep(time.Duration)
	// CallStore sends one call to a store. A region error is part of the response. Only
	// world.ErrRefused means that the call had no effect.
	CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error)
	// CallPD sends one request to a PD member, without following redirects.
	CallPD(to world.Addr, req *ordealpb.PDRequest, timeout time.Duration) (*ordealpb.PDResponse, error)
}

// ConcurrentCaller is a Caller that can have several calls in flight. With any other, a transaction
// reads and prewrites its regions one after another.
type ConcurrentCaller interface {
	Caller
	// CallStores is like CallStore for all calls at once, and sets their results. They must be
	// transactional.
	CallStores(calls []StoreCall, timeout time.Duration)
}

// StoreCall holds the arguments and the results of a call of Caller.CallStore.
type StoreCall struct {
	To       world.Addr
	Call     wire.Call
	Response *ordealpb.Response
	Err      error
}

// ProcCaller returns a Caller that sends encoded messages through p.
func ProcCaller(p world.Proc) Caller { return procCaller{Proc: p} }

type procCaller struct{ world.Proc }

func (c procCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	resp := &ordealpb.Response{}
	err := c.roundTrip(to, wire.Wrap(&ordealpb.Request{}, call), resp, timeout)
	return resp, err
}

func (c procCaller) CallPD(
	to world.Addr, req *ordealpb.PDRequest, timeout time.Duration,
) (*ordealpb.PDResponse, error) {
	resp := &ordealpb.PDResponse{}
	err := c.roundTrip(to, req, resp, timeout)
	return resp, err
}

// roundTrip sends req and decodes the reply into resp.
func (c procCaller) roundTrip(to world.Addr, req, resp proto.Message, timeout time.Duration) error {
	reply, err := c.Call(to, wire.Marshal(req), timeout)
	if err != nil {
		return err
	}
	if err := wire.Unmarshal(reply, resp); err != nil {
		return fmt.Errorf("decode response: %w", err)
	}
	return nil
}
