// Package setup holds the steps and the time limits with which both simulated and real clusters get
// their initial regions. Sharing them lets a workload start from the same state in both.
package setup

import (
	"fmt"
	"time"

	"ordeal/internal/kv/proto/region"
	"ordeal/system/kvclient"
	"ordeal/world"
)

const (
	// Timeout bounds the time for a new cluster to be split. It separately bounds the time for the
	// cluster to become ready afterward.
	Timeout = 120 * time.Second
	// PollInterval is the polling interval while waiting for quiescence.
	PollInterval = 50 * time.Millisecond
	// timeoutPerSplit is the additional time allowed per split, because splits run sequentially
	// over a lossy network.
	timeoutPerSplit = 2 * time.Second
)

// SplitLimit returns the time allowed for n initial splits, made in batches or one at a time.
func SplitLimit(n int, batched bool) time.Duration {
	if batched {
		return Timeout
	}
	return Timeout + time.Duration(n)*timeoutPerSplit
}

// NotReady returns the error for a new cluster that has not become quiescent within Timeout. It
// wraps the given cause.
func NotReady(cause error) error {
	return fmt.Errorf("cluster: not ready after %v: %w", Timeout, cause)
}

// SplitAt splits regions at the sorted keys, within limit. If batched is true, the keys must be in
// one region, and each request carries as many of them as possible.
func SplitAt(p world.Proc, pds []world.Addr, keys [][]byte, batched bool, limit time.Duration) error {
	end := p.Now().Add(limit)
	cl := kvclient.New(p, pds, kvclient.Options{OpTimeout: Timeout})
	for len(keys) > 0 {
		r, _, err := cl.LocateRegion(keys[0])
		if err != nil {
			return fmt.Errorf("cluster: split at %q: %w", keys[0], err)
		}
		batch := keys[:1]
		if batched {
			batch = keys[:min(len(keys), region.SplitKeysMax)]
		}
		if string(r.GetStartKey()) == string(keys[0]) {
			keys = keys[len(batch):] // a batch split is atomic
			continue
		}
		// After a batch, the original region is the last part, which contains the remaining keys.
		// The next iteration checks the outcome.
		_, err = cl.BatchSplit(batch, batched)
		if p.Now() >= end {
			return fmt.Errorf("cluster: split at %q timed out after %v (last error: %v)", keys[0], limit, err)
		}
		if err != nil || !batched {
			p.Sleep(splitPause)
		}
	}
	return nil
}

// splitPause is the time allowed for a split to reach PD before the next check.
const splitPause = 20 * time.Millisecond
