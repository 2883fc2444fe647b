package backup

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// The backup of a raw cluster reads from a cut, which takes three rounds of calls to the stores:
//
//  1. Their leaders hold the writes of the range.
//  2. Each store opens a view of its data, and notes the applied index of each replica in it.
//  3. Each store notes the last index of each replica's log. Then the writes continue.
//
// Only afterward are those notes fetched and checked, because that work grows with the regions.
//
// Let T be an instant between the last two rounds. An entry that was applied in a view was committed
// before T. If the logs of a majority still end there after T, no later entry was. The views therefore
// show each such region as it was at T. That needs no clock and no leader, and wakes no region.
//
// A barrier entry in each log would wake every region, and would need a new cluster version. The
// price of views is that they do not survive a restart.

const (
	// stepTries is the number of times that a step is sent to a store that does not respond.
	stepTries = 3
	// timeoutMin is the least timeout of a round.
	timeoutMin = 200 * time.Millisecond
	// openPause is the time between two repetitions of the second round.
	openPause = 5 * time.Millisecond
	// probeTimeout is the time after which a store is left out.
	probeTimeout = time.Second
	// cutPause is the time for which writes run freely after a failed attempt.
	cutPause = time.Second
)

// errCutLost indicates that no store can serve a part of a cut any more.
var errCutLost = errors.New("the stores that held a part of the backup have restarted, or do not respond")

// replica describes a replica in a store's view or log.
type replica = ordealpb.CutResponse_Replica

// responses holds the responses to a step by store. That of a store that has failed is nil.
type responses map[uint64]*ordealpb.CutResponse

// cutPart is a region in a cut.
type cutPart struct {
	*replica
	// sources lists the stores whose views have the region at the applied index.
	sources []uint64
}

// cut is a Client that scans a raw cluster as of one instant.
type cut struct {
	*kvclient.Client
	proc     world.Proc
	id       uint64
	from, to []byte
	// stores lists the stores that take part.
	stores []uint64
	// timeout is that of a round. It follows the stores' latency, because writes wait meanwhile.
	timeout time.Duration
	// parts covers the range, in order.
	parts []cutPart
	// attempt identifies the views that the parts describe.
	attempt uint64
	// sent is the time at which the last step other than READ was sent.
	sent world.Time
	// storeErr is the last error of a store, or nil. An older build takes precedence, because no retry
	// helps with it.
	storeErr error
}

// newCut makes one attempt at a cut of [from, to), which the caller must close if it succeeds.
func newCut(p world.Proc, client *kvclient.Client, from, to []byte) (_ *cut, err error) {
	c := &cut{Client: client, proc: p, id: p.Rand().Uint64() | 1, from: from, to: to}
	if err := c.findStores(); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = fmt.Errorf("%w: %w", err, cmp.Or(c.storeErr, errors.New("all stores responded")))
			c.close()
			p.Sleep(cutPause)
		}
	}()

	c.callAll(ordealpb.CutRequest_HOLD)
	var views responses
	// The replicas may have yet to apply their last entries.
	for held := p.Now(); ; p.Sleep(openPause) {
		c.attempt++
		if views = c.callAll(ordealpb.CutRequest_OPEN); c.isSettled(views) || p.Now().Sub(held) > c.timeout {
			break
		}
	}
	// A view counts only if its store has responded before the third round.
	withView := xslices.Filter(c.stores, func(store uint64) bool { return views[store] != nil })
	logs := c.call(withView, c.request(ordealpb.CutRequest_PROBE, c.from, c.to), c.timeout)
	c.callAll(ordealpb.CutRequest_RELEASE)

	hasNotes := xslices.Filter(withView, func(store uint64) bool { return logs[store].GetMore() })
	firstPages := c.call(hasNotes, c.request(ordealpb.CutRequest_LIST, nil, nil), c.timeout)
	for _, store := range hasNotes {
		logs[store] = c.list(store, firstPages[store])
		views[store] = logs[store]
	}
	if c.parts, err = c.chooseParts(views); err != nil {
		return nil, err
	}
	return c, c.checkUnchanged(logs)
}

// findStores selects the stores that respond, so that no write waits for one that does not. It adapts
// the timeout of a round to their latency.
func (c *cut) findStores() error {
	all, err := c.Stores()
	probe := c.request(ordealpb.CutRequest_PROBE, c.from, c.to)
	for _, s := range all {
		id := s.GetId()
		if s.GetState() != metapb.StoreState_Tombstone && c.call([]uint64{id}, probe, probeTimeout)[id] != nil {
			c.stores = append(c.stores, id)
			c.timeout = max(c.timeout, 2*c.proc.Now().Sub(c.sent)+timeoutMin)
		}
	}
	return err
}

// callAll performs a step on all stores.
func (c *cut) callAll(step ordealpb.CutRequest_Step) responses {
	return c.call(c.stores, c.request(step, c.from, c.to), c.timeout)
}

// call sends a request to some stores, and repeats it for those that are silent.
func (c *cut) call(left []uint64, req *ordealpb.CutRequest, timeout time.Duration) responses {
	all := responses{}
	for try := 0; try < stepTries && len(left) > 0; try++ {
		var silent []uint64
		c.sent = c.proc.Now()
		for i, result := range c.Cut(left, req, timeout) {
			all[left[i]] = result.CutResponse
			if !errors.Is(c.storeErr, kvclient.ErrOlderBuild) {
				c.storeErr = cmp.Or(result.Err, c.storeErr)
			}
			if errors.Is(result.Err, world.ErrTimeout) {
				silent = append(silent, left[i])
			}
		}
		left = silent
	}
	return all
}

// list returns the replicas in the view of a store, or some of them if that store fails. first is nil if
// the first page has not arrived within the short timeout of a round.
func (c *cut) list(store uint64, first *ordealpb.CutResponse) *ordealpb.CutResponse {
	all := &ordealpb.CutResponse{Replicas: first.GetReplicas(), More: first == nil || first.GetMore()}
	for req := c.request(ordealpb.CutRequest_LIST, nil, nil); all.More; {
		req.Offset = uint64(len(all.Replicas))
		page := c.call([]uint64{store}, req, 0)[store]
		all.Replicas, all.More = append(all.Replicas, page.GetReplicas()...), page.GetMore()
	}
	return all
}

// request returns the request for a step in a range.
func (c *cut) request(step ordealpb.CutRequest_Step, start, end []byte) *ordealpb.CutRequest {
	return &ordealpb.CutRequest{Step: step, Id: c.id, Attempt: c.attempt, StartKey: start, EndKey: end, Brief: true}
}

// close lets the stores drop their views. A store that misses the call does so later by itself.
func (c *cut) close() { c.callAll(ordealpb.CutRequest_CLOSE) }

// chooseParts returns the most advanced replicas in the views that cover the range.
func (c *cut) chooseParts(views responses) ([]cutPart, error) {
	latest := map[uint64]*cutPart{}
	var all []*cutPart
	for _, store := range c.stores {
		for _, r := range views[store].GetReplicas() {
			part := latest[r.GetRegion().GetId()]
			if part == nil {
				part = &cutPart{}
				latest[r.GetRegion().GetId()] = part
				all = append(all, part)
			}
			if r.GetAppliedIndex() > part.GetAppliedIndex() {
				*part = cutPart{replica: r}
			}
			if r.GetAppliedIndex() == part.GetAppliedIndex() {
				part.sources = append(part.sources, store)
			}
		}
	}

	// Of two regions that overlap, the one with the higher version is the later.
	version := func(p *cutPart) uint64 { return p.GetRegion().GetRegionEpoch().GetVersion() }
	slices.SortStableFunc(all, func(a, b *cutPart) int {
		return bytes.Compare(a.GetRegion().GetStartKey(), b.GetRegion().GetStartKey())
	})
	var parts []cutPart
	for next := c.from; ; {
		var best *cutPart
		for ; len(all) > 0 && bytes.Compare(all[0].GetRegion().GetStartKey(), next) <= 0; all = all[1:] {
			if region.Contains(all[0].GetRegion(), next) && (best == nil || version(all[0]) > version(best)) {
				best = all[0]
			}
		}
		// The keys of a frozen region may already take writes in another one.
		if best == nil || best.GetFrozen() {
			return nil, fmt.Errorf("the region of key %q is merging, or none of its stores took part", next)
		}
		parts = append(parts, *best)
		if region.EndsIn(best.GetRegion(), c.to) {
			return parts, nil
		}
		next = best.GetRegion().GetEndKey()
	}
}

// checkUnchanged returns an error unless, for each part, the logs of a majority end at its applied index
// or before. A joint configuration needs both majorities.
func (c *cut) checkUnchanged(logs responses) error {
	lastIndexes := map[uint64]uint64{} // by peer
	for _, store := range c.stores {
		for _, r := range logs[store].GetReplicas() {
			lastIndexes[r.GetPeerId()] = r.GetLastIndex()
		}
	}
	for _, part := range c.parts {
		isUnchanged := func(p *metapb.Peer) bool {
			last, found := lastIndexes[p.GetId()]
			return found && last <= part.GetAppliedIndex()
		}
		for _, role := range []metapb.PeerRole{metapb.PeerRole_IncomingVoter, metapb.PeerRole_DemotingVoter} {
			votes := func(p *metapb.Peer) bool { return p.GetRole() == metapb.PeerRole_Voter || p.GetRole() == role }
			voters := xslices.Filter(part.GetRegion().GetPeers(), votes)
			if 2*xslices.Count(voters, isUnchanged) <= len(voters) {
				return fmt.Errorf("region %d kept changing, or too few of its stores took part", part.GetRegion().GetId())
			}
		}
	}
	return nil
}

// isSettled reports whether all replicas in the views have applied their logs, and none is frozen.
func (c *cut) isSettled(views responses) bool {
	isBusy := func(r *replica) bool { return r.GetFrozen() || r.GetAppliedIndex() < r.GetLastIndex() }
	hasBusy := func(store uint64) bool { return slices.ContainsFunc(views[store].GetReplicas(), isBusy) }
	return !slices.ContainsFunc(c.stores, hasBusy)
}

// ScanPart implements Client, for ascending ranges. A page has as many pairs as its store chooses.
func (c *cut) ScanPart(start, _ []byte, _ int) (pairs []*kvrpcpb.KvPair, next []byte, last bool, err error) {
	for !region.Contains(c.parts[0].GetRegion(), start) {
		c.parts = c.parts[1:]
	}
	page, count, err := c.readFromAny(start)
	if err != nil {
		return nil, nil, false, err
	}
	next, last = c.endOf(count), count == len(c.parts)
	pairs = xslices.Map(page.GetPairs(), func(kv *ordealpb.KeyValue) *kvrpcpb.KvPair {
		return &kvrpcpb.KvPair{Key: kv.GetKey(), Value: kv.GetValue()}
	})
	if page.GetMore() {
		after := append(bytes.Clone(pairs[len(pairs)-1].GetKey()), 0)
		if len(next) == 0 || bytes.Compare(after, next) < 0 {
			return pairs, after, false, nil
		}
	}
	return pairs, next, last, nil
}

// readTries is the number of times that each source of a part is asked for a page.
const readTries = 3

// endOf returns the key at which the given number of parts end.
func (c *cut) endOf(count int) []byte {
	if count == len(c.parts) {
		return c.to
	}
	return c.parts[count-1].GetRegion().GetEndKey()
}

// readFromAny reads a page from a source of the first part, and from as many further parts as that store
// has. It returns their number. A source that fails is asked last from then on.
func (c *cut) readFromAny(start []byte) (page *ordealpb.CutResponse, count int, err error) {
	c.keepViews()
	sources := c.parts[0].sources
	for range readTries * len(sources) {
		store := xslices.Find(c.stores, func(s uint64) bool { return slices.Contains(sources, s) })
		count = 1
		for count < len(c.parts) && slices.Contains(c.parts[count].sources, store) {
			count++
		}
		result := c.Cut([]uint64{store}, c.request(ordealpb.CutRequest_READ, start, c.endOf(count)), 0)[0]
		if err = result.Err; err == nil {
			return result.CutResponse, count, nil
		}
		c.stores = append(xslices.Without(c.stores, store), store)
	}
	return nil, 0, fmt.Errorf("%w: %w", errCutLost, err)
}

// keepInterval is the interval at which a backup shows the stores that it still needs their views.
const keepInterval = 30 * time.Second

// keepViews keeps the stores from closing views that will be read only later.
func (c *cut) keepViews() {
	if c.proc.Now().Sub(c.sent) > keepInterval {
		c.callAll(ordealpb.CutRequest_PROBE)
	}
}
