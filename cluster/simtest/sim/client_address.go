package sim

import (
	"cmp"
	"fmt"
	"time"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/world"
)

// The simulator routes messages by node ID. A real store also has a network address for clients,
// which it advertises in a label, and which a client's transport learns whenever the client looks
// the store up. addressCaller models that transport, so that a store's change of address matters to
// clients.
//
// A client learns PD's members only from their responses. If all members that it knows are lost while
// it is idle, no system can serve it, and its operator must configure the new ones. addressCaller
// does that too, but only then.

// refusalTime is how long a call to an address that no store listens on takes to fail.
const refusalTime = 500 * time.Microsecond

// addressCaller refuses the calls of a client that has an outdated address of a store.
type addressCaller struct {
	kvclient.Caller
	sim *Sim
	// client is the client that makes its calls through this caller.
	client *kvclient.Client
	// configured lists the members of PD with which the client was created.
	configured *ordealpb.PDMembers
	// learned holds the address of each store, from PD's latest response.
	learned map[world.NodeID]string
	// refusals counts the refused calls to each store since the client last tried to look it up.
	refusals map[world.NodeID]int
}

// newAddressCaller returns the transport of a new client, whose other calls go to next.
func newAddressCaller(c *Sim, next kvclient.Caller) *addressCaller {
	member := func(n world.NodeID) *ordealpb.PDMember { return &ordealpb.PDMember{Id: uint64(n)} }
	return &addressCaller{
		Caller:     next,
		sim:        c,
		configured: &ordealpb.PDMembers{Members: xslices.Map(c.PDs(), member)},
		learned:    map[world.NodeID]string{},
		refusals:   map[world.NodeID]int{},
	}
}

// CallPD implements kvclient.Caller.
func (a *addressCaller) CallPD(
	to world.Addr, req *ordealpb.PDRequest, timeout time.Duration,
) (*ordealpb.PDResponse, error) {
	if a.sim.isDeadEnd(cmp.Or(a.client.LatestPDMembers(), a.configured)) {
		a.client.UsePD(a.sim.cfg.PDAddrs())
	}
	delete(a.refusals, world.NodeID(req.GetGetStore().GetStoreId()))
	resp, err := a.Caller.CallPD(to, req, timeout)
	if s := resp.GetGetStore().GetStore(); err == nil && s != nil {
		a.learned[world.NodeID(s.GetId())] = region.Label(s, region.ClientsLabel)
	}
	return resp, err
}

// CallStore implements kvclient.Caller.
func (a *addressCaller) CallStore(to world.Addr, call wire.Call, timeout time.Duration) (*ordealpb.Response, error) {
	s := a.sim.store(to.Node)
	if s == nil || s.clientAddress() == a.learned[s.id] {
		return a.Caller.CallStore(to, call, timeout)
	}
	a.refusals[s.id]++
	if report := a.sim.OnOutdatedAddress; report != nil {
		report(s.id, a.refusals[s.id])
	}
	a.Sleep(min(refusalTime, timeout))
	return nil, fmt.Errorf("%w: store %d has moved to %s", world.ErrRefused, s.id, s.clientAddress())
}

// clientAddress returns the address on which the store's latest incarnation listens for clients. It
// is "" until a fault moves the store.
func (s *simStore) clientAddress() string {
	return xslices.Find(s.labels, func(l store.Label) bool { return l.Key == region.ClientsLabel }).Value
}
