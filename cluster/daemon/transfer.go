package daemon

import (
	"context"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/world"
)

const (
	// transferCallTimeout bounds one leader transfer request.
	transferCallTimeout = 500 * time.Millisecond
	// transferPollInterval is the interval between checks for remaining leaders.
	transferPollInterval = 50 * time.Millisecond
	// pdTransferTimeout is how long a PD member tries to transfer its leadership.
	pdTransferTimeout = 4 * time.Second
	// storeTransferTimeout is how long a store tries to transfer its leaders.
	storeTransferTimeout = 10 * time.Second
	// transferRetryTicks is the number of ticks before another transfer target is tried. It equals
	// the election timeout, after which Raft aborts a transfer. Switching earlier would cancel a
	// transfer that is merely slow.
	transferRetryTicks = 10
)

// transferLeaders transfers all leaderships of this node to other nodes, so that clients need not
// wait for elections. It gives up after a timeout because the other nodes may be down.
func (n *node) transferLeaders() {
	limit := pdTransferTimeout
	if n.Role == RoleStore {
		limit = storeTransferTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	done := make(chan int, 1)
	n.instance.World.Go(cluster.SetupNode, "hand over", func(p world.Proc) {
		c := n.client(p, kvclient.Options{CallTimeout: transferCallTimeout, OpTimeout: transferCallTimeout})
		left := 0
		began := p.Now()
		for ctx.Err() == nil {
			attempt := int(p.Now().Sub(began) / (transferRetryTicks * n.tick()))
			left = n.requestTransfers(ctx, c, attempt)
			if left == 0 {
				break
			}
			p.Sleep(transferPollInterval)
		}
		done <- left
	})
	left := <-done
	if left > 0 {
		n.log.Warn("stopping before all leaders were transferred", "groups", left)
	}
}

// requestTransfers requests a leader transfer for each group that this node leads and returns the
// number of such groups. Successive attempts select different transfer targets. It does not count
// regions without another voter, whose leadership cannot move. If the node does not respond, it
// returns 1.
func (n *node) requestTransfers(ctx context.Context, c *kvclient.Client, attempt int) (left int) {
	var led []event.Peer
	var term uint64 // the term in which a PD member leads, or 0
	err := n.instance.Inspect(ctx, func(s *store.Store, m *pd.Member) {
		if m != nil {
			term = m.Term()
			return
		}
		s.AnnounceStop()
		led = xslices.Filter(s.Peers(), func(v event.Peer) bool { return v.Leader })
	})
	if err != nil {
		return 1
	}

	if n.Role == RolePD {
		others := slices.DeleteFunc(n.topology.Load().PDs(), func(a world.Addr) bool { return a.Node == n.id() })
		if term == 0 || len(others) == 0 {
			return 0
		}
		to := others[(int(n.ID)+attempt)%len(others)]
		_ = c.TransferPDLeader(uint64(to.Node)) // the next call checks the outcome
		return 1
	}

	// A refusal takes up to transferCallTimeout, so the remaining regions avoid its target.
	refused := map[uint64]bool{}
	for _, v := range led {
		r := v.Region
		others := xslices.Filter(r.GetPeers(), func(p *metapb.Peer) bool {
			return p.GetStoreId() != n.ID && p.GetRole() == metapb.PeerRole_Voter
		})
		if len(others) == 0 || ctx.Err() != nil {
			continue
		}
		left++
		if able := xslices.Filter(others, func(p *metapb.Peer) bool { return !refused[p.GetStoreId()] }); len(able) > 0 {
			others = able
		}
		// The region ID spreads the leaders over the other stores.
		to := others[(attempt+int(r.GetId()))%len(others)]
		refused[to.GetStoreId()] = c.TransferLeader(r, to) != nil // the next call checks the outcome
	}
	return left
}
