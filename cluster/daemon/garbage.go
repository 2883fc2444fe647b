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
	// defaultGCLifeTime is for how long old versions are kept, as in TiDB.
	defaultGCLifeTime = 10 * time.Minute
	// gcPauseMin and gcPauseMax bound the time between two collections. Else it is the life time. gcPauseFirst is at most in
	// front of the first one.
	gcPauseMin, gcPauseMax, gcPauseFirst = time.Second, 10 * time.Minute, 10 * time.Second
	// gcPauseClients is how often PD looks whether clients have raised the safe point, if they alone do.
	gcPauseClients = time.Minute
	// gcCallMax and gcOpMax bound one request of a collection, and one with its repetitions.
	gcCallMax, gcOpMax = 5 * time.Second, 30 * time.Second
)

// RegisterGC adds the setting for old versions.
func RegisterGC(fs *flag.FlagSet, life *time.Duration) {
	fs.DurationVar(life, "gc-life-time", defaultGCLifeTime, "for how long a cluster for transactions keeps old versions. Transactions "+
		"that take longer are rolled back. 0 leaves the safe point to clients")
}

// collectGarbage removes old versions from a cluster for transactions, as long as this member leads PD.
func (n *node) collectGarbage(p world.Proc) {
	c, done := n.client(p, kvclient.Options{CallTimeout: gcCallMax, OpTimeout: gcOpMax}), uint64(0)
	pause := min(max(n.GCLifeTime, gcPauseMin), gcPauseMax)
	if n.GCLifeTime == 0 {
		pause = gcPauseClients
	}
	for next := min(pause, gcPauseFirst); ; next = pause {
		p.Sleep(next)
		if !n.leadsTxn() {
			continue
		}
		points, err := c.SafePoints(nil, nil)
		if err == nil && n.GCLifeTime == 0 && points.GetGcSafePoint() == done {
			continue
		}
		if err == nil {
			err = c.CollectGarbage(n.GCLifeTime)
		}
		if err != nil {
			n.log.Warn("old versions could not all be removed; the next attempt follows", "after", pause, "error", err)
			continue
		}
		done = points.GetGcSafePoint()
	}
}

// leadsTxn says whether this member leads PD, and the stores take transactions.
func (n *node) leadsTxn() (leads bool) {
	ctx, cancel := context.WithTimeout(context.Background(), lookMax)
	defer cancel()
	_ = n.part.Look(ctx, func(_ *store.Store, m *pd.Member) {
		leads = m != nil && m.Term() > 0 &&
			slices.ContainsFunc(m.Stores(), func(s core.StoreInfo) bool { return TakesTxn(s.Meta) })
	})
	return leads
}

// TakesTxn says whether a store takes transactional calls; then all of its cluster do.
func TakesTxn(s *metapb.Store) bool {
	return slices.ContainsFunc(s.GetLabels(), func(l *metapb.StoreLabel) bool {
		return l.GetKey() == region.APILabel && l.GetValue() == region.APITxn
	})
}
