// Package adaptertest_test runs the conformance test for every adapter whose system is installed.
package adaptertest_test

import (
	"os"
	"strings"
	"testing"

	"ordeal/internal/testutil"
	"ordeal/servers"
	"ordeal/servers/adapters/adaptertest"
	"ordeal/servers/adapters/internal/etcd"
	"ordeal/servers/adapters/internal/nats"
	"ordeal/servers/adapters/internal/redis"
	"ordeal/servers/adapters/internal/sqldb"
	"ordeal/servers/adapters/internal/zookeeper"
)

// bundledAdapters returns the adapters for other people's servers, by name.
func bundledAdapters() map[string]servers.Adapter {
	return map[string]servers.Adapter{
		"etcd":          etcd.New(),
		"postgres":      sqldb.NewPostgres(),
		"redis":         redis.New(),
		"redis-cluster": redis.NewCluster(),
		"nats":          nats.New(),
		"zookeeper":     zookeeper.New(),
	}
}

// TestAdapters tests each system whose executable is in PATH or is named by a variable such as
// ORDEAL_ETCD.
func TestAdapters(t *testing.T) {
	testutil.OnlySlow(t)
	t.Parallel()
	for name, a := range bundledAdapters() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program, _, _ := strings.Cut(name, "-")
			adaptertest.Run(t, a, servers.Settings{Bin: os.Getenv("ORDEAL_" + strings.ToUpper(program))})
		})
	}
}
