package generate

import (
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// The generator only inspects a target, so these have capabilities without implementations.

// stores is a target of stores that are all up.
type stores struct {
	target.Target
	count int
}

func (s stores) Nodes() (all []target.Node) {
	for i := range s.count {
		all = append(all, target.Node{ID: world.NodeID(i + 1)})
	}
	return all
}

// processTarget has the capabilities that only real processes have.
type processTarget struct {
	stores
	target.Processes
	target.Latencies
	target.MemberReplacements
	target.WallClocks
}

func newProcessTarget(count int) *processTarget { return &processTarget{stores: stores{count: count}} }

func (*processTarget) SetTraits(traits *target.Traits) { traits.Election = 2 * time.Second }
func (*processTarget) Leader() world.NodeID            { return 2 }
func (*processTarget) Tolerates(target.DataFault) bool { return false }
func (*processTarget) Unwrap() []any                   { return []any{adminCommands{}} }

// adminCommands adds two maintenance commands to a target.
type adminCommands struct{ anyCommands }

type anyCommands = target.AdminCommands

func (adminCommands) AdminCommands() []string { return []string{"compact", "defragment"} }

// slowableTarget is a server whose links, disks and goroutines can be slow.
type slowableTarget struct {
	*processTarget
	target.Links
	target.Disks
	target.Slowdowns
	target.ConnectionHolds
	election time.Duration
}

func newSlowableTarget(election time.Duration) slowableTarget {
	return slowableTarget{processTarget: newProcessTarget(3), election: election}
}

func (s slowableTarget) SetTraits(traits *target.Traits) {
	traits.Election, traits.RequestTimeout, traits.RandomPauses = s.election, 2*time.Second, true
}

// shardedTarget has the capabilities of the simulated store, and one region on its first three stores.
type shardedTarget struct {
	stores
	target.Links
	target.Pauses
	target.Disks
	target.Simulator
	target.Internals
	target.Losses
	target.Transfers
	target.Members
	target.JointMembers
	target.Splits
	target.BatchSplits
	target.Merges
	target.PDMembers
	target.PDOperators
}

func newShardedTarget(count int) shardedTarget { return shardedTarget{stores: stores{count: count}} }

func (s shardedTarget) Nodes() []target.Node {
	return append(s.stores.Nodes(), target.Node{ID: 100, Role: target.RolePD})
}

func (s shardedTarget) Regions() []target.Region {
	return []target.Region{{ID: 1, Peers: []target.Peer{{Store: 1}, {Store: 2}, {Store: 3}}[:min(3, s.count)]}}
}

func (shardedTarget) SetTraits(traits *target.Traits) {
	traits.StorageFaults, traits.DelayPatterns = true, true
}

// slowTarget is a target that elects leaders as slowly as real systems do.
type slowTarget struct {
	target.Target
	election time.Duration
}

func (s slowTarget) Unwrap() target.Target           { return s.Target }
func (s slowTarget) SetTraits(traits *target.Traits) { traits.Election = s.election }

// simulatedVariants returns the families that the schedule of a simulated system can have.
func simulatedVariants() []fault.Variant {
	return xslices.Filter(catalog.Variants, func(f fault.Variant) bool {
		return f.IsGenerated() && f.MissingCapability(fault.Options{}) == ""
	})
}

// lengthOf returns the planned time from the start of the schedule to the end of its last fault.
func lengthOf(s nemesis.Schedule) (end time.Duration) {
	for _, e := range s {
		end = max(end, e.End())
	}
	return end
}

// availableVariants returns the names of the families that are available for a target.
func availableVariants(t target.Target) (names []string) {
	for _, f := range catalog.Variants {
		if f.Unavailable(len(target.StoresOf(t)), fault.OptionsFor(t)) == "" {
			names = append(names, f.Name)
		}
	}
	return names
}
