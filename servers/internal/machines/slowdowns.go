package machines

import (
	"time"

	"ordeal/world"
)

// slowdowns implements target.Slowdowns.
type slowdowns struct{ cluster *Cluster }

// SlowDown implements target.Slowdowns.
func (s slowdowns) SlowDown(n world.NodeID, part world.SlowPart, limit time.Duration) error {
	if part == world.SlowPackets {
		return s.cluster.links.slowDown(n, limit)
	}
	s.cluster.node(n).backend.SlowDown(part, limit)
	return nil
}
