// Package watermark detects a node that runs on an older copy of its disk.
//
// A node's watermark is a counter on its disk, which rises while the node writes Raft state. Each
// packet carries the sender's watermark, and the highest one that the sender knows of the receiver.
// A receiver whose disk has a lower watermark has lost writes, and stops before it handles the
// packet. It therefore neither votes for a node that knows of the loss, nor counts that node's
// vote.
//
// A node announces a watermark only once it is durable, so a power loss never stops it. Nor does a
// delayed packet, because each node checks only its own watermark.
//
// A counter of starts would miss the copy of a running node, and a counter of syncs would add a
// write to each sync. The watermark therefore rises at most once in [SaveTicks].
//
// # Copies that go unnoticed
//
// A copy looks like a node that has lost power if no responding node knows a higher watermark. That
// is the case if the copy was made in the last few seconds before its node stopped, or if the other
// nodes run on older copies too. A restarted store waits for PD or for all its peers, since a mere
// majority may lack the one node that knows of the loss (system/store/rejoin.go).
//
// A copy that passes this check is still noticed if a leader sends a commit index beyond the
// follower's log, or if the logs have diverged (raft/divergence.go).
package watermark

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/internal/engine"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/version"
	"ordeal/raft"
	"ordeal/world"
)

const (
	// SaveTicks is the minimum number of ticks between two writes of a node's watermarks.
	SaveTicks = 10
	// nodesMax bounds the number of other nodes in a table. A cluster reaches it only after many
	// nodes have come and gone; see Table.Learn.
	nodesMax = 1024
	// overrideStep is the amount that Override adds. A watermark takes years to rise that much.
	overrideStep = 1 << 28
)

// Table holds the watermark of a node, and those that it knows of other nodes.
type Table struct {
	// own is the last watermark that the node has written.
	own uint64
	// durable is the highest watermark of the node that survives a power loss.
	durable uint64 `restart:"volatile"`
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
	// isChecked is set once Check has passed. Until then the watermark does not rise, so that an
	// older copy cannot catch up while it is alone.
	isChecked bool `restart:"volatile"`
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

// Of returns the highest known watermark of another node, or 0.
func (t *Table) Of(node world.NodeID) uint64 {
	if i, found := t.search(node); found {
		return t.others[i].GetWatermark()
	}
	return 0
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
	if watermark > t.others[i].GetWatermark() {
		t.others[i].Watermark = watermark
		t.hasLearned = true
	}
}

// LacksRoomFor reports whether the table is full, and has no watermark of the node.
func (t *Table) LacksRoomFor(node world.NodeID) bool {
	return len(t.others) >= nodesMax && t.Of(node) == 0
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

// Check returns an error that wraps [raft.ErrEntriesLost] if the disk has not reached a watermark
// that another node knows of this one.
func (t *Table) Check(known uint64) error {
	if known > max(t.own, t.floor) {
		return fmt.Errorf("%w: the disk has the watermark %d, but another node has seen %d",
			raft.ErrEntriesLost, t.own, known)
	}
	t.isChecked = true
	return nil
}

// OnStarted makes the watermark rise at the next save, so that it tells this start from earlier ones.
func (t *Table) OnStarted() { t.hasWritten = true }

// OnReady records whether a Raft group has written state that the node must not forget.
func (t *Table) OnReady(rd *raft.Ready) {
	if rd.HardStateWritten || len(rd.Appended) > 0 {
		t.hasWritten = true
	}
}

// SaveIfDue adds the table to b if a save is due at the given tick and cluster version, and reports
// whether it has done so. The caller must then sync b, and call OnSynced.
func (t *Table) SaveIfDue(b *engine.Batch, tick uint64, v version.Version) bool {
	rises := t.hasWritten && t.isChecked
	hasChanges := rises || t.hasLearned
	// Older cluster versions have no watermarks on disk.
	if !hasChanges || tick < t.nextSave || v < version.V5 {
		return false
	}
	if rises {
		t.own = max(t.own, t.floor) + 1
		t.hasWritten = false
	}
	t.hasLearned = false
	t.nextSave = tick + SaveTicks
	t.put(b)
	return true
}

// put adds the table to a batch.
func (t *Table) put(b *engine.Batch) {
	b.Put(engine.WatermarksKey(), wire.Marshal(&ordealpb.Watermarks{Own: t.own, Others: t.others}))
}
