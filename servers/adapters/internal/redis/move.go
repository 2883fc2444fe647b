package redis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"

	"ordeal/internal/xslices"
	"ordeal/servers"
)

// The steps of a move, as indexes in servers.Sharding.MoveSteps.
const (
	// stepOpen makes the source redirect the requests for keys that it lacks.
	stepOpen = iota
	// stepMigrateHalf moves half of the keys, so that requests for several keys find only some.
	stepMigrateHalf
	// stepMigrateRest empties the slot at the source.
	stepMigrateRest
	// stepAssign makes the target the owner.
	stepAssign
)

const (
	// migrateKeysMax bounds the keys of one MIGRATE.
	migrateKeysMax = 1000
	// migrateTimeout is how long the source waits for the target. It serves no client meanwhile.
	migrateTimeout = time.Second
)

// move is the move of a slot between two masters, by the procedure in the documentation of CLUSTER SETSLOT.
type move struct {
	slot           int
	source, target server
}

// advance performs a step. It first repeats the earlier ones, which a restart of a node may have undone.
func (m move) advance(ctx context.Context, step int) error {
	if m.target.self.owns(m.slot) && step == stepAssign {
		return m.assign(ctx, m.source) // only the source may have missed the last attempt
	}
	if err := m.open(ctx); err != nil || step == stepOpen {
		return err
	}
	if step == stepMigrateHalf {
		count, err := redis.Int(m.source.do(ctx, "CLUSTER", "COUNTKEYSINSLOT", m.slot))
		if err != nil {
			return err
		}
		_, err = m.migrate(ctx, min((count+1)/2, migrateKeysMax))
		return err
	}
	// The source creates no keys in an open slot, so this loop ends.
	for {
		moved, err := m.migrate(ctx, migrateKeysMax)
		if err != nil {
			return err
		}
		if moved == 0 {
			break
		}
	}
	if step == stepMigrateRest {
		return nil
	}
	if err := m.assign(ctx, m.target); err != nil {
		return err
	}
	return m.assign(ctx, m.source)
}

// open marks the slot at both nodes. It refuses a slot that an interrupted move has left open, because the
// keys that have gone to a third node would become unreachable.
func (m move) open(ctx context.Context) error {
	source, target := m.source.self, m.target.self
	if !source.owns(m.slot) || target.migrating[m.slot] != "" {
		return fmt.Errorf("redis: %s is not the undisputed owner of slot %d", source.addr, m.slot)
	}
	if other := source.migrating[m.slot]; other != "" && !m.source.migratesTo(m.slot, target) {
		return fmt.Errorf("redis: slot %d is already moving to %s", m.slot, m.source.view.find(other).addr)
	}
	// A node ignores all claims to a slot that it imports. After a failover of the source, it
	// therefore knows no owner, and refuses every request for the slot, including those of MIGRATE.
	hasOwner := slices.ContainsFunc(m.target.view, func(n member) bool { return n.owns(m.slot) })
	if !hasOwner {
		if err := m.target.cluster(ctx, "SETSLOT", m.slot, "NODE", source.id); err != nil {
			return err
		}
	}
	if err := m.target.cluster(ctx, "SETSLOT", m.slot, "IMPORTING", source.id); err != nil {
		return err
	}
	return m.source.cluster(ctx, "SETSLOT", m.slot, "MIGRATING", target.id)
}

// migrate moves up to limit keys, and returns their number. The source's copy replaces one that an
// interrupted attempt has left at the target, because only the source's has been served.
func (m move) migrate(ctx context.Context, limit int) (int, error) {
	keys, err := redis.Values(m.source.do(ctx, "CLUSTER", "GETKEYSINSLOT", m.slot, limit))
	if err != nil || len(keys) == 0 {
		return 0, err
	}
	host, port := servers.HostPort(m.target.addr)
	command := redis.Args{"MIGRATE", host, port, "", 0, migrateTimeout.Milliseconds(), "REPLACE", "KEYS"}.Add(keys...)
	_, err = m.source.do(ctx, command...)
	return len(keys), err
}

// assign tells a node that the target owns the slot. The other nodes learn that from the target.
func (m move) assign(ctx context.Context, s server) error {
	return s.cluster(ctx, "SETSLOT", m.slot, "NODE", m.target.self.id)
}

// errRepairing is the result of a repair that has found work, so that another one checks the result.
var errRepairing = errors.New("redis: slots were still open")

// repair completes the moves that have left slots open. It never moves keys back, because clients that
// run meanwhile would miss them.
func repair(ctx context.Context, all []server) error {
	var open []int
	for _, s := range all {
		open = slices.AppendSeq(slices.AppendSeq(open, maps.Keys(s.self.migrating)), maps.Keys(s.self.importing))
	}
	for _, slot := range xslices.SortedSet(open) {
		if err := closeSlot(ctx, all, slot); err != nil {
			return err
		}
	}
	if len(open) > 0 {
		return errRepairing
	}
	return nil
}

// closeSlot completes the move of an open slot if there is one, and otherwise clears the slot's marks.
func closeSlot(ctx context.Context, all []server, slot int) error {
	owners := xslices.Filter(all, func(s server) bool { return s.self.owns(slot) })
	if len(owners) != 1 {
		return fmt.Errorf("redis: %d nodes claim slot %d", len(owners), slot)
	}
	owner := owners[0]
	target := slices.IndexFunc(all, func(s server) bool { return owner.migratesTo(slot, s.self) })
	if target < 0 {
		// The owner has forgotten the move, as a promoted replica does.
		target = slices.IndexFunc(all, func(s server) bool { return s.self.importing[slot] != "" })
	}
	if target >= 0 && all[target].link != owner.link {
		return move{slot: slot, source: owner, target: all[target]}.advance(ctx, stepAssign)
	}
	for _, s := range all {
		if s.self.migrating[slot] != "" || s.self.importing[slot] != "" {
			if err := s.cluster(ctx, "SETSLOT", slot, "STABLE"); err != nil {
				return err
			}
		}
	}
	return nil
}

// migratesTo reports whether s is moving the slot to the master target, or to a node that target has
// replaced in a failover.
func (s server) migratesTo(slot int, target member) bool {
	id := s.self.migrating[slot]
	return id != "" && target.is("master") && (id == target.id || s.view.find(id).master == target.id)
}
