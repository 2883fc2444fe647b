package daemon

import (
	"sync"
	"time"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// These metrics are exported by the PD leader of a transactional cluster.
var (
	pdSafePoint = gauge("pd_safe_point_timestamp_seconds",
		"Unix time before which no transaction may start (txn), or versions may be removed (gc).", "kind")
	pdOldestLock = gauge("pd_oldest_lock_age_seconds",
		"Age of the oldest transaction that held a lock in the last scan for locks, or 0 if there was none.")
	pdLockScan = gauge("pd_lock_scan_timestamp_seconds", "Unix time at which the last complete scan for locks began.")
)

const (
	// lockScanPauseFactor is the pause after a scan for locks, as a multiple of the scan's
	// duration.
	lockScanPauseFactor = 50
	// lockScanOpTimeout bounds one request of the scan, including its retries.
	lockScanOpTimeout = 2 * time.Second
	// lockScanWaitMax is how long a scrape waits for the scan that it has started.
	lockScanWaitMax = 500 * time.Millisecond
)

// lockScans holds the state of the scans for the oldest lock. A scan visits every key, so only a
// scrape starts one, and only after a pause that grows with the cost of the last one.
type lockScans struct {
	// mu guards the other fields.
	mu      sync.Mutex
	running bool
	// next is the earliest time for the next scan.
	next time.Time
	// began is the start of the last complete scan, or zero.
	began time.Time
	// oldest is the result of that scan.
	oldest time.Duration
}

// collectTxn sets the gauges of a transactional cluster.
func (n *node) collectTxn(set setter, points *pdpb.GCState) {
	set(pdSafePoint, kvclient.Elapsed(0, points.GetTxnSafePoint()).Seconds(), "txn")
	set(pdSafePoint, kvclient.Elapsed(0, points.GetGcSafePoint()).Seconds(), "gc")

	scans := &n.lockScans
	if scans.tryStart() {
		done := make(chan struct{})
		n.instance.World.Go(cluster.ProbeNode, "scan locks", func(p world.Proc) {
			defer close(done)
			n.scanLocks(p)
		})
		select {
		case <-done:
		case <-time.After(lockScanWaitMax):
		}
	}
	scans.mu.Lock()
	defer scans.mu.Unlock()
	if !scans.began.IsZero() {
		set(pdOldestLock, scans.oldest.Seconds())
		set(pdLockScan, float64(scans.began.Unix()))
	}
}

// tryStart reports whether a scan is due, and if so marks it as running.
func (s *lockScans) tryStart() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running || time.Now().Before(s.next) {
		return false
	}
	s.running = true
	return true
}

// scanLocks performs the scan that tryStart has allowed. After an error, the last result remains.
func (n *node) scanLocks(p world.Proc) {
	began := time.Now()
	oldest, err := n.client(p, kvclient.Options{OpTimeout: lockScanOpTimeout}).OldestLockAge()

	scans := &n.lockScans
	scans.mu.Lock()
	defer scans.mu.Unlock()
	scans.running = false
	scans.next = time.Now().Add(lockScanPauseFactor * time.Since(began))
	if err != nil {
		n.log.Warn("scan for the oldest lock failed", "error", err)
		return
	}
	scans.began = began
	scans.oldest = oldest
}
