package checks

import (
	"cmp"
	"time"

	"ordeal/cluster/simtest/internal/state"
	"ordeal/internal/phrase"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// Transactions runs the background work that only a transactional cluster has: garbage collection
// and the expiry of locks.
type Transactions struct {
	state.Script
	// clients supplies the deadlines of the garbage collector's calls.
	clients *Clients
	// LastRead is the highest timestamp of a transactional read. It stays 0 unless the plan has the
	// step late-commits.
	LastRead uint64
}

var checkTimestampsAdvance = state.NewCheck("PD's timestamps stall",
	"Timestamps track the clock, so that locks expire.")

const (
	// TxnInterruptionGap is the typical time between two interruptions of clients. It is short
	// because transactions have many more steps than raw operations.
	TxnInterruptionGap = 150 * time.Millisecond
	// LockTTLMax exceeds the lock TTL of every client.
	LockTTLMax = 5 * time.Second
	// TimestampStallMax is how long PD's timestamps may stall. Each leader change can add several
	// seconds.
	TimestampStallMax = 120 * time.Second
)

// AwaitLocks waits for the locks of crashed clients to expire. Lock expiry is based on PD's
// timestamps. Each new PD leader starts above all timestamps that its predecessor may have
// allocated, so its timestamps stay ahead of the clock until the clock catches up.
func (tx *Transactions) AwaitLocks() {
	passed := time.Duration(0)
	tx.Do("locks", TimestampStallMax, func(p world.Proc) {
		cl := tx.Cluster.Client(p)
		var first uint64
		end := p.Now().Add(TimestampStallMax)
		for passed <= LockTTLMax && p.Now() < end {
			now, err := cl.Timestamp()
			if err == nil {
				first = cmp.Or(first, now)
				passed = kvclient.Elapsed(first, now)
			}
			p.Sleep(state.ProbePause)
		}
	})
	tx.CountChecks(checkTimestampsAdvance, 1)
	if passed <= LockTTLMax {
		tx.Violate(checkTimestampsAdvance, "PD's timestamps advanced by only %v in %v", passed, TimestampStallMax)
	}
}

var checkReadBack = state.NewCheck("latest read misses a committed write",
	"A read at the maximum timestamp sees a committed write, even if its key is still locked.")

// CheckReadBack implements workloadkv.TxnKV.OnReadBack.
func (tx *Transactions) CheckReadBack(key []byte, missed bool) {
	tx.CountChecks(checkReadBack, 1)
	if missed {
		tx.Violate(checkReadBack, "a read of %q at the maximum timestamp has missed a committed write",
			phrase.Key(key))
	}
}
