// Package adaptertest_test tries all adapters alike, each with the real system, where that is installed.
package adaptertest_test

import (
	"os"
	"strings"
	"testing"

	"ordeal/harness/adapters/adaptertest"
	"ordeal/harness/adapters/etcd"
	"ordeal/harness/adapters/nats"
	"ordeal/harness/adapters/redis"
	"ordeal/harness/adapters/sqldb"
	"ordeal/harness/adapters/zookeeper"
	"ordeal/harness/process"
)

// TestAdapters tries those systems whose programs are there: in PATH, or where ORDEAL_ETCD and its like say.
func TestAdapters(t *testing.T) {
	t.Parallel()
	for name, a := range map[string]process.Adapter{
		"etcd":      etcd.New(),
		"postgres":  sqldb.NewPostgres(),
		"redis":     redis.New(),
		"nats":      nats.New(),
		"zookeeper": zookeeper.New(),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			adaptertest.Run(t, a, process.Settings{Bin: os.Getenv("ORDEAL_" + strings.ToUpper(name))})
		})
	}
}
