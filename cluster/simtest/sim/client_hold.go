package sim

import (
	"bytes"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// clientHoldMax is how long a client waits for a fault, before and again after its request.
	clientHoldMax = time.Second
	// lateRequestTimeout is how long a fault waits for the response to a late request.
	lateRequestTimeout = 100 * time.Millisecond
)

// holdingCaller holds a client at the steps that faults are waiting for.
type holdingCaller struct {
	kvclient.Caller
	sim *Sim
	// client is the client that makes its calls through this caller.
	client *kvclient.Client
	// opStart is the start of the client's current operation.
	opStart world.Time
	// positions holds the position of that operation's next call of each type.
	positions map[protoreflect.FullName]position
	// lastStoreCall is the latest call to a store, or nil. A call to PD that names no key counts as
	// a call for its keys.
	lastStoreCall wire.Call
}

// Now implements kvclient.Caller. The client may be preempted.
func (hc *holdingCaller) Now() world.Time { return hc.sim.World.ReadClock() }

// CallStore implements kvclient.Caller.
func (hc *holdingCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	hc.lastStoreCall = call
	var resp *ordealpb.Response
	match := target.Match{Store: to.Node, Region: call.GetContext().GetRegionId()}
	err := hc.step(to, call, match, func() (err error) {
		resp, err = hc.Caller.CallStore(to, call, timeout)
		return err
	})
	if err != nil {
		return nil, err
	}
	if regionErr, _, _ := wire.Errors(call, resp); regionErr == nil {
		hc.positions[proto.MessageName(call)] = nextCall
	}
	return resp, nil
}

// CallPD implements kvclient.Caller.
func (hc *holdingCaller) CallPD(
	to world.Addr, req *ordealpb.PDRequest, timeout time.Duration,
) (*ordealpb.PDResponse, error) {
	var resp *ordealpb.PDResponse
	body := wire.Inner(req)
	err := hc.step(to, body, target.Match{}, func() (err error) {
		resp, err = hc.Caller.CallPD(to, req, timeout)
		return err
	})
	if err != nil {
		return nil, err
	}
	if resp.GetNotLeader() == nil {
		hc.positions[proto.MessageName(body)] = nextCall
	}
	return resp, nil
}

// step makes a call with send, under the control of a fault if one is waiting for it.
func (hc *holdingCaller) step(to world.Addr, request proto.Message, match target.Match, send func() error) error {
	if start := hc.client.LastOpStats().Start; start != hc.opStart {
		hc.opStart = start
		clear(hc.positions)
	}
	name := proto.MessageName(request)
	shape := shapeOf(request, hc.positions[name])
	hc.positions[name] = retryCall // until the call has succeeded
	waiter := hc.sim.takeWaiter(shape, match.Region)
	if waiter == nil {
		return send()
	}

	w := hc.sim.World
	held := &heldCall{caller: hc, proc: w.Current(), to: to, request: proto.Clone(request)}
	match.Detail = shape.step()
	match.Call = held
	w.Go(cluster.NemesisNode, "when", func(p world.Proc) {
		waiter.onMatch(p, match)
		held.Release(nil)
	})
	return held.block(send)
}

// heldCall implements target.HeldCall. The client's proc runs block, and the fault's proc calls the
// other methods. The two take turns:
//
//  1. The client parks before its request. If the fault releases it now, or clientHoldMax passes,
//     it makes the call undisturbed, or returns the fault's error.
//  2. Send wakes the client and parks the fault. The client sends the request, and wakes the fault.
//  3. If there was a response, the client parks again, until Release or for clientHoldMax.
//
// If Send gets no response in time, the client counts as released, so that nobody wakes it inside
// its transport.
type heldCall struct {
	caller *holdingCaller
	// proc is the client's proc.
	proc world.Proc
	// to is the callee.
	to world.Addr
	// request is a copy of a call to a store, or of the body of a request to PD.
	request proto.Message
	// sender is the proc that has called Send, or nil.
	sender world.Proc
	// responded is set once the request of Send has had a response.
	responded bool
	// released is set once the client may continue.
	released bool
	// err, if not nil, replaces the result of the call.
	err error
}

// block blocks the client until it is released, and returns the call's error.
func (h *heldCall) block(send func() error) error {
	w := h.caller.sim.World
	w.Park(clientHoldMax)
	if h.sender == nil {
		h.released = true
		if h.err != nil {
			return h.err
		}
		return send()
	}

	err := send()
	h.responded = err == nil
	if !h.released {
		w.Wake(h.sender)
		if h.responded {
			w.Park(clientHoldMax)
		}
	}
	h.released = true
	if err != nil {
		return err
	}
	return h.err
}

// Send implements target.HeldCall. Without a response, it releases the client.
func (h *heldCall) Send() bool {
	if h.released {
		return false
	}
	w := h.caller.sim.World
	h.sender = w.Current()
	w.Wake(h.proc)
	w.Park(clientHoldMax)
	// The client may still be parked in its transport, where Release must not wake it.
	h.released = !h.responded
	return h.responded
}

// SendCopy implements target.HeldCall.
func (h *heldCall) SendCopy(p world.Proc) bool {
	var err error
	if call, ok := h.request.(wire.Call); ok {
		_, err = kvclient.ProcCaller(p).CallStore(h.to, call, lateRequestTimeout)
	} else {
		_, err = kvclient.ProcCaller(p).CallPD(h.to, wire.Wrap(&ordealpb.PDRequest{}, h.request), lateRequestTimeout)
	}
	return err == nil
}

// Expire implements target.HeldCall.
func (h *heldCall) Expire() {
	if !h.released {
		h.caller.client.Abandon()
	}
}

// Release implements target.HeldCall.
func (h *heldCall) Release(err error) bool {
	if h.released {
		return false
	}
	h.released = true
	h.err = err
	h.caller.sim.World.Wake(h.proc)
	return true
}

// Keys implements target.HeldCall.
func (h *heldCall) Keys() (keys [][]byte, isRange bool) {
	if lookup, ok := h.request.(interface{ GetRegionKey() []byte }); ok {
		return [][]byte{lookup.GetRegionKey()}, true
	}
	call := h.caller.lastStoreCall
	if call == nil {
		return [][]byte{nil}, true
	}
	keys = keysOfCall(call)
	bounded, isRange := call.(interface{ GetEndKey() []byte })
	if isRange && len(bounded.GetEndKey()) > 0 {
		keys = append(keys, bounded.GetEndKey())
	}
	if len(keys) == 0 {
		// The call concerns its whole region.
		return [][]byte{h.caller.sim.region(call.GetContext().GetRegionId()).GetStartKey()}, true
	}
	keys = xslices.Map(keys, h.caller.sim.Boundary)
	slices.SortFunc(keys, bytes.Compare)
	return keys, isRange
}
