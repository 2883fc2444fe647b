package kvclient

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/setting"
	"ordeal/system/mvcc"
)

// SafePoints advances PD's safe points toward the given values, as far as the GC barriers allow,
// and returns their new values. The barrier is set if its ttl_seconds is positive, and deleted
// otherwise. Both arguments may be nil.
func (c *Client) SafePoints(raise *pdpb.GCState, barrier *pdpb.GCBarrierInfo) (*pdpb.GCState, error) {
	resp, err := runPDOp[*pdpb.GetGCStateResponse](c, "raise safe points", &ordealpb.SafePointsRequest{
		Raise:   raise,
		Barrier: barrier,
	})
	return resp.GetGcState(), err
}

// CollectExpired is like CollectGarbage, with the cluster's GC life time as the retention period.
func (c *Client) CollectExpired() error {
	settings, _, err := c.Settings(nil)
	if err != nil {
		return err
	}
	life, err := time.ParseDuration(settings[setting.GCLifeTime])
	if err != nil {
		return fmt.Errorf("read %s: %w", setting.GCLifeTime, err)
	}
	return c.CollectGarbage(life)
}

// CollectGarbage removes, one region at a time, the versions that no transaction at or after PD's
// GC safe point can read. It visits at most gcRegionsPerSecondMax regions per second, and does not
// wake those that hibernate and have nothing to collect.
//
// If the retention period is positive, CollectGarbage also advances the safe points to the current
// time minus that period. The new safe points take effect in the next run. Advancing them ends all
// transactions that started earlier; the remaining locks of those transactions are resolved first.
func (c *Client) CollectGarbage(keep time.Duration) error {
	var raise *pdpb.GCState
	if keep > 0 {
		now, err := c.Timestamp()
		if err != nil {
			return err
		}
		// Convert the retention period to a timestamp difference.
		old := uint64(keep/time.Millisecond) << logicalBits
		raise = &pdpb.GCState{TxnSafePoint: now - min(old, now)}
	}
	points, err := c.SafePoints(raise, nil)
	if err != nil {
		return err
	}

	// Another client may have advanced the safe point without resolving the locks before it. Those
	// locks need the outcomes that are about to be removed.
	safePoint := points.GetGcSafePoint()
	if safePoint > c.locksResolvedBefore {
		if err := c.collectAll(0, safePoint-1); err != nil {
			return err
		}
		c.locksResolvedBefore = safePoint
	}
	if keep <= 0 {
		return c.collectAll(safePoint, 0)
	}
	if err := c.collectAll(safePoint, points.GetTxnSafePoint()); err != nil {
		return err
	}

	// All locks before the transaction safe point are now resolved, so its versions may be
	// collected.
	c.locksResolvedBefore = points.GetTxnSafePoint()
	_, err = c.SafePoints(&pdpb.GCState{GcSafePoint: points.GetTxnSafePoint()}, nil)
	return err
}

// gcRegionsPerSecondMax bounds the rate at which garbage collection visits regions, and thus wakes
// them. A pass over 10,000 regions takes at least 40 seconds.
const gcRegionsPerSecondMax = 250

// collectAll removes the garbage at safePoint from all regions, and resolves the locks of the
// transactions that started up to locksUntil.
func (c *Client) collectAll(safePoint, locksUntil uint64) (err error) {
	var next []byte
	for more := true; more && err == nil; {
		next, more, err = c.collectPart(next, safePoint, locksUntil)
	}
	return err
}

// paceCollection waits until garbage collection may leave the region with the given ID. It returns
// at once for a further part of the same region.
func (c *Client) paceCollection(id uint64) {
	if id == c.collectedRegion {
		return
	}
	if wait := c.nextCollection.Sub(c.p.Now()); wait > 0 {
		c.p.Sleep(wait)
	}
	c.collectedRegion = id
	c.nextCollection = c.p.Now().Add(time.Second / gcRegionsPerSecondMax)
}

// requestCollection sends a request to the leader of the region that contains its start key. It
// sends the request again, and wakes the region, if a hibernating leader cannot be confirmed.
func (c *Client) requestCollection(req *ordealpb.CollectGarbageRequest) (*ordealpb.AdminResponse, error) {
	from := req.GetStartKey()
	resp, err := c.newOp(readOp, "collect garbage from", from).sendToKey(from, func(e *entry) wire.Call {
		return &ordealpb.AdminRequest{
			Context: e.context(),
			Body:    &ordealpb.AdminRequest_CollectGarbage{CollectGarbage: req},
		}
	})
	if err != nil {
		return nil, err
	}
	c.paceCollection(firstRegion(resp).GetId())
	status := resp.GetAdmin().GetStatus()
	if !req.GetKeepHibernating() || status == nil || c.confirmLeader(firstRegion(resp), status) {
		return resp.GetAdmin(), nil
	}
	waking := proto.CloneOf(req)
	waking.KeepHibernating = false
	return c.requestCollection(waking)
}

// confirmLeader reports whether a majority of r's voters still has the term of the leader that has
// sent status. As with a read index, no later leader can then have committed a write before the
// status was sent. Requests for a status wake no peer.
func (c *Client) confirmLeader(r *metapb.Region, status *ordealpb.RegionStatus) bool {
	var responsive, silent []*metapb.Peer
	missing := region.CountVoters(r)/2 + 1
	for _, p := range r.GetPeers() {
		switch {
		case !region.IsVoter(p):
		case p.GetId() == status.GetLeader().GetId():
			missing--
		case c.routes.isSilent(p):
			silent = append(silent, p)
		default:
			responsive = append(responsive, p)
		}
	}
	// Silent stores come last, so that a dead one does not cost a timeout in each region.
	for _, p := range slices.Concat(responsive, silent) {
		if missing == 0 {
			break
		}
		if other, _, err := c.Status(r, p); err == nil && other.GetTerm() == status.GetTerm() {
			missing--
		}
	}
	return missing == 0
}

// collectPart is like collectAll for part of a region, starting at the encoded key from. next is
// the key at which to continue if more is set.
func (c *Client) collectPart(from []byte, safePoint, locksUntil uint64) (next []byte, more bool, err error) {
	got, err := c.requestCollection(&ordealpb.CollectGarbageRequest{
		SafePoint:       safePoint,
		LocksUntil:      locksUntil,
		StartKey:        from,
		KeepHibernating: true,
	})
	if err != nil {
		return nil, false, err
	}
	if err := c.resolveAll(got.GetLocks()); err != nil {
		return nil, false, err
	}

	// Without a resume key, the region is done and the next part starts at its end.
	next = got.GetNextKey()
	if len(next) == 0 && len(got.GetRegions()) > 0 {
		next = got.GetRegions()[0].GetEndKey()
	}
	if len(next) > 0 && bytes.Compare(next, from) <= 0 {
		return nil, false, fmt.Errorf("%w: collect garbage from %s: no progress, the response ends at %s",
			ErrNotExecuted, region.FormatKey(from), region.FormatKey(next))
	}
	return next, len(next) > 0, nil
}

// lockPageMax is the maximum number of locks that OldestLockAge reads with one request.
const lockPageMax = 256

// OldestLockAge returns the time from the start of the oldest transaction that holds a lock to the
// start of the call, or 0 if there is no lock. Locks have no index, so it visits every key of the
// cluster. Options.OpTimeout applies to each request.
func (c *Client) OldestLockAge() (time.Duration, error) {
	now, err := c.Timestamp()
	if err != nil {
		return 0, err
	}
	oldest := now
	var from []byte
	for {
		t := &Txn{o: c.newOp(readOp, "scan locks from", from)}
		p, _, err := t.send([][]byte{from}, false /* command */, func(p regionCall) wire.Call {
			return &kvrpcpb.ScanLockRequest{Context: p.ctx, StartKey: from, MaxVersion: now, Limit: lockPageMax}
		})
		if err != nil {
			return 0, err
		}
		for _, lock := range p.GetTxn().GetScanLock().GetLocks() {
			oldest = min(oldest, lock.GetLockVersion())
		}
		switch {
		case p.GetMore():
			from = p.GetNextKey()
		case len(p.region.GetEndKey()) > 0:
			from = mvcc.Decode(p.region.GetEndKey())
		default:
			return Elapsed(oldest, now), nil
		}
	}
}
