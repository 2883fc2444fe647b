package workloads_test

import (
	"ordeal/cluster"
	"ordeal/system/kvclient"
	"ordeal/system/kvclient/clienttest"
	"ordeal/workloads"
	"ordeal/world"
)

// The tests of package workloads can't import our own store's client as workloads see it, since that imports workloads.
func init() {
	workloads.NewStoreClient = func(p world.Proc) workloads.KV {
		return cluster.NewKV(kvclient.New(p, []world.Addr{clienttest.PDAddr}, kvclient.Options{}))
	}
}
