package kvclient

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/world"
)

// failure describes a failed attempt.
type failure struct {
	cause *failureCause
	err   error
	// entry is the region to which the request was sent, or nil.
	entry *entry
	// waitMin is the backoff that the store requested.
	waitMin time.Duration
	// version is the highest version of the regions that the response has named, or 0.
	version uint64
	// deposed is set if a PD member lost its leadership during the request, so the outcome is
	// unknown.
	deposed bool
	// refusal is the message of PD's error, or "".
	refusal string
	// notFound is set if PD does not know the store or member.
	notFound bool
}

// rejection is the reason for which a store has called a request invalid.
type rejection string

func (r rejection) Error() string { return "rejected: " + string(r) }

// Is makes a call of the API that the cluster lacks an ErrInvalid. Other rejections may depend on the data.
func (r rejection) Is(target error) bool {
	return target == ErrInvalid && strings.Contains(string(r), region.OtherAPI)
}

// refusal is PD's reason for refusing a request, which had no effect.
type refusal string

func (r refusal) Error() string { return "refused: " + string(r) }
func (r refusal) Unwrap() error { return ErrNotExecuted }

// op is one operation with all its attempts.
type op struct {
	c     *Client
	class opClass
	// label names the operation in errors.
	label string
	// key follows the label in errors, as in: get "a".
	key   []byte
	start world.Time
	// deadline is the time at which the operation fails. A transaction may extend it.
	deadline world.Time
	// attempts counts the attempts of all parts.
	attempts int
	// parts counts the calls of beginPart, such as one for each page of a scan.
	parts int
	// isRetry is set once an attempt of the current part has failed.
	isRetry bool
	// immediateRetries counts the current part's retries without backoff.
	immediateRetries int
	// notFound counts the current part's RegionNotFound errors.
	notFound int
	// version is the highest failure.version in the current call of run.
	version uint64
	// backoff is the next delay, before jitter.
	backoff time.Duration
	// replica is the peer that this attempt uses instead of the leader, or nil.
	replica *metapb.Peer
	// replicas counts such attempts in the current part.
	replicas int
	// indeterminate is set if an earlier attempt of a retried request may have taken effect, or may
	// still do so.
	indeterminate bool
	// traced describes the current attempt for Options.Tracer.
	traced Attempt
}

// busyTriesMax is the number of consecutive busy errors after which another peer is tried. A store
// with a stalled disk stays busy and never learns of a new leader. Likewise, a frozen leader that
// receives no messages never learns that its merge has ended. The errors are counted across
// operations, because a single operation may time out before reaching the limit.
const busyTriesMax = 8

// notFoundMax is the number of times that an operation queries PD again after RegionNotFound. It
// then tries the other peers, because a new PD leader may return a removed peer until the region's
// next heartbeat, which a hibernating region sends only once a minute.
const notFoundMax = 3

// newOp starts an operation, whose timeout runs from now. label and key appear in its errors.
func (c *Client) newOp(cl opClass, label string, key []byte) *op {
	c.last = &op{
		c:        c,
		class:    cl,
		label:    label,
		key:      key,
		start:    c.p.Now(),
		deadline: c.deadline(),
		backoff:  c.opts.BackoffMin,
	}
	return c.last
}

// deadline returns the time at which an operation that starts now fails.
func (c *Client) deadline() world.Time {
	if c.end != 0 {
		return c.end
	}
	return c.p.Now().Add(cmp.Or(c.patience, c.opts.OpTimeout))
}

// sendToKey sends a call to the region that contains key until it succeeds or the operation fails.
// build creates the call for each attempt from the current cache entry.
func (o *op) sendToKey(key []byte, build func(*entry) wire.Call) (*ordealpb.Response, error) {
	var resp *ordealpb.Response
	err := o.run(func() *failure {
		e, f := o.locate(key)
		if f != nil {
			return f
		}
		resp, f = o.send(e, build(e))
		return f
	})
	return resp, err
}

// run calls attempt until it succeeds, the retry policy gives up, or the operation times out. It is
// the client's only retry loop.
func (o *op) run(attempt func() *failure) error {
	var last *failure
	o.version = 0
	o.beginPart()
	for {
		if left := o.remaining(); left < o.c.attemptMin() {
			if last == nil {
				// An earlier part has used up the time, or the process has not run since newOp.
				last = outOfTimeFailure(left)
			}
			return o.finalError(ErrNotExecuted, last)
		}
		f := o.try(attempt, last == nil)
		if f == nil {
			o.isRetry = false
			return nil
		}

		last = f
		o.isRetry = true
		act := f.cause.actions[o.class]
		if f.cause == regionNotFound {
			o.notFound++
			if o.notFound > notFoundMax {
				act = nextPeer
			}
		}
		// The failure of a random replica is no reason to give up on the cached leader.
		if o.replica == nil || act != nextPeer {
			o.updateRoute(act, f.entry)
		}
		if o.replica == nil && f.entry != nil {
			o.countBusy(f)
		}
		switch act {
		case giveUp:
			return o.finalError(ErrNotExecuted, f)
		case unknown:
			return o.finalError(ErrOutcomeUnknown, f)
		case retryNow:
			if f.version > o.version {
				o.version = f.version
				o.beginPart() // versions only grow, so this cannot become a busy loop
				continue
			}
			if o.immediateRetries < o.c.opts.ImmediateRetriesMax {
				o.immediateRetries++
				continue
			}
		}
		o.sleepBackoff(f.waitMin)
	}
}

// beginPart starts the attempts on another region, or on a newer state of one, without a backoff.
func (o *op) beginPart() {
	o.parts++
	o.immediateRetries = 0
	o.replicas = 0
	o.notFound = 0
	o.backoff = o.c.opts.BackoffMin
}

// countBusy switches to another peer after too many consecutive busy errors.
func (o *op) countBusy(f *failure) {
	isBusy := f.cause == serverIsBusy || f.cause == proposalInMergingMode
	if o.c.routes.countBusy(f.entry, isBusy) == busyTriesMax {
		o.updateRoute(nextPeer, f.entry)
	}
}

// updateRoute updates the cached region after a failed attempt.
func (o *op) updateRoute(act retryAction, e *entry) {
	if e == nil {
		return
	}
	switch act {
	case refresh:
		o.c.routes.evict(e)
	case nextPeer, unknown:
		// Even if this operation ends here, the next one should avoid the unresponsive store.
		o.c.routes.switchPeer(e)
	}
}

func (o *op) remaining() time.Duration { return o.deadline.Sub(o.c.p.Now()) }

// sleepBackoff backs off before the next attempt, and lengthens the next delay. It sleeps for at
// least minDelay, but no longer than BackoffMax and not past the deadline.
func (o *op) sleepBackoff(minDelay time.Duration) {
	jitter := time.Duration(o.c.p.Rand().Int64N(int64(o.backoff/2) + 1))
	delay := max(o.backoff-jitter, minDelay)
	o.backoff = min(nextBackoff(o.backoff), o.c.opts.BackoffMax)
	o.c.p.Sleep(min(delay, o.c.opts.BackoffMax, max(o.remaining(), 0)))
}

// nextBackoff returns the delay that follows d. A request notices the end of a pause only after its
// current delay, so faster growth would lengthen short pauses by more.
func nextBackoff(d time.Duration) time.Duration { return d + (d+1)/2 }

// callTimeout returns the timeout for the next request, or a failure if earlier requests of the
// attempt have left too little time.
func (o *op) callTimeout() (time.Duration, *failure) {
	d := min(o.c.opts.CallTimeout, o.remaining())
	if d < o.c.attemptMin() {
		return 0, outOfTimeFailure(d)
	}
	return d, nil
}

func outOfTimeFailure(left time.Duration) *failure {
	return &failure{cause: outOfTime, err: fmt.Errorf("only %v left for the next request", max(left, 0))}
}

// finalError returns the error with which the operation fails. It wraps the last failure and
// sentinel, which is ErrNotExecuted or ErrOutcomeUnknown. If an earlier attempt may have taken
// effect, the outcome is unknown regardless of sentinel.
func (o *op) finalError(sentinel error, last *failure) error {
	label := o.label
	if len(o.key) > 0 {
		label += " " + region.FormatKey(o.key)
	}
	if o.indeterminate {
		sentinel = ErrOutcomeUnknown
	}
	if last.cause == pdRejected && last.refusal != "" && !o.indeterminate {
		return fmt.Errorf("%s: %w", label, refusal(last.refusal))
	}
	if last.cause == pdRejected {
		return fmt.Errorf("%s: %w: %w", label, sentinel, last.err)
	}
	return fmt.Errorf("%s: %w after %d attempts in %v; last error: %w", label, sentinel, o.attempts,
		o.c.p.Now().Sub(o.start), last.err)
}

// readsFromLeaders reports whether the client's reads go only to the leaders.
func (o *op) readsFromLeaders() bool { return o.c.follower == 0 && o.c.opts.ReadFrom != AnyReplica }

// context returns the request context for e. It addresses the leader or, for an AnyReplica read, a
// random peer.
func (o *op) context(e *entry) *kvrpcpb.Context {
	ctx := e.context()
	peers := e.region.GetPeers()
	o.replica = nil
	if o.class == readOp && o.c.follower == e.leader.GetStoreId() {
		ctx.ReplicaRead = true
		return ctx
	}
	anyReplica := o.class == readOp && o.c.opts.ReadFrom == AnyReplica
	if !anyReplica || o.replicas >= replicaTriesMax || len(peers) == 0 {
		return ctx
	}
	o.replicas++
	o.replica = peers[o.c.p.Rand().IntN(len(peers))]
	ctx.Peer = o.replica
	ctx.ReplicaRead = true
	return ctx
}

// send sends one request to e's leader, or to the replica that context chose.
func (o *op) send(e *entry, call wire.Call) (*ordealpb.Response, *failure) {
	storeID := e.leader.GetStoreId()
	if o.replica != nil {
		storeID = o.replica.GetStoreId()
	}
	addr, f := o.address(storeID)
	if f != nil {
		f.entry = e
		return nil, f
	}

	timeout, f := o.callTimeout()
	if f != nil {
		return nil, f
	}
	if o.class != readOp {
		// A write is not retried after a timeout, so it may wait longer for its response.
		timeout = max(timeout, min(cmp.Or(o.c.patience, o.c.opts.WriteTimeout), o.remaining()))
	}

	switch call.(type) {
	case *kvrpcpb.RawScanRequest, *kvrpcpb.DeleteRangeRequest:
		// Scans queue at a store, and a transactional range deletion reads its range. If they timed
		// out early and were retried, none would finish.
		if o.c.opts.isApplication {
			timeout = max(timeout, o.remaining()/2)
		}
	}

	lock, _ := call.(*kvrpcpb.PessimisticLockRequest)
	o.traced.To, o.traced.MayQueue = addr, lock.GetWaitTimeout() > 0
	resp, err := o.c.p.CallStore(addr, call, timeout)
	return o.receive(e, storeID, StoreCall{To: addr, Call: call, Response: resp, Err: err})
}

// receive classifies the result of a call to a store about e, and updates the caches.
func (o *op) receive(e *entry, storeID uint64, done StoreCall) (*ordealpb.Response, *failure) {
	call, resp, err := done.Call, done.Response, done.Err
	fail := func(c *failureCause, err error) (*ordealpb.Response, *failure) {
		err = fmt.Errorf("store %d at %s, region %d: %w", storeID, done.To, e.region.GetId(), err)
		return nil, &failure{cause: c, err: err, entry: e}
	}
	contact := o.c.addContact(e.region, storeID)
	o.c.routes.recordResponse(storeID, err == nil)
	if err != nil {
		return fail(transportCause(err), err)
	}

	regionErr, reason, ok := wire.Errors(call, resp)
	switch {
	case !ok:
		return fail(malformed, fmt.Errorf("unexpected response %T to request %T", wire.Inner(resp), call))
	case regionErr.GetRaftEntryTooLarge() != nil: // see region.Invalid
		return fail(raftEntryTooLarge, rejection(regionErr.GetMessage()))
	case regionErr != nil:
		learned := o.c.applyRegionError(e, storeID, regionErr)
		_, f := fail(regionCause(regionErr, learned), regionErrorToError(regionErr))
		for _, r := range regionErr.GetEpochNotMatch().GetCurrentRegions() {
			f.version = max(f.version, r.GetRegionEpoch().GetVersion())
		}
		f.waitMin = time.Duration(regionErr.GetServerIsBusy().GetBackoffMs()) * time.Millisecond
		return nil, f
	case reason != "":
		return fail(rejected, rejection(reason))
	}

	if o.replica == nil {
		o.c.routes.recordServed(e)
	}
	o.c.servedBy = storeID
	contact.Served = true
	return resp, nil
}

// applyRegionError updates the cache with the regions and the leader in a region error from
// storeID. It reports whether the next attempt will use another peer or epoch.
func (c *Client) applyRegionError(e *entry, storeID uint64, regionErr *errorpb.Error) bool {
	if hint := regionErr.GetNotLeader().GetLeader(); hint.GetStoreId() != 0 && hint.GetId() != e.leader.GetId() {
		c.routes.setLeader(e, hint)
		return true
	}
	if regionErr.GetStoreNotMatch() != nil {
		// Another store has taken over the cached address.
		c.routes.forgetStore(storeID)
	}
	current := regionErr.GetEpochNotMatch().GetCurrentRegions()
	inserted := c.cacheRegions(current, e.leader.GetStoreId())
	// Another client that shares the routes may have cached the same regions first.
	return inserted || (len(current) > 0 && c.routes.isSuperseded(e))
}

// cacheRegions caches regions returned by their leader on storeID. It reports whether any was new.
func (c *Client) cacheRegions(regions []*metapb.Region, storeID uint64) bool {
	inserted := false
	for _, r := range regions {
		if _, isNew := c.routes.insert(r, region.FindPeer(r, storeID)); isNew {
			inserted = true
		}
	}
	return inserted
}

// regionErrorToError converts a region error to an error.
func regionErrorToError(e *errorpb.Error) error {
	if e.GetMessage() != "" {
		return fmt.Errorf("rejected: %s", e.GetMessage())
	}
	// Do not format e: the protobuf text format differs between builds.
	return errors.New("rejected without a message")
}

// OpStats describes the requests made by one operation.
type OpStats struct {
	// Attempts is the total number of attempts.
	Attempts int
	// Parts is the number of sub-operations, such as the regions of a scan.
	Parts int
	Start world.Time
	Took  time.Duration
}

// LastOpStats returns the statistics of the most recent operation. Took is measured up to now, so
// call it right after the operation.
func (c *Client) LastOpStats() OpStats {
	o := c.last
	if o == nil {
		return OpStats{}
	}
	return OpStats{Attempts: o.attempts, Parts: o.parts, Start: o.start, Took: c.p.Now().Sub(o.start)}
}

// TriesMax returns an upper bound on the number of attempts that an operation with the given number
// of parts and duration makes, regardless of the errors it gets. A client that is redirected back
// and forth must not overload the stores. Each part may retry ImmediateRetriesMax times without
// backoff. After that, the delay grows up to BackoffMax, and jitter reduces each delay by up to
// half.
func (o Options) TriesMax(parts int, took time.Duration) int {
	o = o.withDefaults()
	perPart := 1 + o.ImmediateRetriesMax
	for delay := o.BackoffMin; delay < o.BackoffMax; delay = nextBackoff(delay) {
		perPart++
	}
	return parts*perPart + int(took/(o.BackoffMax/2)) + 1
}
