package nemesis

import (
	"slices"

	"ordeal/nemesis/catalog"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// The variants of the faults with which a run ends.
var (
	// TransferVariant is that of [Injector.MakeLeader].
	TransferVariant = catalog.LeaderTransfers.Name
	// PowerLossVariant is that of [catalog.Blackout].
	PowerLossVariant = catalog.Kills.Name
)

const (
	// leaderTransfersMax bounds the transfers of one call of MakeLeader.
	leaderTransfersMax = 2
	// leaderElections bounds each of its waits for a leader, in election times.
	leaderElections = 2
)

// MakeLeader transfers the leadership of the region at a key to a store, unless that store leads
// already. It returns the region as it is afterward. Its leader is another store, or none, if the
// transfers have failed or the store has no voter.
func (in *Injector) MakeLeader(p world.Proc, key []byte, store world.NodeID) target.Region {
	r := in.awaitAnyLeader(p, key)
	for range leaderTransfersMax {
		if r.Leader == store || !slices.Contains(target.UpOnly(in.Target, r.Voters()), store) || in.Failed() {
			break
		}
		if transfer := in.Inject(p, 0 /* action */, catalog.TransferTo(in.Target, r, store)); !transfer.TookEffect {
			in.Await(p, 1 /* election */, func() bool { return in.RegionAt(key).Leader == store })
		}
		r = in.awaitAnyLeader(p, key)
	}
	return r
}

// awaitAnyLeader returns the region at a key once it has a leader, or after leaderElections.
func (in *Injector) awaitAnyLeader(p world.Proc, key []byte) (r target.Region) {
	in.Await(p, leaderElections, func() bool {
		r = in.RegionAt(key)
		return r.Leader != 0
	})
	return r
}
