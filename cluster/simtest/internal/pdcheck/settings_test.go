package pdcheck

import (
	"testing"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/version"
	"ordeal/pd"
)

func TestSettings(t *testing.T) {
	t.Parallel()
	// changeAndElect lets a leader change its replicas to 5, and then elects one with the given
	// number.
	changeAndElect := func(requested string, replicas int) func(*fixture) {
		return func(f *fixture) {
			var h settingsHistory
			cfg := f.cfg
			h.onChanged(f.leader, pd.SettingsChanged{Settings: cfg.Settings, Version: version.V5})
			cfg.Replicas = 5
			req := &ordealpb.PolicyRequest{Change: &ordealpb.PolicyRequest_Set{Set: requested}}
			h.onChanged(f.leader, pd.SettingsChanged{Settings: cfg.Settings, Version: version.V5, Request: req})
			cfg.Replicas = replicas
			h.onTookOver(f.leader, pd.TookOver{Config: cfg, Version: version.V5})
		}
	}
	runScenarios(t, Settings, []scenario{
		{do: changeAndElect("pd.replicas=5", 5)},
		{do: changeAndElect("pd.replicas=5", 3)}, // the change was not committed
		{want: `pd.replicas changed from "5" to "1"`, do: changeAndElect("pd.replicas=5", 1)},
		{want: `pd.replicas changed from "3" to "5"`, do: changeAndElect("pd.gc-life-time=1h", 5)},
	})
}
