package server

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"ordeal/internal/xslices"
)

const (
	// shareDivisor limits a connection: it gets more bytes only while it holds less than
	// 1/shareDivisor of those that are free. One connection thus stops at a fifth of a pool, and
	// each further one leaves most of the rest. Switches share their buffers in this way; see
	// Choudhury and Hahne, "Dynamic Queue Length Thresholds for Shared-Memory Packet Switches".
	shareDivisor = 4
	// scarceDivisor makes a pool scarce if less than 1/scarceDivisor of it is free.
	scarceDivisor = 8
	// overtakeFactor bounds the preference for small claims. A claim that waits for n bytes is
	// overtaken only by those that arrive before the pool has granted overtakeFactor*n more.
	overtakeFactor = 256
)

// pool is one part of a node's budget, which all connections share. Its methods, and those of its
// accounts, are safe for concurrent use.
//
// Whether a claim is granted does not depend on its size, so the last one may exceed the capacity.
type pool struct {
	// capacity is in bytes, like all other amounts.
	capacity int
	// allowsOverdraft must be set if claims wait for more bytes while they hold some. They would
	// wait for each other, so one at a time may grow without limit.
	allowsOverdraft bool

	// mu guards the following fields, and those of the pool's accounts and waiters.
	mu sync.Mutex
	// used is the sum of the accounts.
	used int
	// granted is the total that waiters have received. It serves as the pool's clock.
	granted int64
	// blocked holds the accounts that have waiters. None of them is within its share.
	blocked []*account
	// growing holds the waiters that may receive the overdraft, sorted by their claims' tickets.
	growing []*waiter
	// lastTicket is the highest claim.ticket.
	lastTicket uint64
	// overdrawn is the claim that has the overdraft, or nil. It does not count in its account, so
	// that other claims can proceed.
	overdrawn *claim
}

// account is one connection's use of a pool.
type account struct {
	pool *pool
	// held is the sum of the account's claims.
	held int
	// waiters is sorted by rank.
	waiters []*waiter
	// blockedAt is the value of pool.granted since which the account has waited without a grant.
	blockedAt int64
	// lagging is set while the connection's client is too slow to use more bytes.
	lagging bool
}

// claim is the memory of one call or message in an account. It must not be used concurrently, nor
// copied unless it is empty.
type claim struct {
	// account may be nil while bytes is 0.
	account *account
	bytes   int
	// ticket keeps the claim's turn for the overdraft from its first wait on. It is 0 before.
	ticket uint64
}

// waiter is a claim that waits to grow.
type waiter struct {
	claim *claim
	// bytes is the size that the claim will have.
	bytes int
	// rank orders the waiters of an account. The lowest is served first.
	rank int64
	// done is closed when the claim has grown.
	done chan struct{}
}

// isWithinShare reports whether the account may receive more bytes. The caller must hold pool.mu.
func (a *account) isWithinShare() bool {
	return a.held*shareDivisor < a.pool.capacity-a.pool.used
}

// tryResize sets the size of the claim unless that requires waiting, and reports whether it did.
func (c *claim) tryResize(bytes int) bool {
	p := c.account.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tryResize(c, bytes)
}

// resize sets the size of the claim, and waits for that if necessary. It returns an error, and
// changes nothing, if ctx ends or the timeout passes first.
func (c *claim) resize(ctx context.Context, bytes int, timeout time.Duration) error {
	p := c.account.pool
	p.mu.Lock()
	if p.tryResize(c, bytes) {
		p.mu.Unlock()
		return nil
	}
	w := p.enqueue(c, bytes)
	p.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if c.bytes == bytes {
		return nil // it was granted meanwhile
	}
	p.dequeue(w)
	return ctx.Err()
}

// settle sets the final size of the claim without waiting, for memory that is in use already. The
// claim returns the overdraft if it fits into the pool.
func (c *claim) settle(bytes int) {
	p := c.account.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.overdrawn == c && bytes <= max(p.capacity-p.used, 0) {
		p.overdrawn = nil
		c.bytes = 0
	}
	p.set(c, bytes)
	p.serveWaiters()
}

// release empties the claim. It is idempotent.
func (c *claim) release() {
	if c.bytes > 0 {
		c.settle(0)
	}
}

// reset empties the claim, and assigns it to an account.
func (c *claim) reset(a *account) {
	c.release()
	c.account = a
}

// tryMove moves the claim to another account unless that requires waiting, and reports whether it
// did.
func (c *claim) tryMove(to *account) bool {
	moved := claim{account: to}
	if !moved.tryResize(c.bytes) {
		return false
	}
	c.reset(to)
	c.bytes = moved.bytes
	return true
}

// tryResize implements claim.tryResize. Like the following methods up to dequeue, it requires p.mu.
func (p *pool) tryResize(c *claim, bytes int) bool {
	switch {
	case bytes <= c.bytes:
		p.set(c, bytes)
		p.serveWaiters()
	case p.overdrawn == c || c.account.isWithinShare():
		p.set(c, bytes)
	case p.allowsOverdraft && p.overdrawn == nil && c.bytes > 0:
		p.overdraw(c)
		p.set(c, bytes)
		p.serveWaiters()
	default:
		return false
	}
	return true
}

// set changes the size of a claim, and the sums that include it.
func (p *pool) set(c *claim, bytes int) {
	if p.overdrawn != c {
		c.account.held += bytes - c.bytes
		p.used += bytes - c.bytes
	}
	c.bytes = bytes
}

// overdraw gives the overdraft to a claim, whose size the caller must then set.
func (p *pool) overdraw(c *claim) {
	p.set(c, 0)
	p.overdrawn = c
}

// serveWaiters grants all waiting claims that can be granted.
func (p *pool) serveWaiters() {
	if p.overdrawn == nil && len(p.growing) > 0 {
		p.overdraw(p.growing[0].claim)
		p.grant(p.growing[0])
	}
	for w := p.nextWaiter(); w != nil; w = p.nextWaiter() {
		p.grant(w)
	}
}

// nextWaiter returns the waiter to serve now, or nil. Accounts take turns, however many waiters
// they have.
func (p *pool) nextWaiter() (next *waiter) {
	if p.used >= p.capacity {
		return nil
	}
	var lowest int64
	for _, a := range p.blocked {
		rank := a.blockedAt + a.waiters[0].handicap()
		if a.isWithinShare() && (next == nil || rank < lowest) {
			next, lowest = a.waiters[0], rank
		}
	}
	return next
}

// handicap returns the time on the pool's clock for which later waiters may overtake w. A claim
// that holds bytes has none, since it must finish to return them.
func (w *waiter) handicap() int64 {
	if w.claim.bytes > 0 {
		return 0
	}
	return int64(w.bytes) * overtakeFactor
}

// grant resizes a waiter's claim, and wakes the waiter.
func (p *pool) grant(w *waiter) {
	p.granted += int64(w.bytes - w.claim.bytes)
	w.claim.account.blockedAt = p.granted
	p.set(w.claim, w.bytes)
	p.dequeue(w)
	close(w.done)
}

// enqueue adds a waiter for a claim.
func (p *pool) enqueue(c *claim, bytes int) *waiter {
	w := &waiter{claim: c, bytes: bytes, done: make(chan struct{})}
	w.rank = p.granted + w.handicap()
	a := c.account
	if len(a.waiters) == 0 {
		a.blockedAt = p.granted
		p.blocked = append(p.blocked, a)
	}
	position := sort.Search(len(a.waiters), func(i int) bool { return a.waiters[i].rank > w.rank })
	a.waiters = slices.Insert(a.waiters, position, w)
	if p.allowsOverdraft && c.bytes > 0 {
		if c.ticket == 0 {
			p.lastTicket++
			c.ticket = p.lastTicket
		}
		position = sort.Search(len(p.growing), func(i int) bool { return p.growing[i].claim.ticket > c.ticket })
		p.growing = slices.Insert(p.growing, position, w)
	}
	return w
}

// dequeue removes a waiter.
func (p *pool) dequeue(w *waiter) {
	a := w.claim.account
	a.waiters = without(a.waiters, w)
	p.growing = without(p.growing, w)
	if len(a.waiters) == 0 {
		p.blocked = without(p.blocked, a)
	}
}

// without removes an item from a slice, in place.
func without[T comparable](all []T, item T) []T {
	if i := slices.Index(all, item); i >= 0 {
		return slices.Delete(all, i, i+1)
	}
	return all
}

// usage returns the bytes of all claims, and the number of waiters.
func (p *pool) usage() (bytes, waiters int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	bytes = p.used
	if p.overdrawn != nil {
		bytes += p.overdrawn.bytes
	}
	return bytes, xslices.Sum(p.blocked, func(a *account) int { return len(a.waiters) })
}

// setLagging records whether the account's client is too slow to use more bytes.
func (a *account) setLagging(lagging bool) {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	a.lagging = lagging
}

// isOverdrawn reports whether a claim of the account has the overdraft.
func (a *account) isOverdrawn() bool {
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	return a.pool.overdrawn != nil && a.pool.overdrawn.account == a
}

// delaysOthers reports whether the account holds memory for which another one waits, which is not
// lagging.
func (a *account) delaysOthers() bool {
	p := a.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	isVictim := func(other *account) bool { return other != a && !other.lagging }
	isOverdrawn := p.overdrawn != nil && p.overdrawn.account == a
	if isOverdrawn && slices.ContainsFunc(p.growing, func(w *waiter) bool { return isVictim(w.claim.account) }) {
		return true
	}
	isScarce := p.capacity-p.used < p.capacity/scarceDivisor
	return isScarce && a.held > 0 && slices.ContainsFunc(p.blocked, isVictim)
}
