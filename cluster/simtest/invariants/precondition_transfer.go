package invariants

import (
	"fmt"

	"ordeal/internal/kv/proto/region"
)

var checkTransfer = newCheck("leader transfer without its precondition",
	"Only an established leader transfers leadership, and only to a voter.")

// objectToTransfer returns the reason that r must not transfer its leadership to a peer, or "".
func (pc *preconditions) objectToTransfer(r *replica, to uint64) string {
	if m := region.FindPeerByID(r.region, to); m == nil || !region.IsVoter(m) {
		return fmt.Sprintf("peer %d is not a voter", to)
	}
	return pc.objectToNewLeader(r)
}
