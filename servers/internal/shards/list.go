package shards

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/world"
)

// This file has the functions of one list of shards, which depend on no state of a run.

// scheme is the way in which a system divides its keys.
type scheme servers.Sharding

// can reports whether the adapter supports a kind of change.
func (g scheme) can(role servers.ShardRole) bool { return slices.Contains(g.Roles, role) }

// movesInSteps reports whether moves belong to the variant conf-change/move. A replica that moves in one call
// belongs to conf-change/replace.
func (g scheme) movesInSteps() bool {
	return g.can(servers.MoveShard) && (g.Slots > 0 || len(g.MoveSteps) > 0)
}

// check returns an error if Ordeal could not use one of the roles.
func (g scheme) check() error {
	const requires = "shards: the role %s requires the role %s: declare both"
	hasLearners := g.can(servers.AddLearner)
	switch {
	case g.can(servers.AddReplica) != g.can(servers.RemoveReplica):
		return fmt.Errorf("shards: the roles %s and %s require each other: declare both",
			servers.AddReplica, servers.RemoveReplica)
	case g.can(servers.MergeShard) && !g.can(servers.SplitShard):
		return fmt.Errorf(requires, servers.MergeShard, servers.SplitShard)
	case g.can(servers.SplitShard) && g.Slots > 0 && g.SlotOf == nil:
		return fmt.Errorf("shards: the role %s requires the function that maps keys to slots", servers.SplitShard)
	case hasLearners != g.can(servers.ChangeVoters), hasLearners != g.can(servers.LeaveJoint):
		return fmt.Errorf("shards: the roles %s, %s and %s require each other: declare all three",
			servers.AddLearner, servers.ChangeVoters, servers.LeaveJoint)
	case hasLearners && !g.can(servers.RemoveReplica):
		return fmt.Errorf(requires, servers.AddLearner, servers.RemoveReplica)
	case g.can(servers.BatchSplitShard) && g.Slots > 0:
		return fmt.Errorf("shards: the role %s requires ranges of keys, but the system has slots",
			servers.BatchSplitShard)
	case len(g.MoveSteps) > 0 && !g.can(servers.MoveShard):
		return fmt.Errorf("shards: the steps of a move require the role %s", servers.MoveShard)
	}
	return nil
}

// OpeningPlan returns a plan with one change of each of the main kinds that a system supports, one election
// time apart, and without any other fault. It returns "" if there are none.
func OpeningPlan(g servers.Sharding, election time.Duration) string {
	var plan strings.Builder
	at := time.Second
	for _, change := range []struct {
		role  servers.ShardRole
		fault string
	}{
		{role: servers.TransferShard, fault: "transfer-leader region(0) to(0)"},
		{role: servers.AddReplica, fault: "conf-change add region(0) on(0)"},
		{role: servers.SplitShard, fault: "split region(0)"},
		{role: servers.RemoveReplica, fault: "conf-change remove region(0) from(0)"},
	} {
		if scheme(g).can(change.role) {
			fmt.Fprintf(&plan, "+%v %s\n", at, change.fault)
			at += election
		}
	}
	return plan.String()
}

// normalize returns a copy of a list, in which the shards, their slots and their replicas are sorted. A
// leader that is no replica counts as unknown. An error wraps ErrMalformedShards.
func (g scheme) normalize(list []servers.Shard) ([]servers.Shard, error) {
	list = slices.Clone(list)
	for i := range list {
		s := &list[i]
		if err := g.checkForm(*s); err != nil {
			return nil, fmt.Errorf("%w: item %d, with the ID %q: %w", servers.ErrMalformedShards, i+1, s.ID, err)
		}
		s.Slots = slices.SortedFunc(slices.Values(s.Slots), compareSlots)
		for _, nodes := range []*[]*servers.Node{&s.Replicas, &s.Learners, &s.Promoting, &s.Demoting} {
			*nodes = slices.SortedFunc(slices.Values(*nodes), func(a, b *servers.Node) int { return a.ID - b.ID })
		}
		if s.Leader != nil && !hasReplica(*s, s.Leader) {
			s.Leader = nil
		}
	}
	slices.SortStableFunc(list, func(a, b servers.Shard) int {
		return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.ID, b.ID))
	})
	return list, nil
}

// compareSlots orders ranges of slots by their first slots.
func compareSlots(a, b servers.SlotRange) int { return a.First - b.First }

// checkForm returns an error for a shard that no state of the system, correct or not, can explain.
func (g scheme) checkForm(s servers.Shard) error {
	switch {
	case s.ID == "":
		return errors.New("the ID is empty")
	case slices.Contains(s.Replicas, nil):
		return errors.New("a replica is no node of the cluster")
	case g.Slots == 0 && len(s.Slots) > 0:
		return errors.New("it has slots, but the number of slots is not declared")
	}
	for _, n := range slices.Concat(s.Learners, s.Promoting, s.Demoting) {
		if n == nil || !hasReplica(s, n) {
			return errors.New("a learner, or a voter of a joint configuration, is not among the replicas")
		}
	}
	for _, r := range s.Slots {
		if r.First < 0 || r.First > r.Last || r.Last >= g.Slots {
			return fmt.Errorf("invalid slots %d-%d (valid: 0-%d)", r.First, r.Last, g.Slots-1)
		}
	}
	return nil
}

// holds reports whether a key belongs to a shard. It returns false if the hash function is unknown.
func (g scheme) holds(s servers.Shard, key string) bool {
	if g.Slots == 0 {
		return rangeOf(s).Contains(key)
	}
	return g.SlotOf != nil && hasSlot(s, g.SlotOf(key))
}

// hasKeys reports whether any key belongs to a shard, which may have given away all its slots.
func (g scheme) hasKeys(s servers.Shard) bool { return g.Slots == 0 || len(s.Slots) > 0 }

// overlap reports whether two shards have a key in common.
func (g scheme) overlap(a, b servers.Shard) bool {
	if g.Slots == 0 {
		return rangeOf(a).Overlaps(rangeOf(b))
	}
	startsIn := func(s, other servers.Shard) bool {
		return slices.ContainsFunc(s.Slots, func(r servers.SlotRange) bool { return hasSlot(other, r.First) })
	}
	return startsIn(a, b) || startsIn(b, a)
}

// checkOwners returns an error unless each key belongs to exactly one shard of a normalized list.
func (g scheme) checkOwners(list []servers.Shard) error {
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
func checkRangeOwners(list []servers.Shard) error {
	covered := "" // all smaller keys have an owner
	for i, s := range list {
		switch {
		case s.End != "" && s.End <= s.Start:
			return fmt.Errorf("shard %s has the empty range %v", s.ID, rangeOf(s))
		case i > 0 && (covered == "" || s.Start < covered):
			return fmt.Errorf("shard %s %v overlaps shard %s %v", list[i-1].ID, rangeOf(list[i-1]), s.ID, rangeOf(s))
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
func checkSlotOwners(list []servers.Shard, slots int) error {
	type claim struct {
		servers.SlotRange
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
func findShard(list []servers.Shard, id string) (s servers.Shard, ok bool) {
	if i := slices.IndexFunc(list, func(s servers.Shard) bool { return s.ID == id }); i >= 0 {
		return list[i], true
	}
	return servers.Shard{}, false
}

// rangeOf returns the range of a shard without slots.
func rangeOf(s servers.Shard) world.KeyRange { return world.KeyRange{Start: s.Start, End: s.End} }

// hasSlot reports whether the shard holds a slot.
func hasSlot(s servers.Shard, slot int) bool {
	return slices.ContainsFunc(s.Slots, func(r servers.SlotRange) bool { return r.First <= slot && slot <= r.Last })
}

// hasReplica reports whether the node holds the shard.
func hasReplica(s servers.Shard, n *servers.Node) bool { return hasNode(s.Replicas, n) }

// hasNode reports whether n is one of the nodes.
func hasNode(nodes []*servers.Node, n *servers.Node) bool {
	return slices.ContainsFunc(nodes, func(other *servers.Node) bool { return other.ID == n.ID })
}

// votersOf returns the replicas that are not learners.
func votersOf(s servers.Shard) []*servers.Node {
	return xslices.Filter(s.Replicas, func(n *servers.Node) bool { return !hasNode(s.Learners, n) })
}

// isJoint reports whether the shard is in a joint configuration.
func isJoint(s servers.Shard) bool { return len(s.Promoting)+len(s.Demoting) > 0 }

// sameKeys reports whether two normalized shards have the same range and the same slots.
func sameKeys(s servers.Shard, other servers.Shard) bool {
	return rangeOf(s) == rangeOf(other) && slices.Equal(s.Slots, other.Slots)
}

// knownNodes returns the nodes that are not nil.
func knownNodes(nodes ...*servers.Node) []*servers.Node {
	return xslices.Filter(nodes, func(n *servers.Node) bool { return n != nil })
}

// idOf returns the ID of a node, or 0 if n is nil.
func idOf(n *servers.Node) world.NodeID {
	if n == nil {
		return 0
	}
	return world.NodeID(n.ID)
}

// replicaNames returns the names of the replicas' nodes, such as "n1, n2, n3 (learner)".
func replicaNames(s servers.Shard) string {
	describe := func(n *servers.Node) string {
		switch {
		case hasNode(s.Learners, n):
			return n.Name + " (learner)"
		case hasNode(s.Promoting, n):
			return n.Name + " (promoting)"
		case hasNode(s.Demoting, n):
			return n.Name + " (demoting)"
		}
		return n.Name
	}
	return cmp.Or(xslices.Join(s.Replicas, ", ", describe), "no node")
}

// placementOf returns a text that is equal for normalized shards with the same ID, keys and replicas.
func placementOf(s servers.Shard) string {
	return fmt.Sprintf("%q %q %q %v %v", s.ID, s.Start, s.End, s.Slots, replicaNames(s))
}

// fingerprint returns a text that is equal for equal normalized lists.
func fingerprint(list []servers.Shard) string {
	var text strings.Builder
	for _, s := range list {
		fmt.Fprintln(&text, placementOf(s), idOf(s.Leader), s.Epoch)
	}
	return text.String()
}

// The leading counters of Shard.Epoch, if it has at least changeCounters.
const (
	replicaCounter = iota
	keyCounter
	changeCounters
)

// hasChangeCounters reports whether the epoch of a shard counts the changes of its replicas and its keys.
func hasChangeCounters(s servers.Shard) bool { return len(s.Epoch) >= changeCounters }

// isBelow reports whether any counter of an epoch is smaller than that of another.
func isBelow(epoch, other []uint64) bool {
	for i := range min(len(epoch), len(other)) {
		if epoch[i] < other[i] {
			return true
		}
	}
	return false
}
