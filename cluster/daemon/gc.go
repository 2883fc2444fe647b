package daemon

import (
	"context"
	"flag"
	"slices"
	"time"

	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/region"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/world"
)

const (
	// defaultGCLifeTime is how long old versions are retained. The value is TiDB's default.
	defaultGCLifeTime = 10 * time.Minute
	// gcIntervalMin is the shortest interval between garbage collections. Within its bounds, the
	// interval equals the GC life time.
	gcIntervalMin = time.Second
	// gcIntervalMax is the longest interval.
	gcIntervalMax = 10 * time.Minute
	// gcFirstDelayMax bounds the time until the first collection.
	gcFirstDelayMax = 10 * time.Second
	// gcPollInterval is the interval at which PD polls the safe point when only clients advance it.
	gcPollInterval = time.Minute
	// gcCallTimeout bounds one GC request.
	gcCallTimeout = 5 * time.Second
	// gcOpTimeout bounds a GC request including its retries.
	gcOpTimeout = 30 * time.Second
)

// RegisterGC adds the -gc-life-time flag to fs.
func RegisterGC(fs *flag.FlagSet, life *time.Duration) {
	fs.DurationVar(life, "gc-life-time", defaultGCLifeTime, "how long a transactional cluster retains old versions; "+
		"transactions that run longer are rolled back (0: only clients advance the safe point)")
}

// collectGarbage periodically removes old versions from a transactional cluster while this member
// is the PD leader.
func (n *node) collectGarbage(p world.Proc) {
	c := n.client(p, kvclient.Options{CallTimeout: gcCallTimeout, OpTimeout: gcOpTimeout})
	var collected uint64 // the safe point seen before the last successful collection
	pause := min(max(n.GCLifeTime, gcIntervalMin), gcIntervalMax)
	if n.GCLifeTime == 0 {
		pause = gcPollInterval
	}
	for next := min(pause, gcFirstDelayMax); ; next = pause {
		p.Sleep(next)
		if !n.isTxnPDLeader() {
			continue
		}
		safePoint, err := n.collectOnce(c, collected)
		if err != nil {
			n.log.Warn("garbage collection failed; will retry", "after", pause, "error", err)
			continue
		}
		collected = safePoint
	}
}

// collectOnce collects garbage, and returns the safe point that it saw beforehand. collected is the
// result of the last successful call.
func (n *node) collectOnce(c *kvclient.Client, collected uint64) (safePoint uint64, err error) {
	points, err := c.SafePoints(nil, nil)
	if err != nil {
		return 0, err
	}
	safePoint = points.GetGcSafePoint()
	// If only clients advance the safe point, there is nothing to collect until it changes.
	if n.GCLifeTime == 0 && safePoint == collected {
		return safePoint, nil
	}
	if err := c.CollectGarbage(n.GCLifeTime); err != nil {
		return 0, err
	}
	n.log.Info("garbage collected", "safe_point", safePoint)
	return safePoint, nil
}

// isTxnPDLeader reports whether this member is the PD leader of a transactional cluster.
func (n *node) isTxnPDLeader() (leads bool) {
	// A member that does not respond counts as a follower.
	_ = n.inspect(context.Background(), func(_ *store.Store, m *pd.Member) {
		if m == nil || !m.Leads() {
			return
		}
		leads = slices.ContainsFunc(m.Stores(), func(s core.StoreInfo) bool { return ServesTxn(s.Meta) })
	})
	return leads
}

// ServesTxn reports whether a store serves the transactional API. All stores of a cluster serve the
// same API.
func ServesTxn(s *metapb.Store) bool {
	return region.Label(s, region.APILabel) == region.APITxn
}
