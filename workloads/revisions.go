package workloads

import (
	"fmt"
	"slices"
	"time"

	"ordeal/checker"
	"ordeal/world"
)

const (
	// The clients share a group of up to revisionKeysMax keys, which is replaced after
	// revisionRotateAfter requests.
	revisionKeysMax, revisionRotateAfter = 8, 1000
	// revisionPastLog bounds the distance of a requested revision from the latest: it is less than
	// 2^revisionPastLog.
	revisionPastLog = 10
	// In a run with idle phases, the clients write for up to revisionBusyMax, and then only read
	// and compact for up to revisionIdleMax. A later write would hide damage to the last change.
	revisionBusyMax, revisionIdleMax = 300 * time.Millisecond, 2 * time.Second
	// revisionIdleThink is the longest pause between two requests of a client in an idle phase.
	revisionIdleThink = 40 * time.Millisecond
)

// revisionRun is the state that the clients of the revisions workload share.
type revisionRun struct {
	// The mix of the run, in percent. Any feature may be absent, so that a frequent bug does not
	// fail every run (swarm testing). txnPastPct is pastPct for the reads of a transaction.
	deletePct, rangePct, txnPct, pastPct, txnPastPct, compactPct, leasePct, localPct int
	groupSize                                                                        int
	// idleMax is the longest idle phase, or 0. The current phase lasts until phaseEnd.
	idleMax  time.Duration
	idle     bool
	phaseEnd world.Time
	// latest is the highest revision in any response, and deleted that of the last delete.
	latest, deleted int64
	// seen holds the last entry that was read of each key. It is used only for lookups.
	seen map[string]checker.Condition
}

type revisionClient struct {
	*Ctx
	*revisionRun
	// keys is the current group, in ascending order.
	keys []string
	// lease is the client's lease, or 0. leased lists the keys that may have that lease.
	lease  int64
	leased []string
	// puts counts the client's puts.
	puts int
}

// revisions sends requests whose fields are all chosen at random.
func revisions(c *Ctx) {
	if c.Keys.revisions == nil {
		share := func(limit int) int { return min(1, c.Rand.IntN(4)) * (1 + c.Rand.IntN(limit)) }
		c.Keys.revisions = &revisionRun{deletePct: share(70), rangePct: share(60), txnPct: share(50), pastPct: share(50),
			txnPastPct: min(1, c.Rand.IntN(4)) * share(50), compactPct: share(6), leasePct: c.Rand.IntN(2) * share(40), localPct: share(30),
			groupSize: 1 + c.Rand.IntN(revisionKeysMax), idleMax: time.Duration(c.Rand.IntN(2)) * c.randomDuration(revisionIdleMax),
			latest: 1, seen: map[string]checker.Condition{}}
	}
	r := &revisionClient{Ctx: c, revisionRun: c.Keys.revisions}
	c.loop(r.step)
}

// finalRevision reads a key with its revision and version.
func finalRevision(c *Ctx, key string) bool {
	_, err := c.execute(Request{Then: []Step{{Kind: checker.Get, Key: key}}}, nil)
	return err == nil
}

func (r *revisionClient) step() {
	if now := r.Proc.Now(); r.idleMax > 0 && now >= r.phaseEnd {
		if r.idle, r.phaseEnd = !r.idle, now.Add(r.randomDuration(revisionBusyMax)); r.idle {
			r.phaseEnd = now.Add(r.randomDuration(r.idleMax))
		}
	}
	if r.idle {
		r.Proc.Sleep(r.randomDuration(revisionIdleThink))
	}
	generation, _ := r.Keys.advance(0, 1, revisionRotateAfter)
	r.keys = r.keys[:0]
	for i := range r.groupSize {
		r.keys = append(r.keys, fmt.Sprintf("m/%d/%d", generation, i))
	}
	req, keys := r.generate(!r.idle && !r.isReadOnly()), r.keys
	if req.Then[0].Kind == Revoke {
		keys, r.lease, r.leased = r.leased, 0, nil
	}
	resp, err := r.execute(req, keys)
	if err != nil {
		return
	}
	r.latest = max(r.latest, resp.Revision)
	steps := req.Then
	if resp.TookElse {
		steps = req.Else
	}
	for i, s := range steps {
		if s.Kind == Grant {
			r.lease = s.Lease
		} else if s.Kind == Revoke || s.Kind == checker.Delete && resp.Results[i].Count > 0 {
			r.deleted = resp.Revision
		}
		for _, e := range resp.Results[i].Entries {
			r.seen[e.Key] = e.Condition
		}
	}
}

// generate returns a random request, which changes keys only if mayWrite is set.
func (r *revisionClient) generate(mayWrite bool) Request {
	var s Step
	switch {
	case !r.isReadOnly() && r.percent(r.compactPct):
		s = Step{Kind: checker.Compact, Revision: r.revision(), Physical: r.percent(50)}
	case mayWrite && r.leasePct > 0 && r.lease == 0:
		s = Step{Kind: Grant, Lease: int64(r.ID+1)<<32 + r.Rand.Int64N(1<<32)}
	case mayWrite && len(r.leased) > 0 && r.percent(10):
		s = Step{Kind: Revoke, Lease: r.lease}
	case r.percent(r.txnPct):
		txn := Request{Txn: true, Then: r.branch(mayWrite), Else: r.branch(mayWrite)}
		for range r.Rand.IntN(3) {
			// The condition is on the last known revision or version, or that the key is absent.
			key := r.keys[r.Rand.IntN(len(r.keys))]
			conditions := []checker.Condition{{Modified: r.seen[key].Modified}, {Version: r.seen[key].Version}, {}}
			txn.If = append(txn.If, Entry{checker.KV{Key: key}, conditions[r.Rand.IntN(len(conditions))]})
		}
		return txn
	case mayWrite && r.percent(60):
		s = r.write(r.keys)
	default:
		s = r.read(r.pastPct)
		s.Local = r.percent(r.localPct)
	}
	return Request{Then: []Step{s}}
}

// branch returns the steps of one branch of a transaction. It is never empty, since etcd evaluates
// a transaction without steps locally.
func (r *revisionClient) branch(mayWrite bool) (steps []Step) {
	for len(steps) == 0 {
		for rest := r.keys; mayWrite && len(rest) > 0 && r.percent(60); {
			n := 1 + r.Rand.IntN(len(rest))
			steps, rest = append(steps, r.write(rest[:n])), rest[n:]
		}
		for r.percent(40) {
			steps = slices.Insert(steps, r.Rand.IntN(2)*len(steps), r.read(r.txnPastPct))
		}
	}
	return steps
}

// target returns a step on one of keys, or on a range of them.
func (r *revisionClient) target(kind checker.OpKind, keys []string) Step {
	keys = keys[r.Rand.IntN(len(keys)):]
	s := Step{Kind: kind, Key: keys[0]}
	if kind != checker.Put && r.percent(r.rangePct) {
		s.End = keys[r.Rand.IntN(len(keys))] + "~"
	}
	return s
}

// write returns a put or a delete that changes only the given keys.
func (r *revisionClient) write(keys []string) (s Step) {
	if r.percent(r.deletePct) {
		s = r.target(checker.Delete, keys)
	} else {
		// A request may hold several puts, so the operation count alone is not unique.
		r.puts++
		s = r.target(checker.Put, keys)
		s.Value = pad(fmt.Sprintf("c%d-%d", r.ID, r.puts), r.Knobs.ValueMin)
		if r.lease != 0 && r.percent(r.leasePct) {
			if s.Lease = r.lease; !slices.Contains(r.leased, s.Key) {
				r.leased = append(r.leased, s.Key)
			}
		}
	}
	s.Previous = r.percent(30)
	return s
}

// read returns a read, which requests a revision in pastPct percent of the cases.
func (r *revisionClient) read(pastPct int) Step {
	s := r.target(checker.Get, r.keys)
	s.KeysOnly, s.CountOnly = r.percent(10), r.percent(10)
	if s.End != "" {
		s.Limit, s.Descend = int64(r.Rand.IntN(2)*r.Rand.IntN(len(r.keys)+1)), r.percent(20)
	}
	if r.percent(pastPct) {
		s.Revision = r.revision()
	}
	return s
}

// revision returns the latest revision, that of the last delete, or one that is near them, and
// which may be compacted or in the future.
func (r *revisionClient) revision() int64 {
	distance := r.Rand.Int64N(1 << r.Rand.IntN(revisionPastLog+1))
	return max(1, oneOf(r.Ctx, r.latest, r.latest, r.deleted, r.deleted-1, r.latest-distance, r.latest-distance, r.latest+1+distance))
}
