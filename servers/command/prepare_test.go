package command

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness/known"
	"ordeal/harness/runs"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/simrun"
)

func TestOnlyRunsWithoutRulesAreCut(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		rules   []known.Rule
		upgrade *machines.Upgrade
		isCut   bool
	}{
		"no rule":                 {isCut: true},
		"rule for all versions":   {rules: []known.Rule{{}}},
		"rule for this version":   {rules: []known.Rule{{Versions: known.List{"v1.0..v1.5"}}}},
		"rule for other versions": {rules: []known.Rule{{Versions: known.List{"v2.0"}}}, isCut: true},
		"rule and an upgrade":     {rules: []known.Rule{{Versions: known.List{"v2.0"}}}, upgrade: new(machines.Upgrade)},
	} {
		c := &command{flags: new(flag.FlagSet), subject: runs.Subject{Version: "v1.2"}}
		c.Upgrade = test.upgrade
		run := runs.Config{Observers: runs.Observers{Known: test.rules}}
		c.adjustSimulated(&run, new(simrun.Executor))
		require.Equal(t, test.isCut, run.CutAt == runs.CutAtFailure, name)
	}
}
