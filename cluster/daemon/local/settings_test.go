package local

import (
	"flag"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/daemon"
	"ordeal/pd"
)

// firstMember returns the configuration with which the first PD member of a local cluster starts.
func firstMember(t *testing.T, o Options) pd.Config {
	require.NoError(t, o.Validate())
	o.Host = defaultHost
	c := &Cluster{options: o}
	require.NoError(t, c.prepare())
	n := Node{Dir: filepath.Join(o.Dir, "pd1"), Settings: c.settings(daemon.RolePD, c.Topology.PD[0])}
	require.NoError(t, n.writeSettings())

	var s daemon.Settings
	fs := flag.NewFlagSet("pd", flag.ContinueOnError)
	s.Register(fs, daemon.RolePD)
	require.NoError(t, fs.Parse(n.args()[1:]))
	require.NoError(t, s.Load(fs, func(string) (string, bool) { return "", false }))
	require.NoError(t, s.Complete())
	return s.ClusterConfig().PD
}

func TestOverridesReplaceLocalDefaults(t *testing.T) {
	t.Parallel()
	c := firstMember(t, Options{Dir: t.TempDir()})
	require.Zero(t, c.BootstrapDelay)
	require.Equal(t, tick, c.Tick)

	c = firstMember(t, Options{Dir: t.TempDir(), Overrides: daemon.Overrides{"pd.bootstrap-delay": "1h", "pd.tick": "1s"}})
	require.Equal(t, time.Hour, c.BootstrapDelay)
	require.Equal(t, time.Second, c.Tick)
}

func TestRestartKeepsReplicas(t *testing.T) {
	t.Parallel()
	o := Options{Dir: t.TempDir()}
	require.Equal(t, nodeCount, firstMember(t, o).Replicas)
	require.Equal(t, 2, firstMember(t, Options{Dir: o.Dir, Overrides: daemon.Overrides{"pd.replicas": "2"}}).Replicas)
	require.Equal(t, 2, firstMember(t, o).Replicas)
}
