package tikvrpc

import (
	"slices"
	"sort"
	"sync"        //tidy:sync a real server runs its calls in goroutines
	"sync/atomic" //tidy:sync a real server runs its calls in goroutines
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

// A release wakes one waiter. TiKV wakes all others 20 ms later, which here would cost a log entry
// for each. Further waiters are therefore woken only while the key stays free.

const (
	// keyWaitersMax is the maximum number of calls that wait for one key. It leaves half of a
	// stream's calls to the transactions that can release the lock.
	keyWaitersMax = 2048
	// storeWaitersMax is the maximum number of calls that wait in one store.
	storeWaitersMax = 16 << 10
	// wakeUpDelayMin is the lower bound of lockQueue.wakeUpDelay. It equals TiKV's
	// wake-up-delay-duration.
	wakeUpDelayMin = 20 * time.Millisecond
	// wakeUpDelayMax is the upper bound. It is also how long a request in flight for a free key
	// postpones further wake-ups.
	wakeUpDelayMax = 250 * time.Millisecond
	// wakeUpDelayFactor is that delay as a multiple of the store's latency.
	wakeUpDelayFactor = 3
	// probeInterval is the time without news of a lock after which its first waiter reads it. That
	// detects changes of the region, and releases that did not pass through this server.
	probeInterval = 50 * time.Millisecond
)

// lockQueues orders the calls that wait for locks, by key. It learns of locks from the responses
// that pass through the server. It only decides when a call tries again, so a wrong or lost queue
// costs time but never safety. The zero value is ready to use, and no method blocks.
type lockQueues struct {
	// count is the number of waiters. While it is zero, responses need not take mu.
	count atomic.Int64
	// mu guards byKey, and all queues and waiters.
	mu sync.Mutex
	// byKey holds the queues that are not empty.
	byKey map[string]*lockQueue
}

// lockQueue holds the calls that wait for one key.
type lockQueue struct {
	key string
	// waiters is sorted by start timestamp, as in TiKV, so a transaction that retries keeps its
	// position.
	waiters []*waiter
	// holder is the start timestamp of the transaction that has the lock, or 0 if the key is free.
	holder uint64
	// changed is the time at which holder last changed.
	changed time.Time
	// due is the time of the next probe or, if the key is free, of the next wake-up. The first
	// waiter keeps the timer.
	due time.Time
	// wakeUps is the number of waiters to wake next. It doubles while the key stays free, since
	// woken transactions need not return.
	wakeUps int
	// wakeUpDelay is the time that a woken transaction has to request the lock again, before more
	// waiters are woken. It follows the store's latency, so that an overloaded cluster wakes no
	// herd.
	wakeUpDelay time.Duration
}

// waiter is a call in a lockQueue.
type waiter struct {
	// txn is the start timestamp of the waiting transaction.
	txn uint64
	// signal is notified when the waiter must call poll.
	signal Signal
	queue  *lockQueue
	state  waitState
	// followsHolder is set if signal must also be notified when the holder next changes.
	followsHolder bool
}

// waitState is the state of a waiter. It is in its queue only while it is waiting.
type waitState uint8

const (
	waiting waitState = iota
	// woken means that the lock was released, and that it is the waiter's turn.
	woken
	// dismissed means that the wait has ended for another reason, which a new attempt reveals.
	dismissed
)

// waitStatus is the result of poll.
type waitStatus struct {
	state waitState
	// holder and changed are those of the queue.
	holder  uint64
	changed time.Time
	// due is the time at which the first waiter must poll again. It is zero for the others.
	due time.Time
	// mustProbe is set if the waiter must read the lock, and pass the result to correct.
	mustProbe bool
}

// join adds a waiter for a lock that the store has just reported, in response to a request from the
// time sent. It returns nil if there are too many waiters.
func (qs *lockQueues) join(txn uint64, lock *kvrpcpb.LockInfo, signal Signal, sent, now time.Time) *waiter {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := qs.byKey[string(lock.GetKey())]
	if q == nil {
		q = &lockQueue{key: string(lock.GetKey())}
	}
	q.wakeUpDelay = min(max(wakeUpDelayFactor*now.Sub(sent), wakeUpDelayMin), wakeUpDelayMax)
	qs.setHolder(q, lock.GetLockVersion(), now)
	if len(q.waiters) >= keyWaitersMax || qs.count.Load() >= storeWaitersMax {
		return nil
	}

	w := &waiter{txn: txn, signal: signal, queue: q}
	position := sort.Search(len(q.waiters), func(i int) bool { return q.waiters[i].txn > txn })
	q.waiters = slices.Insert(q.waiters, position, w)
	qs.count.Add(1)
	if qs.byKey == nil {
		qs.byKey = map[string]*lockQueue{}
	}
	qs.byKey[q.key] = q
	return w
}

// leave removes a waiter from its queue, unless its wait has already ended.
func (qs *lockQueues) leave(w *waiter) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if w.state == waiting {
		i := slices.Index(w.queue.waiters, w)
		qs.remove(w.queue, i, i+1, dismissed)
	}
}

// poll returns the status of a waiter. For the first waiter, it also starts the work that is due.
// It sets the waiter's followsHolder.
func (qs *lockQueues) poll(w *waiter, followsHolder bool, now time.Time) waitStatus {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q := w.queue
	w.followsHolder = followsHolder
	status := waitStatus{holder: q.holder, changed: q.changed}
	if w.state == waiting && q.waiters[0] == w {
		switch {
		case now.Before(q.due):
		case q.holder == 0:
			qs.wake(q, now)
		default:
			status.mustProbe = true
			q.due = now.Add(probeInterval)
		}
		status.due = q.due
	}
	status.state = w.state
	return status
}

// correct records the holder that a probe has found, or 0. It does nothing if the queue no longer
// has the holder that it had before the probe.
func (qs *lockQueues) correct(q *lockQueue, before, found uint64, now time.Time) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if q.holder == before {
		qs.setHolder(q, found, now)
	}
}

// dismiss ends all waits in a queue.
func (qs *lockQueues) dismiss(q *lockQueue) {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	qs.remove(q, 0, len(q.waiters), dismissed)
}

// claim postpones the wake-ups for the free keys of a request that is about to be sent.
func (qs *lockQueues) claim(req *kvrpcpb.PessimisticLockRequest, now time.Time) {
	qs.forEachQueue(req, func(q *lockQueue) {
		if q.holder == 0 {
			q.due = now.Add(wakeUpDelayMax)
		}
	})
}

// isEmpty reports whether no call waits.
func (qs *lockQueues) isEmpty() bool { return qs.count.Load() == 0 }

// observe updates the queues of a call's keys with the store's response.
func (qs *lockQueues) observe(call wire.Call, resp *ordealpb.Response, now time.Time) {
	if mvcc.IsRead(call) {
		return
	}
	regionErr, _, _ := wire.Errors(call, resp)
	body := resp.GetTxn()
	qs.forEachQueue(call, func(q *lockQueue) {
		switch r := call.(type) {
		case *kvrpcpb.PessimisticLockRequest:
			keyErrs := body.GetPessimisticLock().GetErrors()
			switch {
			case regionErr == nil && len(keyErrs) == 0:
				qs.setHolder(q, r.GetStartVersion(), now)
			case q.holder != 0:
			case len(keyErrs) > 0 && keyErrs[0].GetConflict() != nil:
				q.schedule(now.Add(q.wakeUpDelay)) // the transaction is likely to retry
			default:
				q.schedule(now)
			}
		case *kvrpcpb.PrewriteRequest:
			if q.holder == r.GetStartVersion() && body.GetPrewrite().GetOnePcCommitTs() != 0 {
				qs.setHolder(q, 0, now)
			}
		case *kvrpcpb.CommitRequest:
			if q.holder == r.GetStartVersion() && regionErr == nil && body.GetCommit().GetError() == nil {
				qs.setHolder(q, 0, now)
			}
		default:
			// Any other command may have released the lock, so probe it now.
			if q.holder != 0 {
				q.schedule(now)
			}
		}
	})
}

// forEachQueue calls f, with mu held, for the queue of each key of a call that has one.
func (qs *lockQueues) forEachQueue(call proto.Message, f func(*lockQueue)) {
	if qs.isEmpty() {
		return
	}
	keys := mvcc.Keys(call)
	qs.mu.Lock()
	defer qs.mu.Unlock()
	for _, key := range keys {
		if q := qs.byKey[string(key)]; q != nil {
			f(q)
		}
	}
}

// setHolder records the transaction that holds a lock. If that is 0, it wakes the first waiter. The
// caller must hold mu.
func (qs *lockQueues) setHolder(q *lockQueue, holder uint64, now time.Time) {
	if q.holder == holder {
		return
	}
	q.holder = holder
	q.changed = now
	for _, w := range q.waiters {
		if w.followsHolder || w.txn == holder {
			w.signal.Notify()
		}
	}
	if holder != 0 {
		q.schedule(now.Add(probeInterval))
		return
	}
	q.wakeUps = 1
	qs.wake(q, now)
}

// wake ends the next waits for a free key. The caller must hold mu.
func (qs *lockQueues) wake(q *lockQueue, now time.Time) {
	n := min(q.wakeUps, len(q.waiters))
	q.wakeUps = 2 * n
	q.due = now.Add(q.wakeUpDelay)
	qs.remove(q, 0, n, woken)
}

// remove ends the waits of q.waiters[from:to] with the given state. The caller must hold mu.
func (qs *lockQueues) remove(q *lockQueue, from, to int, state waitState) {
	if from == to {
		return // q may be empty, and its key may have a new queue
	}
	for _, w := range q.waiters[from:to] {
		w.state = state
		w.signal.Notify()
	}
	q.waiters = slices.Delete(q.waiters, from, to)
	qs.count.Add(int64(from - to))
	if len(q.waiters) == 0 {
		delete(qs.byKey, q.key)
	} else if from == 0 {
		q.waiters[0].signal.Notify() // it takes over the timer
	}
}

// schedule sets the time of the next probe or wake-up.
func (q *lockQueue) schedule(due time.Time) {
	if due.Before(q.due) && len(q.waiters) > 0 {
		q.waiters[0].signal.Notify()
	}
	q.due = due
}
