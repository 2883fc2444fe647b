package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"ordeal/nemesis"
	"ordeal/workloads"
	"ordeal/world"
)

// shardMove is a move that has begun and not ended. Only the fault that performs it uses its fields, or
// the repair once the faults have ended.
type shardMove struct {
	// move has the steps that remain.
	move nemesis.Move
	// change is the request for the next step.
	change ShardChange
	// started is set once a step may have taken effect.
	started bool
}

// hasMoved reports whether a shard shows the result of c, which is a move of that shard.
func (c ShardChange) hasMoved(now Shard) bool {
	if c.Other.ID != "" {
		return !now.hasSlot(c.Slot)
	}
	return now.hasReplica(c.To) && !now.hasReplica(c.From)
}

// shardMoves implements nemesis.Moves with the role MoveShard.
type shardMoves struct{ tracker *shardTracker }

// MovesSlots implements nemesis.Moves.
func (s shardMoves) MovesSlots() bool { return s.tracker.sharding.Slots > 0 }

// BeginMove implements nemesis.Moves.
func (s shardMoves) BeginMove(p world.Proc, m nemesis.Move, pick uint64) (_ nemesis.Move, err error) {
	t := s.tracker
	c := ShardChange{Role: MoveShard, From: t.sys.node(m.From).Node, To: t.sys.node(m.To).Node}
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
	t.aim(&c, pick)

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
		m.Steps = []string{string(MoveShard)}
	}
	t.setMove(&shardMove{move: m, change: c})
	return m, nil
}

// UnfinishedMove implements nemesis.Moves.
func (s shardMoves) UnfinishedMove() (nemesis.Move, bool) {
	if m := s.tracker.currentMove(); m != nil {
		return m.move, true
	}
	return nemesis.Move{}, false
}

// ContinueMove implements nemesis.Moves. Each attempt is an action in the report.
func (s shardMoves) ContinueMove() error {
	t := s.tracker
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
		t.sys.node(idOf(c.From)).log.note(fmt.Sprintf("%s: %v", action, err))
		return err
	}
	t.sys.node(idOf(c.From)).log.noteAction(action)
	m.change.Step++
	m.move.Steps = m.move.Steps[1:]
	return nil
}

// EndMove implements nemesis.Moves. A move of one call has no state that could be resumed, and so ends
// even if that call has failed.
func (s shardMoves) EndMove(p world.Proc) (moved bool) {
	t := s.tracker
	m := t.currentMove()
	if m == nil {
		return false
	}
	complete := len(m.move.Steps) == 0
	if !complete && m.started && len(t.sharding.MoveSteps) > 1 {
		return false
	}
	defer t.forgetMove()
	return complete && t.await(p, m.change.Shard.ID, m.change.hasMoved)
}

// leaderOf returns the current leader of a shard, or nil.
func (t *shardTracker) leaderOf(s Shard) *Node {
	now, _ := t.currentShard(func(other Shard) bool { return other.ID == s.ID })
	return now.Leader
}

// currentMove returns the move in progress, or nil.
func (t *shardTracker) currentMove() *shardMove {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.move
}

// setMove replaces the move in progress.
func (t *shardTracker) setMove(m *shardMove) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.move = m
}

// forgetMove ends the move in progress, if there is one, and releases its shards.
func (t *shardTracker) forgetMove() {
	if m := t.currentMove(); m != nil {
		t.release(m.change)
		t.setMove(nil)
	}
}

// repair completes the changes that faults have interrupted, as an operator would. It uses the role
// RepairShards if the system has it, and otherwise performs the remaining steps of the last move. Both
// are retried for the time that the system may take to recover.
func (t *shardTracker) repair() error {
	defer t.forgetMove()
	attempt := t.finishMove
	if t.sharding.can(RepairShards) {
		attempts := 0
		attempt = func() error {
			attempts++
			stores := t.sys.stores()
			return t.repairThrough(stores[(attempts-1)%len(stores)])
		}
	}
	return retry(t.patience(), t.pollInterval(), attempt)
}

// finishMove performs the remaining steps of the move in progress, if there is one.
func (t *shardTracker) finishMove() error {
	for m := t.currentMove(); m != nil && len(m.move.Steps) > 0; {
		if err := (shardMoves{t}).ContinueMove(); err != nil {
			return fmt.Errorf("step %s of the move of %s: %w", m.move.Steps[0], m.move.Subject, err)
		}
	}
	return nil
}

// repairThrough requests the role RepairShards from a store.
func (t *shardTracker) repairThrough(m *machine) error {
	if !m.isUp() {
		return fmt.Errorf("%s is down", m.Name)
	}
	err := withTimeout(t.sys.recoveryLimit, func(ctx context.Context) error {
		return t.adapter.ChangeShard(ctx, ShardChange{Role: RepairShards, From: m.Node})
	})
	if err != nil {
		m.log.note("repair of the shards: " + err.Error())
		return err
	}
	m.log.noteAction("repair of the shards")
	return nil
}
