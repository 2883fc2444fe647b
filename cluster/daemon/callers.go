package daemon

import (
	"maps"
	"sync"
	"time"

	"ordeal/cluster"
	"ordeal/world"
)

// The nodes of a cluster whose PD has lost its data keep calling the members' addresses. Their
// connections are refused, so only their hellos, which all builds send, reveal them. A new PD must
// not bootstrap a cluster meanwhile; see pd.Config.OtherCluster.

const (
	// defaultBootstrapDelay exceeds the longest time between two calls of a running store to a PD
	// member that does not serve it: discoveryInterval, plus the backoff of its client and its
	// link.
	defaultBootstrapDelay = 1500 * time.Millisecond
	// callersFor is how long a cluster is remembered after its last call. It outlasts a restart of
	// its stores.
	callersFor = 30 * time.Second
	// callersMax bounds the number of remembered clusters.
	callersMax = 64
)

// callers tracks the clusters whose nodes have recently called. It is safe for concurrent use.
type callers struct {
	// mu guards calledAt.
	mu sync.Mutex
	// calledAt holds the time of the last call, by cluster ID.
	calledAt map[uint64]time.Time
}

// add records a call. It ignores clients, and nodes that have not joined a cluster.
func (c *callers) add(peer world.NodeID, clusterID uint64) {
	// The background work of a node calls as cluster.ProbeNode.
	isNode := cluster.IsServer(peer) || peer == cluster.ProbeNode
	if !isNode || !isFullClusterID(clusterID) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire()
	if c.calledAt == nil {
		c.calledAt = map[uint64]time.Time{}
	}
	if _, known := c.calledAt[clusterID]; known || len(c.calledAt) < callersMax {
		c.calledAt[clusterID] = time.Now()
	}
}

// expire forgets the clusters that have stopped calling. The caller must hold the lock.
func (c *callers) expire() {
	maps.DeleteFunc(c.calledAt, func(_ uint64, at time.Time) bool { return time.Since(at) > callersFor })
}

// otherCluster returns the highest ID of a calling cluster other than own, or 0 if there is none.
func (c *callers) otherCluster(own uint64) (other uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire()
	for id := range c.calledAt {
		if id != own {
			other = max(other, id)
		}
	}
	return other
}
