package workloads

import (
	"context"
	"fmt"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xrand"
	"ordeal/workloads/internal/groups"
	"ordeal/workloads/internal/padding"
)

// batchRun is the state that the clients of the batch workload share.
type batchRun struct {
	// trackers holds the tracker of each group of keys, by prefix.
	trackers map[string]*groups.Tracker
	// checkedReads counts the reads that checked the atomicity of a group.
	checkedReads uint64
}

// batch writes and deletes groups of keys, each with a single call. An atomic read of a group must
// observe either one batch or no keys at all, and a mixture is reported immediately.
//
// Each group has an extra key that is included in the group's batches and deletions. That key is
// also written on its own, mostly by conditional writes, so that conditional writes observe the
// effects of batches and range deletions. Each key must also be linearizable.
func batch(c *Ctx) {
	b := &batchClient{hotSet: c.newHotSet("/b")}
	b.members = func(key string) []string { return groups.Under(key).All() }
	c.spotCalls = spotCalls{
		dir:     b.dir,
		write:   b.writeAtSpot,
		read:    b.readAtSpot,
		accepts: b.isOutsideGroups,
	}
	c.loop(b.step)
}

// isOutsideGroups reports whether a new key lies outside the ranges of all groups, which clients scan and
// delete as a whole.
func (b *batchClient) isOutsideGroups(key string) bool {
	for _, distance := range []int{-1, 0} {
		neighbor := b.Keys.neighborOf(key, distance)
		if neighbor != key && strings.HasPrefix(key, groups.Of(neighbor).Prefix) {
			return false
		}
	}
	return true
}

// writeAtSpot writes the group of a key, or only its companion.
func (b *batchClient) writeAtSpot(key string) {
	g := groups.Of(key)
	if b.percent(batchPutPct * 100 / (batchPutPct + batchCompanionPct)) {
		b.putGroup(g, b.newValue(b.Knobs.ValueMin, b.Knobs.ValueMax))
		return
	}
	last := b.Keys.spots.states[g.Companion()]
	b.writeCompanion(g, &last)
	b.Keys.spots.states[g.Companion()] = last
}

// readAtSpot reads a key, its group, or the group's companion.
func (b *batchClient) readAtSpot(key string) {
	g := groups.Of(key)
	xrand.Pick(b.Rand,
		func() { b.get(key) },
		func() { b.getGroup(g) },
		func() { b.scanGroup(g, batchLimitMax, xrand.OneIn(b.Rand, 2)) },
		func() { b.Keys.spots.states[g.Companion()] = b.get(g.Companion()) },
	)()
}

// batchClient is a client of the batch workload. Each of its hot slots holds a group of keys, and
// the slot's last observed state refers to the group's companion key.
type batchClient struct {
	hotSet
	// torn is set once this client has reported a torn batch, to suppress further reports.
	torn bool
}

// The operation mix of batch, in percent. The remaining operations read one key.
const (
	batchRetiredPct = 2 // read a retired key
	batchPutPct     = 27
	batchDeletePct  = 1
	// batchCompanionPct is the share of writes to the companion alone.
	batchCompanionPct = 18
	batchGetPct       = 16
	batchScanPct      = 16
	batchReversePct   = 16
	// batchLimitMax bounds the limits of scans, some of which are smaller than a group.
	batchLimitMax = 2 * groups.Size
)

func (b *batchClient) step() {
	key, last := b.useRandom()
	g := groups.Under(key)
	roll := b.roll()
	switch {
	case roll.selects(batchRetiredPct) && len(b.Keys.retired) > 0:
		b.getRetired()
	case roll.selects(batchPutPct) && !b.isReadOnly():
		// The values of a group cannot be abbreviated, so large ones would inflate the history.
		b.putGroup(g, b.newValue(b.Knobs.ValueMin, b.Knobs.ValueMax))
	case roll.selects(batchDeletePct) && !b.isReadOnly():
		b.deleteGroup(g)
	case roll.selects(batchCompanionPct) && !b.isReadOnly():
		b.writeCompanion(g, last)
	case roll.selects(batchGetPct):
		b.getGroup(g)
	case roll.selects(batchScanPct):
		limit := 1 + b.Rand.IntN(batchLimitMax)
		b.scanGroup(g, limit, false /* reverse */)
	case roll.selects(batchReversePct):
		limit := 1 + b.Rand.IntN(batchLimitMax)
		b.scanGroup(g, limit, true /* reverse */)
	case xrand.OneIn(b.Rand, 2):
		*last = b.get(g.Companion())
	default:
		b.get(g.Key(b.Rand.IntN(groups.Size)))
	}
}

// companionWrites is the mix of conditional writes to a companion key. Another companionRecreatePct
// percent delete and recreate the key, and the rest are puts.
var companionWrites = writeMix{cas: 55, compareAndDelete: 15, mismatchPct: 25}

const companionRecreatePct = 10

// writeCompanion writes a group's companion key, and stores the key's resulting state in *last.
func (b *batchClient) writeCompanion(g groups.Group, last *keyState) {
	roll := b.roll()
	if b.tryWrite(roll, companionWrites, g.Companion(), last) {
		return
	}
	if roll.selects(companionRecreatePct) {
		*last = b.recreateCompanion(g)
	} else {
		*last = b.put(g.Companion(), b.value())
	}
}

// recreateCompanion writes a group's companion, deletes a range that contains only that key, and
// writes it again if it is absent. The result must be the same if a store applies all three in one
// batch.
func (b *batchClient) recreateCompanion(g groups.Group) keyState {
	key := g.Companion()
	b.put(key, b.value())
	if !b.deleteKeys([]string{key}, g.EndOfAll()) {
		return keyState{}
	}
	return b.cas(key, absent, b.value())
}

// putGroup writes the group and its companion in one batch. The values are a unique tag and the
// key's index, such as c3-17.2, so that a reader can tell which batch wrote each of them.
func (b *batchClient) putGroup(g groups.Group, tag string) {
	defer b.endCall(b.beginCall(Call{Kind: callPutGroup, Key: g.Prefix, Value: padding.Abbreviate(tag)}))
	var pairs []checker.KV
	var ops []*checker.Op
	for i, k := range g.All() {
		value := fmt.Sprintf("%s.%d", tag, i)
		pairs = append(pairs, checker.KV{Key: k, Value: value})
		op := b.begin(checker.Op{Kind: checker.Put, Key: k, Value: value})
		ops = append(ops, op)
	}
	err := write(b.Ctx, func(ctx context.Context, kv Batches) error { return kv.BatchPut(ctx, pairs) })
	b.endAll(ops, err)
}

// deleteGroup deletes the range that contains exactly the group's keys and its companion.
func (b *batchClient) deleteGroup(g groups.Group) {
	defer b.endCall(b.beginCall(Call{Kind: callDeleteGroup, Key: g.Prefix, End: g.EndOfAll()}))
	ops := b.beginAll(g.All(), checker.Op{Kind: checker.Delete})
	tracker := b.Keys.atomicityOf(g)
	tracker.BeginDeletion()
	_, err := b.deleteRange(g.Prefix, g.EndOfAll())
	b.endAll(ops, err)
	violations := tracker.FinishDeletion(b.wasAtomic(err))
	b.report(violations)
}

// getGroup reads the group without its companion in one BatchGet, and checks that it is not torn.
func (b *batchClient) getGroup(g groups.Group) {
	defer b.endCall(b.beginCall(Call{Kind: callGetGroup, Key: g.Prefix}))
	ops := b.beginAll(g.Keys(), checker.Op{Kind: checker.Get})
	values, err := request(b.Ctx, reading, func(ctx context.Context, kv Batches) ([]Value, error) {
		return kv.BatchGet(ctx, g.Keys())
	})
	var pairs []checker.KV
	for i, v := range values {
		ops[i].Found = v.Found
		ops[i].Read = v.Value
		if v.Found {
			pairs = append(pairs, checker.KV{Key: g.Key(i), Value: v.Value})
		}
	}
	b.endAll(ops, err)
	b.checkSnapshot("batch get", err)
	b.checkAtomic(g, "batch get", pairs, groups.Size, b.wasAtomic(err))
}

// scanGroup scans the group without its companion, and checks that it is not torn.
func (b *batchClient) scanGroup(g groups.Group, limit int, reverse bool) {
	defer b.endCall(b.beginCall(Call{Kind: callScanGroup, Key: g.Prefix, End: g.End(), Count: limit, Reverse: reverse}))
	pairs, isAtomic := b.scan(g.Prefix, g.End(), limit, reverse)
	b.checkAtomic(g, scanLabel(reverse), pairs, limit, isAtomic)
}

// checkAtomic reports a violation if an atomic read of a group observed parts of several batches,
// or only part of one. pairs must be in ascending order.
func (b *batchClient) checkAtomic(g groups.Group, label string, pairs []checker.KV, limit int, isAtomic bool) {
	if !isAtomic || len(pairs) == 0 || b.torn {
		return // the read failed, was not atomic, or returned nothing
	}
	b.Keys.batch.checkedReads++
	if groups.IsWhole(pairs, limit) {
		return
	}

	b.torn = true
	message := fmt.Sprintf("%s by client %d observed a torn batch at %s: "+
		"the %d keys of %s are always written together, but it read %v",
		label, b.ID, b.Proc.Now(), groups.Size, g.Prefix, pairs)
	violations := b.Keys.atomicityOf(g).RecordTornRead(message)
	b.report(violations)
}

func (b *batchClient) report(tornReads []string) {
	for _, torn := range tornReads {
		b.Fail(AtomicBatches, "%s", torn)
	}
}

// atomicityOf returns the tracker of a group, through which all clients learn of each other's
// deletions.
func (s *KeySet) atomicityOf(g groups.Group) *groups.Tracker {
	tracker := s.batch.trackers[g.Prefix]
	if tracker == nil {
		tracker = &groups.Tracker{}
		s.batch.trackers[g.Prefix] = tracker
	}
	return tracker
}
