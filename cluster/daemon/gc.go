package daemon

import (
	"context"
	"slices"
	"time"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/region"
	"ordeal/pd"
	"ordeal/pd/core"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/world"
)

const (
	// gcCheckInterval is the interval at which a member checks whether a collection is due.
	gcCheckInterval = time.Second
	// gcFirstDelayMax bounds the time until the first collection.
	gcFirstDelayMax = 10 * time.Second
	// gcCallTimeout bounds one GC request.
	gcCallTimeout = 5 * time.Second
	// gcOpTimeout bounds a GC request including its retries.
	gcOpTimeout = 30 * time.Second
)

// collectGarbage periodically removes old versions from a transactional cluster while this member
// is the PD leader.
func (n *node) collectGarbage(p world.Proc) {
	c := n.client(p, kvclient.Options{CallTimeout: gcCallTimeout, OpTimeout: gcOpTimeout})
	var collected uint64 // the safe point seen before the last successful collection
	last := p.Now()      // the start of the node, and then the end of the last attempt
	isFirst := true
	for {
		p.Sleep(gcCheckInterval)
		settings, leads := n.txnLeaderSettings()
		pause := settings.GCInterval()
		waited := p.Now().Sub(last)
		isDue := waited >= pause || (isFirst && waited >= gcFirstDelayMax)
		if !leads || !isDue {
			continue
		}
		safePoint, err := n.collectOnce(c, collected, settings.GCLifeTime > 0)
		last = p.Now()
		isFirst = false
		if err != nil {
			n.log.Warn("garbage collection failed; will retry", "after", pause, "error", err)
			continue
		}
		collected = safePoint
	}
}

// collectOnce collects garbage, and returns the safe point that it saw beforehand. collected is the
// result of the last successful call, and expires is true if the cluster has a GC life time.
func (n *node) collectOnce(c *kvclient.Client, collected uint64, expires bool) (safePoint uint64, err error) {
	points, err := c.SafePoints(nil, nil)
	if err != nil {
		return 0, err
	}
	safePoint = points.GetGcSafePoint()
	// If only clients advance the safe point, there is nothing to collect until it changes.
	if !expires && safePoint == collected {
		return safePoint, nil
	}
	if err := c.CollectExpired(); err != nil {
		return 0, err
	}
	n.log.Info("garbage collected", "safe_point", safePoint)
	return safePoint, nil
}

// txnLeaderSettings reports whether this member is the PD leader of a transactional cluster. If so,
// it also returns the settings of the cluster.
func (n *node) txnLeaderSettings() (settings pd.Settings, leads bool) {
	// A member that does not respond counts as a follower.
	_ = n.inspect(context.Background(), func(_ *store.Store, m *pd.Member) {
		if m == nil || !m.Leads() {
			return
		}
		settings = m.Settings()
		leads = slices.ContainsFunc(m.Stores(), func(s core.StoreInfo) bool { return ServesTxn(s.Meta) })
	})
	return settings, leads
}

// ServesTxn reports whether a store serves the transactional API. All stores of a cluster serve the
// same API.
func ServesTxn(s *metapb.Store) bool {
	return region.Label(s, region.APILabel) == region.APITxn
}
