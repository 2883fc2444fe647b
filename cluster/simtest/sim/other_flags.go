package sim

import (
	"slices"

	"ordeal/cluster"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/setting"
	"ordeal/pd"
	"ordeal/world"
)

// Operators start nodes with other flags than the cluster's first nodes had. In a run whose faults
// may change configurations, every later node omits the flags for the settings of the cluster, as
// the commands in the manual do, and the fault reconfigure omits them or gives them other values.
// None of that may have any effect.

// flagsChange is the name of the change that replaces a node's own values of the cluster's
// settings.
const flagsChange = "cluster-flags"

// omitFlags makes node n start with the default values of the cluster's settings.
func (rc *reconfigurations) omitFlags(n world.NodeID) {
	if rc.mayChangeFlags() {
		rc.changes[n] = append(rc.changes[n], rc.changeFlags(n, pd.DefaultSettings(), "default"))
	}
}

// otherFlags returns the change of node n's flags, if any, that the fault reconfigure makes for a
// pick.
func (rc *reconfigurations) otherFlags(n world.NodeID, pick uint64) []cluster.Change {
	if !rc.mayChangeFlags() {
		return nil
	}
	if pick%2 == 0 {
		return []cluster.Change{rc.changeFlags(n, pd.DefaultSettings(), "default")}
	}
	return []cluster.Change{rc.changeFlags(n, lowestSettings(), "lowest")}
}

// lowestSettings returns valid settings that are as low as possible.
func lowestSettings() pd.Settings {
	lowest, err := pd.Settings{}.With(setting.Values{
		setting.Replicas:                    "1",
		setting.GCLifeTime:                  "1ms",
		"pd.store-disconnect-after":         "1ms",
		"pd.store-down-after":               "1ms",
		"pd.operator-timeout":               "1ms",
		"pd.operators-max":                  "1",
		"pd.operators-per-store-max":        "1",
		"pd.leader-transfers-max":           "1",
		"pd.leader-transfers-per-store-max": "1",
	})
	wire.Must(err, "choose the lowest settings")
	return lowest
}

// mayChangeFlags reports whether the run changes configurations, and the cluster has its first
// settings. Until then, flags are meant to have an effect. Once true, the result stays true.
func (rc *reconfigurations) mayChangeFlags() bool {
	if rc.sim.cfg.Changes != nil && !rc.settingsStored {
		stores := rc.sim.allStores()
		rc.settingsStored = len(stores) > 0 && !slices.ContainsFunc(stores, lacksSettings)
	}
	return rc.settingsStored
}

// lacksSettings reports whether the latest incarnation of s has not received the stored settings.
func lacksSettings(s *simStore) bool {
	if s.store == nil {
		return true
	}
	_, stored := s.store.Settings()
	return !stored
}

// changeFlags returns the change that starts node n with flags for the settings s. name stands for
// those settings in reports.
func (rc *reconfigurations) changeFlags(n world.NodeID, s pd.Settings, name string) cluster.Change {
	if rc.sim.store(n) != nil {
		// A crash may have cost one of the first stores its first copy of the settings.
		s.Stores.ClockDrift = max(s.Stores.ClockDrift, rc.sim.cfg.Store.ClockDrift)
	}
	apply := func(c *cluster.Config) (from, to any) {
		c.PD.Settings = s
		c.Store.Stores = s.Stores
		return "earlier", name
	}
	return cluster.Change{Name: flagsChange, Apply: apply}
}
