package backup

import (
	"fmt"
	"time"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// barrierTTL is the TTL of a backup's GC barrier. It bounds how long an interrupted backup holds
	// up garbage collection, and so how long it is sure to be resumable.
	barrierTTL = 10 * time.Minute
	// barrierRenewInterval is the interval at which a running backup renews its barrier.
	barrierRenewInterval = time.Minute
)

// snapshot is a Client that scans a transactional cluster at one timestamp, and protects the
// versions of that timestamp with a GC barrier.
type snapshot struct {
	*kvclient.TxnClient
	proc      world.Proc
	timestamp uint64
	// renewed is the time at which the barrier was last set.
	renewed world.Time
}

// openSnapshot returns the snapshot of the unfinished backup m. It fails if m has no timestamp, or
// if the versions of that timestamp may have been collected.
func (j *Job) openSnapshot(c *kvclient.TxnClient, m Manifest) (*snapshot, error) {
	const remedy = "delete the directory or use another one, and start a new backup"
	if m.Timestamp == 0 {
		return nil, fmt.Errorf("cannot resume the backup in %s: it has no timestamp, "+
			"because an older program began it; %s", j.Dir, remedy)
	}
	s := &snapshot{TxnClient: c.At(m.Timestamp), proc: j.Proc, timestamp: m.Timestamp}
	if err := s.setBarrier(barrierTTL); err != nil {
		points, _ := c.Client().SafePoints(nil, nil) // if this fails too, report the first error
		if safePoint := points.GetTxnSafePoint(); safePoint > m.Timestamp {
			return nil, fmt.Errorf("cannot resume the backup in %s: garbage collection has passed its "+
				"timestamp %d (safe point: %d); %s", j.Dir, m.Timestamp, safePoint, remedy)
		}
		return nil, err
	}
	return s, nil
}

// setBarrier sets the snapshot's barrier, or deletes it if ttl is 0.
func (s *snapshot) setBarrier(ttl time.Duration) error {
	s.renewed = s.proc.Now()
	_, err := s.Client().SafePoints(nil, &pdpb.GCBarrierInfo{
		BarrierId:  fmt.Sprintf("backup %d", s.timestamp),
		BarrierTs:  s.timestamp,
		TtlSeconds: int64(ttl / time.Second),
	})
	return err
}

// ScanPart implements Client.
func (s *snapshot) ScanPart(start, end []byte, limit int) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error) {
	if s.proc.Now().Sub(s.renewed) > barrierRenewInterval {
		// A failure is retried at the next renewal. If the barrier expires and versions are
		// collected meanwhile, the stores reject the scans.
		_ = s.setBarrier(barrierTTL)
	}
	return s.TxnClient.ScanPart(start, end, limit)
}
