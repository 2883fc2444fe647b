package knobs

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/system/store"
	"ordeal/world"
)

// changeableKnobs names the knobs that the fault reconfigure changes on single nodes, by role. It
// omits the knobs on which all nodes must agree, such as those of leases, and those from which a
// check derives one bound for the whole cluster, such as the tick.
var changeableKnobs = map[target.Role][]string{
	target.RoleStore: {
		"snapshots.chunk", "snapshots.window", "snapshots.sending", "snapshots.receiving", "snapshots.ingest",
		"snapshots.table", "check-ticks", "sizes.right-derive", "sizes.log-bytes", "sizes.cache-bytes",
		"sizes.waiting-max", "sizes.promote-lag", "sizes.check-bytes", "buffers.compact-entries",
		"buffers.compact-bytes", "buffers.log-grace", "buffers.log-budget", "buffers.ops", "buffers.ops-bytes",
		"buffers.message-bytes", "buffers.apply-bytes", "buffers.inflight", "buffers.entries",
		"buffers.garbage-bytes", "buffers.hash-bytes", "buffers.split-candidates", "buffers.messages",
		"buffers.votes", "buffers.uncommitted", "buffers.reads", "sizes.scan-keys", "sizes.inline-bytes",
	},
	target.RolePD: {
		"buffers.ids", "buffers.regions-per-tick", "pd.log-entries", "pd.log-bytes", "pd.cache-bytes",
		"pd.region-flush",
	},
}

const (
	// changeStream is the random stream from which a fault generates knobs. The labels of a store
	// come from the stream changeStream plus the store's ID.
	changeStream = 0xc4a26e << 32
	// A fault generates one in changeOdds changeable knobs again, and likewise changes a store's
	// address and each of its labels.
	changeOdds = 2
	// One in unlabeledOdds changes of a location label removes it.
	unlabeledOdds = 8
	// A store that moves gets one of movedPorts ports, starting at firstMovedPort.
	firstMovedPort, movedPorts = 7500, 500
	// fastChunkBytes is the smallest snapshot chunk with which large regions move in time.
	fastChunkBytes = 4 << 10
)

// changes implements cluster.Config.Changes for the run that cfg describes. All nodes of a role get
// the same knobs from one pick, as when an operator rolls out a new configuration.
func (k *Knobs) changes(cfg Params, id world.NodeID, pick uint64) (all []cluster.Change) {
	role := target.RoleStore
	if cluster.IsPD(id) {
		role = target.RolePD
	}
	if !k.RealSize.Enabled { // the bounds of such a run hold only for the production values
		rng := rand.New(rand.NewPCG(pick, changeStream))
		other := generate(cfg, rng)
		// A run whose chunks are large enough may have steps that rely on it.
		chunkMin := min(k.Store.SnapshotChunkBytes, fastChunkBytes)
		other.Store.SnapshotChunkBytes = max(other.Store.SnapshotChunkBytes, chunkMin)
		for name, value := range other.All() {
			if slices.Contains(changeableKnobs[role], name) && xrand.OneIn(rng, changeOdds) {
				all = append(all, knobChange(name, value))
			}
		}
	}
	if role == target.RoleStore {
		all = append(all, k.labelChanges(id, rand.New(rand.NewPCG(pick, changeStream+uint64(id))))...)
	}
	return all
}

// isChangeable reports whether the fault reconfigure may change the row's knob.
func (r row) isChangeable() bool {
	return slices.Contains(changeableKnobs[target.RoleStore], r.name) ||
		slices.Contains(changeableKnobs[target.RolePD], r.name)
}

// knobChange returns the change that gives a knob a value.
func knobChange(name string, value any) cluster.Change {
	apply := func(c *cluster.Config) (from, to any) {
		k := Knobs{Config: *c}
		for _, s := range k.table(Params{}) {
			if i := slices.IndexFunc(s.rows, func(r row) bool { return r.name == name }); i >= 0 {
				from = s.rows[i].value()
				s.rows[i].setValue(value)
			}
		}
		*c = k.Config
		return from, value
	}
	return cluster.Change{Name: name, Apply: apply}
}

// labelChanges returns random changes of a store's address and location. The store may move to a
// zone or a rack that has had no store, even in a cluster without labels.
func (k *Knobs) labelChanges(id world.NodeID, rng *rand.Rand) (all []cluster.Change) {
	if xrand.OneIn(rng, changeOdds) {
		address := fmt.Sprintf("s%d:%d", id, firstMovedPort+rng.IntN(movedPorts))
		all = append(all, labelChange("address", region.ClientsLabel, address))
	}
	if k.RealSize.Enabled {
		return all // its bounds assume that a replica can move to any store
	}
	relocate := func(key string, domains int) {
		value := fmt.Sprint(rng.IntN(domains + 1))
		if xrand.OneIn(rng, unlabeledOdds) {
			value = ""
		}
		if xrand.OneIn(rng, changeOdds) {
			all = append(all, labelChange(key, key, value))
		}
	}
	relocate(zoneLabel, max(k.zones, 1))
	if k.racks > 0 {
		relocate(rackLabel, k.racks)
	}
	return all
}

// labelChange returns the change that sets a label of a store, or removes it if the value is "".
func labelChange(name, key, value string) cluster.Change {
	const missing = "default"
	apply := func(c *cluster.Config) (from, to any) {
		from = missing
		var labels []store.Label
		for _, l := range c.Store.Labels {
			if l.Key == key {
				from = l.Value
			} else {
				labels = append(labels, l)
			}
		}
		if value != "" {
			labels = append(labels, store.Label{Key: key, Value: value})
		}
		c.Store.Labels = labels
		return from, cmp.Or(value, missing)
	}
	return cluster.Change{Name: name, Apply: apply}
}
