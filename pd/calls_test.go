package pd

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
	"ordeal/world/sim"
)

// newInstantGroup returns a bootstrapped PD of three members, whose network and disks take almost no
// time. Whatever takes long in it has waited for a timer.
func newInstantGroup(t *testing.T) *pdGroup {
	g := newPDGroupIn(t, sim.New(sim.Config{
		Seed:      7,
		Net:       sim.NetConfig{LatencyMin: time.Microsecond, LatencyMax: time.Microsecond},
		Disk:      sim.DiskConfig{SyncMin: time.Microsecond, SyncMax: time.Microsecond},
		TurnDelay: time.Microsecond,
	}), 3, startedAnHourAgo)
	t.Cleanup(g.close)
	g.mustCall(bootstrap(1))
	for id := range uint64(4) {
		g.mustCall(putStore(id + 1))
	}
	g.runFor(time.Second + g.cfg.Tick/3) // no timer is due soon
	return g
}

// dropNth drops one message between members, and returns the count of those that they send. It drops
// none if n is 0.
func (g *pdGroup) dropNth(n int) (sent *int) {
	sent = new(int)
	g.w.SetMessageFilter(func(_, to world.Addr, payload []byte) []byte {
		if to.Node < memberAddr(0).Node { // to a store
			return payload
		}
		if *sent++; *sent == n {
			return nil
		}
		return payload
	})
	return sent
}

// requireAccepted makes a call that the leader must accept within limit.
func (g *pdGroup) requireAccepted(req *ordealpb.PDRequest, limit time.Duration) {
	resp := g.call(g.leader(), req, limit)
	require.Equal(g.t, wire.BodyName(req), wire.BodyName(resp), "response within %v: %v", limit, resp)
	header := wire.Inner(resp).(interface{ GetHeader() *pdpb.ResponseHeader }).GetHeader()
	require.Nil(g.t, header.GetError())
}

// TestCallsNeedNoTimer checks that a healthy PD responds to each call at once. If any one message
// between its members is lost, the response needs only the next heartbeat, and no election.
func TestCallsNeedNoTimer(t *testing.T) {
	t.Parallel()
	wrap := func(body proto.Message) *ordealpb.PDRequest { return wire.Wrap(&ordealpb.PDRequest{}, body) }
	for _, req := range []*ordealpb.PDRequest{
		allocID(10_000), // more than one batch
		tso(1),
		putStore(5),
		storeHeartbeat(1),
		removeStoreRequest(2, false),
		isBootstrapped(),
		getAllStores(),
		getRegion("k"),
		getMembers(),
		pauseSchedulerRequest("balance-leader", time.Minute),
		wrap(&ordealpb.SafePointsRequest{Raise: &pdpb.GCState{TxnSafePoint: 1, GcSafePoint: 1}}),
	} {
		t.Run(wire.BodyName(req), func(t *testing.T) {
			g := newInstantGroup(t)
			sent := g.dropNth(0)
			g.requireAccepted(req, g.cfg.Tick/10)

			for lost := 1; lost <= *sent; lost++ {
				g := newInstantGroup(t)
				term := g.members[g.leader()].Term()
				g.dropNth(lost)
				// With a third member, the loss would not matter.
				g.crash((g.leader() + 1) % 3)
				g.requireAccepted(req, (heartbeatTicks+1)*g.cfg.Tick)
				require.Equal(t, term, g.members[g.leader()].Term(), "message %d was lost", lost)
			}
		})
	}
}

func TestTransferNeedsNoTimer(t *testing.T) {
	t.Parallel()
	g := newInstantGroup(t)
	to := (g.leader() + 1) % 3
	g.requireAccepted(transferLeaderRequest(to), g.cfg.Tick/10)
	g.runFor(g.cfg.Tick / 10)
	require.Equal(t, to, g.leader())
	g.requireAccepted(allocID(1), g.cfg.Tick/10)
	g.requireAccepted(tso(1), g.cfg.Tick/10)
}
