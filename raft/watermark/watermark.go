// Package watermark detects a node that runs on an older copy of its disk. Stores and the members of
// PD use it alike.
//
// A node's watermark is a counter on its disk, which rises while the node writes Raft state. Each
// packet carries the sender's watermark, and the highest one that the sender knows of the receiver.
// A receiver whose disk has never had that watermark has lost writes, and stops before it handles
// the packet. It therefore neither votes for a node that knows of the loss, nor counts that node's
// vote. PD keeps the watermarks of the stores too, and the stores keep those of PD's members.
//
// A node announces a watermark only once it is durable, so a power loss never stops it. Nor does a
// delayed packet, because each node checks only its own watermark.
//
// A counter of starts would miss the copy of a running node, and a counter of syncs would add a
// write to each sync. The watermark therefore rises at most once in [SaveTicks].
//
// After a start, [Rejoin] keeps a node out of Raft until those that may know more have responded.
// One of them may return much later, so the node must never reach the watermarks that it has lost.
// It therefore skips a random range at each start, and records the gap. The other nodes keep the last
// watermark from before the gap in addition to the highest.
//
// If no node knows of the loss, it is still noticed once a leader sends a commit index beyond the
// follower's log, or once the logs have diverged (raft/divergence.go).
package watermark

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/raft"
	"ordeal/world"
)

const (
	// SaveTicks is the minimum number of ticks between two writes of a node's watermarks.
	SaveTicks = 10
	// nodesMax bounds the number of other nodes in a table. A cluster reaches it only after many
	// nodes have come and gone; see Table.Learn.
	nodesMax = 1024
	// gapMin and gapMax bound the distance that a watermark skips at a start. A lost watermark goes
	// unnoticed if the node later has the same one, which it does with a probability of 0.03% per day.
	gapMin, gapMax = 1 << 16, 1 << 28
	// gapsMax is the number of starts whose gaps a node remembers.
	gapsMax = 64
	// overrideStep is the amount that Override adds. It exceeds the gaps of 256 starts.
	overrideStep = gapMax << 8
	// FloorShift is the position of the lowest bit that a floor may use. A watermark needs a million
	// starts to reach it.
	FloorShift = 48
)

// Table holds the watermark of a node, and those that it knows of other nodes.
type Table struct {
	// own is the last watermark that the node has written.
	own uint64
	// durable is the highest watermark of the node that survives a power loss.
	durable uint64 `restart:"volatile"`
	// gaps holds the ranges that own has skipped, oldest first.
	gaps []*ordealpb.WatermarkGap
	// nextGap is the distance that the next rise skips, or 0.
	nextGap uint64 `restart:"volatile"`
	// floor is the argument of SetFloor.
	floor uint64 `restart:"volatile"`
	// others is sorted by node. It is ahead of the disk while hasLearned is set.
	others []*ordealpb.NodeWatermark `restart:"volatile"`
	// learnedAt holds, for each element of others, the value of learnings at its last Learn, or 0.
	learnedAt []uint64 `restart:"volatile"`
	// learnings counts the calls of Learn.
	learnings uint64 `restart:"volatile"`
	// hasLearned is set if others has changed since the last save.
	hasLearned bool `restart:"volatile"`
	// hasWritten is set if the node has written Raft state since its watermark last rose.
	hasWritten bool `restart:"volatile"`
	// nextSave is the earliest tick of the next save.
	nextSave uint64 `restart:"volatile"`
}

// Load reads the table of a node that is starting. It fails like [wire.MustDecode].
func Load(eng *engine.Engine) Table {
	raw, _ := eng.Get(engine.WatermarksKey()) // a missing key decodes as the empty table
	saved := wire.MustDecode[ordealpb.Watermarks](raw)
	return Table{
		own:       saved.GetOwn(),
		durable:   saved.GetOwn(),
		gaps:      saved.GetGaps(),
		others:    saved.GetOthers(),
		learnedAt: make([]uint64, len(saved.GetOthers())),
	}
}

// Override raises the watermark on a disk above any that other nodes know, so that they accept the
// disk although it has lost writes. The caller must sync the disk.
func Override(eng *engine.Engine) (err error) {
	defer wire.Recover(&err)
	t := Load(eng)
	t.own += overrideStep
	t.gaps = nil
	b := eng.NewBatch()
	t.put(b)
	eng.Commit(b)
	return nil
}

// Written returns the last watermark that the node has written.
func (t *Table) Written() uint64 { return t.own }

// Durable returns the watermark that the node may announce.
func (t *Table) Durable() uint64 { return t.durable }

// OnSynced records that a result of Written has become durable.
func (t *Table) OnSynced(written uint64) { t.durable = written }

// SetFloor declares that the watermarks up to floor belong to a predecessor with the same ID, whose
// state this node does not need.
func (t *Table) SetFloor(floor uint64) { t.floor = floor }

// Others returns the known watermarks of other nodes. The caller must not modify or retain them.
func (t *Table) Others() []*ordealpb.NodeWatermark { return t.others }

// Of returns the known watermarks of another node, or nil. The caller must not modify or retain them.
func (t *Table) Of(node world.NodeID) *ordealpb.NodeWatermark {
	if i, found := t.search(node); found {
		return t.others[i]
	}
	return nil
}

// OfEach is like Of for several nodes. It omits the unknown ones.
func (t *Table) OfEach(nodes []world.Addr) (known []*ordealpb.NodeWatermark) {
	for _, at := range nodes {
		if w := t.Of(at.Node); w != nil {
			known = append(known, w)
		}
	}
	return known
}

// search returns the position that a node has, or would have, in t.others.
func (t *Table) search(node world.NodeID) (i int, found bool) {
	byNode := func(w *ordealpb.NodeWatermark, id uint64) int { return cmp.Compare(w.GetNode(), id) }
	return slices.BinarySearchFunc(t.others, uint64(node), byNode)
}

// Learn records a watermark that another node has announced. If the table is full, a new node
// replaces the one that has been silent for the longest time.
func (t *Table) Learn(node world.NodeID, watermark uint64) {
	if watermark == 0 {
		return
	}
	if t.LacksRoomFor(node) {
		t.remove(slices.Index(t.learnedAt, slices.Min(t.learnedAt)))
	}
	i, found := t.search(node)
	if !found {
		t.others = slices.Insert(t.others, i, &ordealpb.NodeWatermark{Node: uint64(node)})
		t.learnedAt = slices.Insert(t.learnedAt, i, 0)
	}
	t.learnings++
	t.learnedAt[i] = t.learnings

	known := t.others[i]
	lower, higher := min(watermark, known.GetWatermark()), max(watermark, known.GetWatermark())
	if higher-lower >= gapMin && lower > known.GetEarlier() {
		known.Earlier = lower
		t.hasLearned = true
	}
	if higher > known.GetWatermark() {
		known.Watermark = higher
		t.hasLearned = true
	}
}

// LacksRoomFor reports whether the table is full, and has no watermark of the node.
func (t *Table) LacksRoomFor(node world.NodeID) bool {
	return len(t.others) >= nodesMax && t.Of(node) == nil
}

// Forget removes the watermarks of the nodes for which isGone returns true.
func (t *Table) Forget(isGone func(world.NodeID) bool) {
	for i := len(t.others) - 1; i >= 0; i-- {
		if isGone(world.NodeID(t.others[i].GetNode())) {
			t.remove(i)
		}
	}
}

// remove removes the element of t.others at a position.
func (t *Table) remove(i int) {
	t.others = slices.Delete(t.others, i, i+1)
	t.learnedAt = slices.Delete(t.learnedAt, i, i+1)
}

// Check returns an error that wraps [raft.ErrEntriesLost] if the disk has never had one of the
// watermarks that another node knows of this one.
func (t *Table) Check(known ...uint64) error {
	for _, w := range known {
		if w > t.floor && (w > t.own || t.hasSkipped(w)) {
			return fmt.Errorf("%w: another node has seen the watermark %d, which the disk has never had",
				raft.ErrEntriesLost, w)
		}
	}
	return nil
}

// hasSkipped reports whether a watermark lies in a gap.
func (t *Table) hasSkipped(w uint64) bool {
	for _, gap := range slices.Backward(t.gaps) {
		if w > gap.GetAfter() {
			return w < gap.GetBefore()
		}
	}
	return false
}

// OnStarted makes the watermark skip a gap at the next save, so that it distinguishes this start from
// all others. The nonce must be random.
func (t *Table) OnStarted(nonce uint64) {
	t.hasWritten = true
	t.nextGap = gapMin + nonce%(gapMax-gapMin)
}

// OnReady records whether a Raft group has written state that the node must not forget.
func (t *Table) OnReady(rd *raft.Ready) {
	if rd.HardStateWritten || len(rd.Appended) > 0 {
		t.hasWritten = true
	}
}

// SaveIfDue adds the table to b if a save is due at the given tick and cluster version, and reports
// whether it has done so. The caller must then sync b, and call OnSynced.
func (t *Table) SaveIfDue(b *engine.Batch, tick uint64, v version.Version) bool {
	hasChanges := t.hasWritten || t.hasLearned
	// Older cluster versions have no watermarks on disk.
	if !hasChanges || tick < t.nextSave || v < version.V5 {
		return false
	}
	if t.hasWritten {
		t.rise(v)
	}
	if v < version.V6 {
		for _, w := range t.others {
			w.Earlier = 0
		}
	}
	t.hasWritten, t.hasLearned = false, false
	t.nextSave = tick + SaveTicks
	t.put(b)
	return true
}

// rise raises the watermark. After a start, it skips a gap if the cluster version can record that.
func (t *Table) rise(v version.Version) {
	last := max(t.own, t.floor)
	t.own = last + 1
	if t.nextGap > 0 && v >= version.V6 {
		t.own += t.nextGap
		t.nextGap = 0
		t.gaps = append(t.gaps, &ordealpb.WatermarkGap{After: last, Before: t.own})
		t.gaps = t.gaps[max(0, len(t.gaps)-gapsMax):]
	}
}

// put adds the table to a batch.
func (t *Table) put(b *engine.Batch) {
	b.Put(engine.WatermarksKey(), wire.Marshal(&ordealpb.Watermarks{Own: t.own, Others: t.others, Gaps: t.gaps}))
}
