package workloads

import (
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/workloads/internal/padding"
	"ordeal/world"
)

const (
	// revisionKeysMax is the maximum size of the group of keys that the clients share.
	revisionKeysMax = 8
	// revisionRotateAfter is the number of requests after which a new group replaces the old one.
	revisionRotateAfter = 1000
	// revisionPastLog bounds the distance of a requested revision from the latest: it is less than
	// 2^revisionPastLog.
	revisionPastLog = 10
	// revisionBusyMax bounds the time for which the clients write between two idle phases.
	revisionBusyMax = 300 * time.Millisecond
	// revisionIdleMax bounds an idle phase, in which the clients only read and compact. A write
	// would hide damage to the last change.
	revisionIdleMax = 2 * time.Second
	// revisionIdleThink is the longest pause between two requests of a client in an idle phase.
	revisionIdleThink = 40 * time.Millisecond
)

// The choices that are the same in all runs. The names that end in Pct are percentages.
const (
	// revisionWritePct applies to the single steps of a client that may write. In a branch of a
	// transaction, it is the chance of each further write.
	revisionWritePct = 60
	// revisionBranchReadPct is the chance of each further read in a branch.
	revisionBranchReadPct = 40
	// revisionRevokePct applies to the requests of a client whose lease has keys.
	revisionRevokePct = 10
	// revisionConditionsMax is the maximum number of conditions of a transaction.
	revisionConditionsMax = 2

	// These are the chances of the fields of RequestStep with the same names.
	revisionPhysicalPct  = 50
	revisionPreviousPct  = 30
	revisionKeysOnlyPct  = 10
	revisionCountOnlyPct = 10
	revisionDescendPct   = 20
)

type revisionRun struct {
	// The mix of the run. Any feature may be absent, so that a frequent bug does not fail every run
	// (swarm testing).

	// deletePct is the percentage of writes that are deletes.
	deletePct int
	// rangePct is the percentage of reads and deletes that cover a range.
	rangePct int
	// txnPct is the percentage of reads and writes that are sent as a transaction instead.
	txnPct int
	// pastPct is the percentage of single reads that request a revision.
	pastPct int
	// txnPastPct is pastPct for the reads of a transaction.
	txnPastPct int
	// compactPct is the percentage of requests that are compactions.
	compactPct int
	// leasePct is the percentage of puts that attach the client's lease.
	leasePct int
	// localPct is the percentage of single reads that are local.
	localPct  int
	groupSize int
	// idleMax is the longest idle phase, or 0 if there are none.
	idleMax time.Duration

	// idle is set during an idle phase.
	idle bool
	// phaseEnd is the end of the current busy or idle phase.
	phaseEnd world.Time
	// latest is the highest revision in any response.
	latest int64
	// deleted is the revision of the last delete.
	deleted int64
	// seen holds the last entry that was read of each key. It is used only for lookups.
	seen map[string]checker.Condition
}

type revisionClient struct {
	*Ctx
	*revisionRun
	// keys is the current group, in ascending order.
	keys []string
	// lease is the client's lease, or 0.
	lease int64
	// leased lists the keys that may have that lease.
	leased []string
	puts   int
}

// revisions sends requests whose fields are all chosen at random: transactions, reads of ranges at
// any revision, leases and compactions. Each seed uses a subset of them. One order of the requests
// must explain all responses and their revisions. A request that is refused because its revision
// was compacted is not checked, since faults compact too.
func revisions(c *Ctx) {
	if c.Keys.revisions == nil {
		c.Keys.revisions = newRevisionRun(c)
	}
	r := &revisionClient{Ctx: c, revisionRun: c.Keys.revisions}
	c.loop(r.step)
}

func newRevisionRun(c *Ctx) *revisionRun {
	// enabled returns 0 in one of odds runs, and otherwise 1. It is a factor that omits a feature.
	enabled := func(odds int) int { return min(1, c.Rand.IntN(odds)) }
	// share returns 0 in one of four runs, and otherwise a percentage from 1 to limit.
	share := func(limit int) int { return enabled(4) * (1 + c.Rand.IntN(limit)) }
	return &revisionRun{
		deletePct:  share(70),
		rangePct:   share(60),
		txnPct:     share(50),
		pastPct:    share(50),
		txnPastPct: enabled(4) * share(50),
		compactPct: share(6),
		leasePct:   enabled(2) * share(40),
		localPct:   share(30),
		groupSize:  1 + c.Rand.IntN(revisionKeysMax),
		idleMax:    time.Duration(enabled(2)) * c.randomDuration(revisionIdleMax),
		latest:     1,
		seen:       map[string]checker.Condition{},
	}
}

// finalRevision reads a key with its revision and version.
func finalRevision(c *Ctx, key string) bool {
	_, err := c.execute(Request{Then: []RequestStep{{Kind: checker.Get, Key: key}}}, nil)
	return err == nil
}

// maybeSwitchPhase alternates between busy and idle phases, if the run has idle phases.
func (r *revisionClient) maybeSwitchPhase() {
	now := r.Proc.Now()
	if r.idleMax <= 0 || now < r.phaseEnd {
		return
	}
	r.idle = !r.idle
	length := r.randomDuration(revisionBusyMax)
	if r.idle {
		length = r.randomDuration(r.idleMax)
	}
	r.phaseEnd = now.Add(length)
}

// step sends one request. It records the revisions, entries and lease of the response, from which
// later requests are generated.
func (r *revisionClient) step() {
	r.maybeSwitchPhase()
	if r.idle {
		r.Proc.Sleep(r.randomDuration(revisionIdleThink))
	}

	generation, _ := r.Keys.advance(0 /* slot */, 1 /* slots */, revisionRotateAfter)
	r.keys = r.keys[:0]
	for i := range r.groupSize {
		r.keys = append(r.keys, fmt.Sprintf("m/%d/%d", generation, i))
	}
	mayWrite := !r.idle && !r.isReadOnly()
	req := r.generate(mayWrite)
	keys := r.keys
	if req.Then[0].Kind == Revoke {
		keys = r.leased
		r.lease = 0
		r.leased = nil
	}
	resp, err := r.execute(req, keys)
	if err == nil {
		r.observe(req, resp)
	}
}

// observe updates the shared state and the client's lease from a successful request.
func (r *revisionClient) observe(req Request, resp Response) {
	r.latest = max(r.latest, resp.Revision)
	steps := req.Then
	if resp.TookElse {
		steps = req.Else
	}
	for i, s := range steps {
		if s.Kind == Grant {
			r.lease = s.Lease
		} else if s.Kind == Revoke || (s.Kind == checker.Delete && resp.Results[i].Count > 0) {
			r.deleted = resp.Revision
		}
		for _, e := range resp.Results[i].Entries {
			r.seen[e.Key] = e.Condition
		}
	}
}

// generate returns a random request, which changes keys only if mayWrite is set.
func (r *revisionClient) generate(mayWrite bool) Request {
	var s RequestStep
	switch {
	case !r.isReadOnly() && r.percent(r.compactPct):
		s = RequestStep{Kind: checker.Compact, Revision: r.randomRevision(), Physical: r.percent(revisionPhysicalPct)}
	case mayWrite && r.leasePct > 0 && r.lease == 0:
		// The high bits keep the leases of different clients apart, and the ID from being 0.
		s = RequestStep{Kind: Grant, Lease: int64(r.ID+1)<<32 + r.Rand.Int64N(1<<32)}
	case mayWrite && len(r.leased) > 0 && r.percent(revisionRevokePct):
		s = RequestStep{Kind: Revoke, Lease: r.lease}
	case r.percent(r.txnPct):
		return r.transaction(mayWrite)
	case mayWrite && r.percent(revisionWritePct):
		s = r.randomWrite(r.keys)
	default:
		s = r.randomRead(r.pastPct)
		s.Local = r.percent(r.localPct)
	}
	return Request{Then: []RequestStep{s}}
}

// transaction returns a random transaction, which changes keys only if mayWrite is set.
func (r *revisionClient) transaction(mayWrite bool) Request {
	txn := Request{Txn: true}
	txn.Then = r.branch(mayWrite)
	txn.Else = r.branch(mayWrite)
	for range r.Rand.IntN(revisionConditionsMax + 1) {
		key := xrand.Pick(r.Rand, r.keys...)
		last := r.seen[key]
		condition := xrand.Pick(r.Rand,
			checker.Condition{Modified: last.Modified},
			checker.Condition{Version: last.Version},
			checker.Condition{}, // the key is absent
		)
		txn.If = append(txn.If, Entry{KV: checker.KV{Key: key}, Condition: condition})
	}
	return txn
}

// branch returns the steps of one branch of a transaction. It is never empty, since etcd evaluates
// a transaction without steps locally. The adapter's generated calls report that known failure.
func (r *revisionClient) branch(mayWrite bool) (steps []RequestStep) {
	for len(steps) == 0 {
		// Each write gets its own part of the keys, so that the writes are disjoint.
		rest := r.keys
		for mayWrite && len(rest) > 0 && r.percent(revisionWritePct) {
			n := 1 + r.Rand.IntN(len(rest))
			steps = append(steps, r.randomWrite(rest[:n]))
			rest = rest[n:]
		}
		for r.percent(revisionBranchReadPct) {
			// A read goes before or after all writes.
			index := xrand.Pick(r.Rand, 0, len(steps))
			read := r.randomRead(r.txnPastPct)
			steps = slices.Insert(steps, index, read)
		}
	}
	return steps
}

// target returns a step on one of keys, or on a range of them.
func (r *revisionClient) target(kind checker.OpKind, keys []string) RequestStep {
	keys = keys[r.Rand.IntN(len(keys)):]
	s := RequestStep{Kind: kind, Key: keys[0]}
	if kind != checker.Put && r.percent(r.rangePct) {
		s.End = xrand.Pick(r.Rand, keys...) + "~" // includes that key
	}
	return s
}

// randomWrite returns a put or a delete that changes only the given keys.
func (r *revisionClient) randomWrite(keys []string) (s RequestStep) {
	if r.percent(r.deletePct) {
		s = r.target(checker.Delete, keys)
	} else {
		// A request may hold several puts, so the operation count alone is not unique.
		r.puts++
		s = r.target(checker.Put, keys)
		s.Value = padding.Pad(fmt.Sprintf("c%d-%d", r.ID, r.puts), r.Knobs.ValueMin)
		if r.lease != 0 && r.percent(r.leasePct) {
			s.Lease = r.lease
			if !slices.Contains(r.leased, s.Key) {
				r.leased = append(r.leased, s.Key)
			}
		}
	}
	s.Previous = r.percent(revisionPreviousPct)
	return s
}

// randomRead returns a read, which requests a revision in pastPct percent of the cases.
func (r *revisionClient) randomRead(pastPct int) RequestStep {
	s := r.target(checker.Get, r.keys)
	s.KeysOnly = r.percent(revisionKeysOnlyPct)
	s.CountOnly = r.percent(revisionCountOnlyPct)
	if s.End != "" {
		limited := r.Rand.IntN(2) == 1
		limit := r.Rand.IntN(len(r.keys) + 1)
		if limited {
			s.Limit = int64(limit)
		}
		s.Descend = r.percent(revisionDescendPct)
	}
	if r.percent(pastPct) {
		s.Revision = r.randomRevision()
	}
	return s
}

// randomRevision returns the latest revision, that of the last delete, or one near either. The
// result may be compacted or in the future.
func (r *revisionClient) randomRevision() int64 {
	bits := r.Rand.IntN(revisionPastLog + 1)
	distance := r.Rand.Int64N(1 << bits)
	past := r.latest - distance
	future := r.latest + 1 + distance
	revision := xrand.Pick(r.Rand, r.latest, r.latest, r.deleted, r.deleted-1, past, past, future)
	return max(1, revision)
}
