package store

import (
	"bytes"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/setting"
)

// PD stores the settings of the cluster, so they are a part of the checkpoint on each store's disk.
// A store uses them from its admission on, and also after a restart during which PD is unreachable.
// Until PD has stored any, the store uses its own values, and proposes them to PD.

// Settings returns the settings of the cluster that the store applies, and whether they are from
// PD.
func (s *Store) Settings() (_ setting.Stores, stored bool) { return s.cfg.Stores, s.hasStoredSettings }

// proposedSettings returns the value of NodeVersions.proposed_settings.
func (s *Store) proposedSettings() string {
	if s.hasStoredSettings {
		return ""
	}
	defaults := setting.DefaultStores()
	return setting.Proposal(s.cfg.Stores.Fields().Values(), defaults.Fields().Values())
}

// adoptSettings applies the settings in checkpoint c, which replaces old. Either may be nil.
func (s *Store) adoptSettings(c, old *ordealpb.PDCheckpoint) {
	policy := policyIn(c)
	if bytes.Equal(policy, policyIn(old)) {
		return
	}
	stored := wire.MustDecode[ordealpb.PlacementPolicy](policy).GetSettings()
	if stored == "" {
		return
	}
	before := s.cfg.Stores
	err := s.cfg.Stores.Fields().Set(setting.Decode(stored))
	wire.Must(err, "adopt the settings of the cluster")
	s.hasStoredSettings = true
	if s.cfg.Stores == before {
		return
	}

	if s.leases != nil {
		s.leases.Length = newLeases(s.cfg).Length
	}
	for _, p := range s.sortedPeers {
		p.size.onLimitsChanged(&s.cfg)
		p.hibernation.hasNewLimits = true
	}
}

// policyIn returns the encoded policy in a checkpoint, or nil.
func policyIn(c *ordealpb.PDCheckpoint) []byte {
	key := engine.PDKey(engine.PDPolicyName)
	for _, w := range c.GetState().GetWrites() {
		if bytes.Equal(w.GetKey(), key) {
			return w.GetValue()
		}
	}
	return nil
}
