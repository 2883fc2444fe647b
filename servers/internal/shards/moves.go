package shards

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"ordeal/harness/known"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
	"ordeal/world"
)

// shardMove is a move that has begun and not ended. Only the fault that performs it uses its fields, or
// the repair once the faults have ended.
type shardMove struct {
	// move has the steps that remain. UnfinishedMove reads it at any time, so a write needs changesMu.
	move target.Move
	// change is the request for the next step.
	change servers.ShardChange
	// started is set once a step may have taken effect.
	started bool
}

// hasMoved reports whether a shard shows the result of c, which is a move of that shard.
func hasMoved(c servers.ShardChange, now servers.Shard) bool {
	if c.Other.ID != "" {
		return !hasSlot(now, c.Slot)
	}
	return hasReplica(now, c.To) && !hasReplica(now, c.From)
}

// shardMoves implements target.Moves with the role MoveShard.
type shardMoves struct{ changer *changer }

// MovesSlots implements target.Moves.
func (s shardMoves) MovesSlots() bool { return s.changer.sharding.Slots > 0 }

// BeginMove implements target.Moves.
func (s shardMoves) BeginMove(p world.Proc, m target.Move, pick uint64) (_ target.Move, err error) {
	t := s.changer
	c := servers.ShardChange{Role: servers.MoveShard, From: t.node(m.From), To: t.node(m.To)}
	if s.MovesSlots() {
		if c.Other, err = t.shardOf(m.Other); err != nil {
			return m, err
		}
	}
	if err := t.reserve(p, m.Region, &c); err != nil {
		return m, err
	}
	if s.MovesSlots() && len(c.Shard.Slots) == 0 {
		t.release(c)
		return m, fmt.Errorf("region %d has no slots", m.Region)
	}
	t.chooseKey(&c, pick)

	switch {
	case !s.MovesSlots():
		m.Subject = "the replica on " + c.From.Name
	case c.Key == "":
		m.Subject = fmt.Sprintf("slot %d", c.Slot)
	default:
		m.Subject = fmt.Sprintf("slot %d (key %q)", c.Slot, c.Key)
	}
	m.Steps = t.sharding.MoveSteps
	if len(m.Steps) == 0 {
		m.Steps = []string{string(servers.MoveShard)}
	}
	t.setMove(&shardMove{move: m, change: c})
	return m, nil
}

// UnfinishedMove implements target.Moves.
func (s shardMoves) UnfinishedMove() (target.Move, bool) {
	s.changer.changesMu.Lock()
	defer s.changer.changesMu.Unlock()
	if m := s.changer.move; m != nil {
		return m.move, true
	}
	return target.Move{}, false
}

// ContinueMove implements target.Moves. Each attempt is an action in the report.
func (s shardMoves) ContinueMove() error {
	t := s.changer
	m := t.currentMove()
	if m == nil {
		return errors.New("no move is in progress")
	}
	if t.sharding.Slots > 0 { // a failover may have replaced either end
		m.change.From = cmp.Or(t.leaderOf(m.change.Shard), m.change.From)
		m.change.To = cmp.Or(t.leaderOf(m.change.Other), m.change.To)
	}
	c := m.change
	action := fmt.Sprintf("step %s of the move of %s to %s", m.move.Steps[0], m.move.Subject, c.To.Name)
	err := t.request(c)
	m.started = m.started || !errors.Is(err, workloads.ErrNoEffect)
	if err != nil {
		c.From.Note(fmt.Sprintf("%s: %v", action, err))
		return err
	}
	t.cluster.NoteAction(c.From, action)
	t.changesMu.Lock()
	defer t.changesMu.Unlock()
	m.change.Step++
	m.move.Steps = m.move.Steps[1:]
	return nil
}

// EndMove implements target.Moves. A move of one call has no state that could be resumed, and so ends
// even if that call has failed.
func (s shardMoves) EndMove(p world.Proc) (moved bool) {
	t := s.changer
	m := t.currentMove()
	if m == nil {
		return false
	}
	complete := len(m.move.Steps) == 0
	if !complete && m.started && len(t.sharding.MoveSteps) > 1 {
		return false
	}
	defer t.forgetMove()
	return complete && t.await(p, m.change.Shard.ID, func(now servers.Shard) bool { return hasMoved(m.change, now) })
}

// leaderOf returns the current leader of a shard, or nil.
func (t *changer) leaderOf(s servers.Shard) *servers.Node {
	now, _ := t.shardByID(s.ID)
	return now.Leader
}

// currentMove returns the move in progress, or nil.
func (t *changer) currentMove() *shardMove {
	t.changesMu.Lock()
	defer t.changesMu.Unlock()
	return t.move
}

// setMove begins a move if none is in progress, or ends the one in progress if m is nil.
func (t *changer) setMove(m *shardMove) {
	t.changesMu.Lock()
	defer t.changesMu.Unlock()
	t.move = m
	switch {
	case t.sharding.Slots == 0:
	case m == nil:
		t.slotMoves[len(t.slotMoves)-1].To = t.findings.Now()
	default:
		regions := [2]uint64{m.move.Region, m.move.Other}
		t.slotMoves = append(t.slotMoves, known.SlotMove{Slot: m.change.Slot, Regions: regions, From: t.findings.Now()})
	}
}

// PastMoves returns the moves of hash slots so far.
func (t *Tracker) PastMoves() []known.SlotMove {
	t.changer.changesMu.Lock()
	defer t.changer.changesMu.Unlock()
	return slices.Clone(t.changer.slotMoves)
}

// forgetMove ends the move in progress, if there is one, and releases its shards.
func (t *changer) forgetMove() {
	if m := t.currentMove(); m != nil {
		t.release(m.change)
		t.setMove(nil)
	}
}

// repair completes the changes that faults have interrupted, as an operator would. It uses the role
// RepairShards if the system has it, and otherwise performs the remaining steps of the last move. Both
// are retried for the time that the system may take to recover. After an error, the move remains
// unfinished.
func (t *changer) repair() error {
	attempt := t.finishMove
	if t.sharding.can(servers.RepairShards) {
		attempts := 0
		attempt = func() error {
			attempts++
			stores := t.members()
			return t.repairThrough(stores[(attempts-1)%len(stores)])
		}
	}
	if err := wait.Retry(t.patience(), t.pollInterval(), attempt); err != nil {
		return err
	}
	t.forgetMove()
	return nil
}

// finishMove performs the remaining steps of the move in progress, if there is one.
func (t *changer) finishMove() error {
	for m := t.currentMove(); m != nil && len(m.move.Steps) > 0; {
		if err := (shardMoves{t}).ContinueMove(); err != nil {
			return fmt.Errorf("step %s of the move of %s: %w", m.move.Steps[0], m.move.Subject, err)
		}
	}
	return nil
}

// repairThrough requests the role RepairShards from a store.
func (t *changer) repairThrough(n *servers.Node) error {
	if !n.Up() {
		return fmt.Errorf("%s is down", n.Name)
	}
	err := wait.WithTimeout(t.params.RecoveryLimit, func(ctx context.Context) error {
		return t.adapter.ChangeShard(ctx, servers.ShardChange{Role: servers.RepairShards, From: n})
	})
	if err != nil {
		n.Note("repair of the shards: " + err.Error())
		return err
	}
	t.cluster.NoteAction(n, "repair of the shards")
	return nil
}
