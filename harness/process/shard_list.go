package process

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// This file has the functions of one list of shards, which depend on no state of a run.

// can reports whether the adapter supports a kind of change.
func (g Sharding) can(role ShardRole) bool { return slices.Contains(g.Roles, role) }

// movesInSteps reports whether moves belong to the fault family "move". A replica that moves in one call
// belongs to the family "replace".
func (g Sharding) movesInSteps() bool {
	return g.can(MoveShard) && (g.Slots > 0 || len(g.MoveSteps) > 0)
}

// check returns an error if Ordeal could not use one of the roles.
func (g Sharding) check() error {
	switch {
	case g.can(AddReplica) != g.can(RemoveReplica):
		return fmt.Errorf("shards: the roles %s and %s require each other: declare both", AddReplica, RemoveReplica)
	case g.can(MergeShard) && !g.can(SplitShard):
		return fmt.Errorf("shards: the role %s requires the role %s: declare both", MergeShard, SplitShard)
	case g.can(SplitShard) && g.Slots > 0 && g.SlotOf == nil:
		return fmt.Errorf("shards: the role %s requires the function that maps keys to slots", SplitShard)
	case len(g.MoveSteps) > 0 && !g.can(MoveShard):
		return fmt.Errorf("shards: the steps of a move require the role %s", MoveShard)
	}
	return nil
}

// openingPlan returns a plan with one change of each of the main kinds that the system supports, one election
// time apart, and without any other fault. It returns "" if there are none.
func (g Sharding) openingPlan(election time.Duration) string {
	var plan strings.Builder
	at := time.Second
	for _, change := range []struct {
		role  ShardRole
		fault string
	}{
		{role: TransferShard, fault: "transfer-leader region(0) to(0)"},
		{role: AddReplica, fault: "conf-change add region(0) on(0)"},
		{role: SplitShard, fault: "split region(0)"},
		{role: RemoveReplica, fault: "conf-change remove region(0) from(0)"},
	} {
		if g.can(change.role) {
			fmt.Fprintf(&plan, "+%v %s\n", at, change.fault)
			at += election
		}
	}
	return plan.String()
}

// normalize returns a copy of a list, in which the shards, their slots and their replicas are sorted. A
// leader that is no replica counts as unknown. An error wraps ErrMalformedShards.
func (g Sharding) normalize(list []Shard) ([]Shard, error) {
	list = slices.Clone(list)
	for i := range list {
		s := &list[i]
		if err := g.checkForm(*s); err != nil {
			return nil, fmt.Errorf("%w: item %d, with the ID %q: %w", ErrMalformedShards, i+1, s.ID, err)
		}
		s.Slots = slices.SortedFunc(slices.Values(s.Slots), compareSlots)
		s.Replicas = slices.SortedFunc(slices.Values(s.Replicas), func(a, b *Node) int { return a.ID - b.ID })
		if s.Leader != nil && !s.hasReplica(s.Leader) {
			s.Leader = nil
		}
	}
	slices.SortStableFunc(list, func(a, b Shard) int {
		return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.ID, b.ID))
	})
	return list, nil
}

// compareSlots orders ranges of slots by their first slots.
func compareSlots(a, b SlotRange) int { return a.First - b.First }

// checkForm returns an error for a shard that no state of the system, correct or not, can explain.
func (g Sharding) checkForm(s Shard) error {
	switch {
	case s.ID == "":
		return errors.New("the ID is empty")
	case slices.Contains(s.Replicas, nil):
		return errors.New("a replica is no node of the cluster")
	case g.Slots == 0 && len(s.Slots) > 0:
		return errors.New("it has slots, but the number of slots is not declared")
	}
	for _, r := range s.Slots {
		if r.First < 0 || r.First > r.Last || r.Last >= g.Slots {
			return fmt.Errorf("invalid slots %d-%d (valid: 0-%d)", r.First, r.Last, g.Slots-1)
		}
	}
	return nil
}

// holds reports whether a key belongs to a shard. It returns false if the hash function is unknown.
func (g Sharding) holds(s Shard, key string) bool {
	if g.Slots == 0 {
		return s.keys().Contains(key)
	}
	return g.SlotOf != nil && s.hasSlot(g.SlotOf(key))
}

// hasKeys reports whether any key belongs to a shard, which may have given away all its slots.
func (g Sharding) hasKeys(s Shard) bool { return g.Slots == 0 || len(s.Slots) > 0 }

// overlap reports whether two shards have a key in common.
func (g Sharding) overlap(a, b Shard) bool {
	if g.Slots == 0 {
		return a.keys().Overlaps(b.keys())
	}
	startsIn := func(s, other Shard) bool {
		return slices.ContainsFunc(s.Slots, func(r SlotRange) bool { return other.hasSlot(r.First) })
	}
	return startsIn(a, b) || startsIn(b, a)
}

// checkOwners returns an error unless each key belongs to exactly one shard of a normalized list.
func (g Sharding) checkOwners(list []Shard) error {
	if len(list) == 0 {
		return errors.New("there are no shards")
	}
	seen := map[string]bool{}
	for _, s := range list {
		if seen[s.ID] {
			return fmt.Errorf("shard %s appears twice", s.ID)
		}
		seen[s.ID] = true
	}
	if g.Slots > 0 {
		return checkSlotOwners(list, g.Slots)
	}
	return checkRangeOwners(list)
}

// checkRangeOwners is checkOwners for ranges of keys.
func checkRangeOwners(list []Shard) error {
	covered := "" // all smaller keys have an owner
	for i, s := range list {
		switch {
		case s.End != "" && s.End <= s.Start:
			return fmt.Errorf("shard %s has the empty range %v", s.ID, s.keys())
		case i > 0 && (covered == "" || s.Start < covered):
			return fmt.Errorf("shard %s %v overlaps shard %s %v", list[i-1].ID, list[i-1].keys(), s.ID, s.keys())
		case s.Start > covered:
			return fmt.Errorf("no shard has the keys %v", world.KeyRange{Start: covered, End: s.Start})
		}
		covered = s.End
	}
	if covered != "" {
		return fmt.Errorf("no shard has the keys %v", world.KeyRange{Start: covered})
	}
	return nil
}

// checkSlotOwners is checkOwners for the given number of slots.
func checkSlotOwners(list []Shard, slots int) error {
	type claim struct {
		SlotRange
		owner string
	}
	var claims []claim
	for _, s := range list {
		for _, r := range s.Slots {
			claims = append(claims, claim{SlotRange: r, owner: s.ID})
		}
	}
	slices.SortStableFunc(claims, func(a, b claim) int { return compareSlots(a.SlotRange, b.SlotRange) })
	covered := 0 // all smaller slots have an owner
	for i, c := range claims {
		if c.First < covered {
			return fmt.Errorf("slot %d belongs to both shard %s and shard %s", c.First, claims[i-1].owner, c.owner)
		}
		if c.First > covered {
			return fmt.Errorf("no shard has the slots %d-%d", covered, c.First-1)
		}
		covered = c.Last + 1
	}
	if covered < slots {
		return fmt.Errorf("no shard has the slots %d-%d", covered, slots-1)
	}
	return nil
}

// findShard returns the shard of a list that has the given ID.
func findShard(list []Shard, id string) (s Shard, ok bool) {
	if i := slices.IndexFunc(list, func(s Shard) bool { return s.ID == id }); i >= 0 {
		return list[i], true
	}
	return Shard{}, false
}

// keys returns the range of a shard without slots.
func (s Shard) keys() world.KeyRange { return world.KeyRange{Start: s.Start, End: s.End} }

// hasSlot reports whether the shard holds a slot.
func (s Shard) hasSlot(slot int) bool {
	return slices.ContainsFunc(s.Slots, func(r SlotRange) bool { return r.First <= slot && slot <= r.Last })
}

// hasReplica reports whether the node holds the shard.
func (s Shard) hasReplica(n *Node) bool {
	return slices.ContainsFunc(s.Replicas, func(r *Node) bool { return r.ID == n.ID })
}

// sameKeys reports whether two normalized shards have the same range and the same slots.
func (s Shard) sameKeys(other Shard) bool {
	return s.keys() == other.keys() && slices.Equal(s.Slots, other.Slots)
}

// stores returns the IDs of the replicas' nodes.
func (s Shard) stores() []world.NodeID { return xslices.Map(s.Replicas, idOf) }

// idOf returns the ID of a node, or 0 if n is nil.
func idOf(n *Node) world.NodeID {
	if n == nil {
		return 0
	}
	return world.NodeID(n.ID)
}

// replicaNames returns the names of the replicas' nodes, such as "n1, n2".
func (s Shard) replicaNames() string {
	return cmp.Or(xslices.Join(s.Replicas, ", ", func(n *Node) string { return n.Name }), "no node")
}

// placement returns a text that is equal for normalized shards with the same ID, keys and replicas.
func (s Shard) placement() string {
	return fmt.Sprintf("%q %q %q %v %v", s.ID, s.Start, s.End, s.Slots, s.stores())
}

// fingerprint returns a text that is equal for equal normalized lists.
func fingerprint(list []Shard) string {
	var text strings.Builder
	for _, s := range list {
		fmt.Fprintln(&text, s.placement(), idOf(s.Leader), s.Epoch)
	}
	return text.String()
}

// isBelow reports whether any counter of an epoch is smaller than that of another.
func isBelow(epoch, other []uint64) bool {
	for i := range min(len(epoch), len(other)) {
		if epoch[i] < other[i] {
			return true
		}
	}
	return false
}
