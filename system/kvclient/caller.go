package kvclient

import (
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/world"
)

// Caller is the world that a client lives in: its clock, its randomness, and calls of stores and PD. Calls take messages,
// so that gRPC encodes them once. Their errors are those of world.Proc.
type Caller interface {
	Now() world.Time
	Rand() *rand.Rand
	Sleep(time.Duration)
	CallStore(to world.Addr, req *ordealpb.Request, timeout time.Duration) (*ordealpb.Response, error)
	CallPD(to world.Addr, req *ordealpb.PDRequest, timeout time.Duration) (*ordealpb.PDResponse, error)
}

// ProcCaller returns the Caller of a world that carries bytes.
func ProcCaller(p world.Proc) Caller { return procCaller{p} }

type procCaller struct{ world.Proc }

func (c procCaller) CallStore(to world.Addr, req *ordealpb.Request, timeout time.Duration) (*ordealpb.Response, error) {
	reply, err := c.Call(to, wire.Marshal(req), timeout)
	if err != nil {
		return nil, err
	}
	resp := &ordealpb.Response{}
	return resp, unreadable(proto.Unmarshal(reply, resp))
}

func (c procCaller) CallPD(to world.Addr, req *ordealpb.PDRequest, timeout time.Duration) (*ordealpb.PDResponse, error) {
	reply, err := c.Call(to, wire.Marshal(req), timeout)
	if err != nil {
		return nil, err
	}
	resp := &ordealpb.PDResponse{}
	return resp, unreadable(proto.Unmarshal(reply, resp))
}

func unreadable(err error) error {
	if err != nil {
		return fmt.Errorf("unreadable answer: %w", err)
	}
	return nil
}
