package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/servers"
	"ordeal/servers/internal/machines"
)

// TestOpenBuildUsesKeptExecutables checks that a run on a recorded build uses none of the original
// paths, whose files may have been rebuilt since.
func TestOpenBuildUsesKeptExecutables(t *testing.T) {
	t.Parallel()
	c := new(command)
	c.Settings = servers.Settings{Bin: "/v1/server", Programs: map[string]string{"pd": "/v1/pd"}}
	c.Upgrade = &machines.Upgrade{Settings: servers.Settings{Bin: "/v2/server"}}
	kept := map[string]string{"/v1/server": "/kept/1", "/v1/pd": "/kept/2", "/v2/server": "/kept/3"}

	executor, err := c.openBuild(nil, c.describeBuild(), kept)
	require.NoError(t, err)
	old := executor.(realExecutor).command
	require.Equal(t, "/kept/1", old.Settings.Bin)
	require.Equal(t, "/kept/2", old.Settings.Programs["pd"])
	require.Equal(t, "/kept/3", old.Upgrade.Settings.Bin)
	require.Equal(t, "/v2/server", c.Upgrade.Settings.Bin, "the current build must not change")
}
