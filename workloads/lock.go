package workloads

import (
	"context"
	"fmt"
	"time"

	"ordeal/checker"
)

// The history of a lock records the period during which each client may rely on holding the lock:
// from a successful Lock until Unlock, or until the last successful renewal expires. If the system
// revokes a lease early, the history shows two clients holding the lock at once.

const (
	// lockTTL is the shortest lease that etcd grants.
	lockTTL = 2 * time.Second
	// lockValidity is how long a client relies on a lease. It is shorter than lockTTL to allow for
	// clocks that run at different speeds.
	lockValidity = lockTTL * 9 / 10
	// lockRenewEvery lets several renewals fail before a holder stops relying on its lease.
	lockRenewEvery = lockTTL / 5
	// lockShortMax bounds how long the first lock is held, so that it changes holders often.
	lockShortMax = 50 * time.Millisecond
	// lockLongMax bounds how long the other locks are held. It is long enough for faults to occur
	// in the meantime.
	lockLongMax = 12 * lockTTL
	// lockAbandonPct is the percentage of holders that let their lease expire, like a crashed
	// client.
	lockAbandonPct = 3
	// lockRetryMax bounds the pause after a lock was refused.
	lockRetryMax = 200 * time.Millisecond
	// lockClients is the number of clients per lock.
	lockClients = 2
	// locksMin ensures that there is a lock of either kind.
	locksMin = 2
)

// locks repeatedly acquires one of a few locks, renews its lease for a while, and releases it. At
// most one client may hold a lock, and each holder's fencing token must exceed all earlier ones.
//
// A lease lasts 2 s. A client relies on its lock for 1.8 s from the start of its last successful
// renewal, so a renewal must succeed only if it has extended the lease. A few holders never unlock, as
// if they had crashed. Their leases must expire, so a client must not renew them by itself. The history
// shows the end of such a lease as a release.
func locks(c *Ctx) {
	c.loop(func() {
		lock := c.Rand.IntN(max(locksMin, c.Clients/lockClients))
		holdMax := lockLongMax
		if lock == 0 {
			holdMax = lockShortMax
		}
		name := fmt.Sprint("lock-", lock)
		hold := c.randomDuration(holdMax)
		abandon := c.percent(lockAbandonPct)
		acquired := c.holdLock(name, hold, abandon)
		if !acquired {
			c.Proc.Sleep(c.randomDuration(lockRetryMax))
		}
	})
}

// finalLock checks that a lock can be taken after all faults.
func finalLock(c *Ctx, name string) bool { return c.holdLock(name, 0, false /* abandon */) }

// holdLock holds a lock for some time. It returns false if it did not get the lock. If abandon is
// set, it lets the lease expire instead of unlocking.
func (c *Ctx) holdLock(name string, hold time.Duration, abandon bool) bool {
	defer c.endCall(c.beginCall(Call{Kind: callLock, Key: name, For: hold, Abandon: abandon}))
	op := c.begin(checker.Op{Kind: checker.Acquire, Key: name})
	fence, err := request(c, writing, func(ctx context.Context, l Locks) (int64, error) {
		return l.Lock(ctx, name, lockTTL)
	})
	if err == nil && fence != 0 {
		op.Found = true
		op.Read = fmt.Sprint(fence)
	}
	// After an error the client does not rely on the lock, even if the system granted it.
	if !c.end(op, NoEffect(err)) {
		return false
	}

	renew := func(ctx context.Context, l Locks) error { return l.Renew(ctx, name, lockTTL) }
	// The system starts a lease at some time during the request, so count from the request's start.
	trusted := op.Invoke.Add(lockValidity)
	renewals := 0
	// The release is recorded in advance, for the moment at which the lease may run out. If the run ends
	// during the hold, the history must not claim that the client has relied on its lock forever.
	release := c.Rec.Begin(checker.Op{Kind: checker.Release, Key: name}, trusted)
	c.describeResponse(func() string {
		return fmt.Sprintf("acquired; %d renewals were acknowledged, so the lease was valid until at least %s",
			renewals, checker.Clock(trusted))
	})
	end := c.Proc.Now().Add(hold)
	for c.Proc.Now() < end && !c.mayBlockProbes() && !c.Stop() {
		c.Proc.Sleep(min(lockRenewEvery, end.Sub(c.Proc.Now())))
		began := c.Proc.Now()
		if began >= end {
			break
		}
		if err := write(c, renew); err == nil {
			trusted = began.Add(lockValidity)
			release.Invoke = trusted
			renewals++
		}
	}
	if abandon {
		c.Proc.Sleep(max(0, trusted.Sub(c.Proc.Now())))
	}

	// The release is backdated if the lease ran out before it, since the lock may have had another
	// holder since then.
	release.Invoke = min(trusted, c.Proc.Now())
	if !abandon {
		// If this fails, the lease frees the lock.
		_ = write(c, func(ctx context.Context, l Locks) error { return l.Unlock(ctx, name) })
	}
	c.end(release, nil)
	return true
}
