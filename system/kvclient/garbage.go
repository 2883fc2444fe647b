package kvclient

import (
	"bytes"
	"fmt"
	"time"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
	"ordeal/internal/setting"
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
// GC safe point can read.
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

// collectAll removes the garbage at safePoint from all regions, and resolves the locks of the
// transactions that started up to locksUntil.
func (c *Client) collectAll(safePoint, locksUntil uint64) (err error) {
	var next []byte
	for more := true; more && err == nil; {
		next, more, err = c.collectPart(next, safePoint, locksUntil)
	}
	return err
}

// collectPart is like collectAll for part of a region, starting at the encoded key from. next is
// the key at which to continue if more is set.
func (c *Client) collectPart(from []byte, safePoint, locksUntil uint64) (next []byte, more bool, err error) {
	req := &ordealpb.CollectGarbageRequest{SafePoint: safePoint, LocksUntil: locksUntil, StartKey: from}
	resp, err := c.newOp(readOp, "collect garbage from", from).sendToKey(from, func(e *entry) wire.Call {
		return &ordealpb.AdminRequest{
			Context: e.context(),
			Body:    &ordealpb.AdminRequest_CollectGarbage{CollectGarbage: req},
		}
	})
	if err != nil {
		return nil, false, err
	}
	got := resp.GetAdmin()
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
