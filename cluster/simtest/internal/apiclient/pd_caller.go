package apiclient

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/cluster"
	"ordeal/harness/calls"
	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/pd/schedule"
	"ordeal/system/kvclient"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// One turn in pdUndoOdds undoes the earlier changes.
	pdUndoOdds = 32
	// anyMemberOdds sends one request in this many to a random member instead of the leader.
	anyMemberOdds = 8
	// UnknownID exceeds the ID of every store and PD member.
	UnknownID = 1<<62 - 1
)

// PDCaller sends PD requests of every kind with generated fields, and checks the responses against
// a model. PD trusts the requests of stores, so a forged one would corrupt its view. Such requests,
// and those that the nemesis must know of, are sent only in forms that PD must reject.
type PDCaller struct {
	// env is the run that the caller belongs to.
	env Env
	// p makes the calls of the turns.
	p world.Proc
	// gen fills in the fields of requests; see pools.
	gen *apigen.Generator
	// rand supplies the random numbers of the current turn.
	rand *rand.Rand
	pdModel
	// served is set if a leader has responded to the last request.
	served bool
	// undo lists requests that revert the changes made so far.
	undo []*ordealpb.PDRequest
	// undone is the number of requests in undo to which a leader has responded.
	undone int
}

// NewPDCaller returns a caller whose turns run in p, on cluster.ProbeNode. seed selects the fields
// that it never sets. Some of its changes to PD may outlast the turns; see Undo.
func NewPDCaller(p world.Proc, env Env, seed uint64) *PDCaller {
	c := &PDCaller{env: env, p: p, pdModel: pdModel{mergesConfigured: env.Merging}}
	c.gen = apigen.New(apigen.Swarm(seed), c.pools()...)
	return c
}

// Next implements calls.Generator.
func (c *PDCaller) Next(turn calls.Turn) (calls.Call, error) {
	c.rand = turn.Rand
	// Some requests go to any member, because a deposed leader must not serve stale state.
	to := xrand.Pick(c.rand, c.env.Cluster.PDs()...)
	if leader := c.env.Cluster.PDLeader(); !xrand.OneIn(c.rand, anyMemberOdds) && leader != 0 {
		to = leader
	}
	if err := c.readState(to); err != nil {
		return calls.Call{}, err
	}
	if xrand.OneIn(c.rand, pdUndoOdds) {
		return c.undoCall(to), nil
	}

	req := c.generate(turn.Step.Allows)
	body := wire.Inner(req)
	call := calls.Call{
		Variant: variantOf(req),
		Describe: func() phrase.Text {
			return phrase.Format("calls %s on %s", describe(body), phrase.Node(to, cluster.PDName(to)))
		},
		Do: func() (fmt.Stringer, error) { return c.send(c.p, to, req) },
	}
	if id := req.GetOperator().GetRegionId(); !neverExists(id) {
		call.Objects.Regions = []uint64{id}
	}
	return call, nil
}

// readState reads what most requests need and the model lacks. After a request without a response
// it reads the policy, since a change during an outage would weaken the model. It returns an error
// unless a leader serves.
func (c *PDCaller) readState(from world.NodeID) error {
	var reads []proto.Message
	if !c.served || c.initial == nil {
		reads = append(reads, &ordealpb.PolicyRequest{})
	}
	if len(c.stores) == 0 {
		reads = append(reads, &pdpb.GetAllStoresRequest{})
	}
	if len(c.regions) == 0 {
		reads = append(reads, &pdpb.ScanRegionsRequest{})
	}
	for _, read := range reads {
		if _, err := c.send(c.p, from, wire.Wrap(&ordealpb.PDRequest{}, read)); err != nil {
			return err
		}
	}
	if c.initial == nil || len(c.stores) == 0 || len(c.regions) == 0 {
		return calls.ErrNoCall
	}
	return nil
}

// undoCall returns the call that reverts the changes since the last such call. It also sends a
// malformed message, which any node must drop.
func (c *PDCaller) undoCall(to world.NodeID) calls.Call {
	receiver := xrand.Pick(c.rand, slices.Concat(c.env.Cluster.PDs(), c.env.Cluster.Stores())...)
	malformed := append(wire.Marshal(c.candidate()), 0xff)
	return calls.Call{
		Describe: func() phrase.Text {
			name, _ := cluster.NodeName(receiver)
			return phrase.Format("sends a malformed message to %s, and undoes the changes to PD", name)
		},
		Objects: world.Objects{Nodes: []world.NodeID{to, receiver}},
		Do: func() (fmt.Stringer, error) {
			c.env.World.Forward(world.Addr{Node: cluster.ProbeNode}, world.Addr{Node: receiver}, malformed)
			for ; c.undone < len(c.undo); c.undone++ {
				if err := c.revert(c.p, to, c.undo[c.undone]); err != nil {
					return nil, err
				}
			}
			return nil, nil
		},
	}
}

// variantOf returns the fault variant of a request that moves leaders or replicas, or "".
func variantOf(req *ordealpb.PDRequest) string {
	added := req.GetPolicy().GetAdd()
	switch {
	case req.GetOperator() != nil || added == string(schedule.KindScatter):
		return "admin/pd-operators"
	case req.GetTransferPdLeader() != nil:
		return "transfer-leader/pd"
	case strings.HasPrefix(added, string(schedule.KindGrantLeader)):
		return "transfer-leader/evict"
	case added == string(schedule.KindMerge):
		return string(adminMerge)
	}
	return ""
}

// send sends a request to a member and checks the response. It returns the text of the response, or
// an error as calls.Call.Do specifies.
func (c *PDCaller) send(p world.Proc, to world.NodeID, req *ordealpb.PDRequest) (fmt.Stringer, error) {
	// The response is empty if the outcome is unknown.
	resp, _ := kvclient.ProcCaller(p).CallPD(world.Addr{Node: to}, req, apiCallTimeout)
	c.env.OnCheck()
	c.served = resp.GetBody() != nil
	if problem := c.step(req, resp); problem != "" {
		member := phrase.Node(to, cluster.PDName(to))
		call := phrase.Format("; request to %s: {%v}; response: {%v}", member, req, resp).
			Briefly(", in the response of %s to %s", member, wire.BodyName(req))
		return nil, c.env.Property.Violation("%s%s", problem, call)
	}
	if !c.served {
		return nil, errors.New("no response from a leader")
	}
	return pdOutcome(resp)
}

// pdOutcome returns the results of calls.Call.Do for a leader's correct response.
func pdOutcome(resp *ordealpb.PDResponse) (fmt.Stringer, error) {
	if rejection := responseHeader(resp).GetError(); rejection != nil {
		return nil, workloads.NoEffect(errors.New(rejection.GetMessage()))
	}
	return apigen.Text{Message: wire.Inner(resp), Omit: []protoreflect.Name{"header"}}, nil
}

// revert sends a request of c.undo. A leader may reject it, if it has nothing to revert.
func (c *PDCaller) revert(p world.Proc, to world.NodeID, req *ordealpb.PDRequest) error {
	if _, err := c.send(p, to, req); !errors.Is(err, workloads.ErrNoEffect) {
		return err
	}
	return nil
}

// Undo reverts all changes of the caller. Changes that were already undone are undone again, since
// a delayed call may have overtaken its undo. Undo returns a *checker.Violation for a wrong
// response, and another error if no leader responds to a request; the next call then resumes with
// that request.
func (c *PDCaller) Undo(p world.Proc) error {
	for len(c.undo) > 0 {
		to := c.env.Cluster.PDLeader()
		if to == 0 {
			to = xrand.Pick(p.Rand(), c.env.Cluster.PDs()...)
		}
		if err := c.revert(p, to, c.undo[0]); err != nil {
			return err
		}
		c.undo = c.undo[1:]
	}
	return nil
}
