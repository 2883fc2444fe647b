package workloadkv

import (
	"slices"

	"ordeal/checker"
	"ordeal/cluster/internal/names"
	"ordeal/internal/xslices"
	"ordeal/system/kvclient"
)

// TakeRoutes implements workloads.Routes.
func (k *KV) TakeRoutes() []checker.Route { return takeRoutes(k.c) }

// TakeRoutes implements workloads.Routes.
func (k *TxnKV) TakeRoutes() []checker.Route { return takeRoutes(k.c) }

func takeRoutes(c *kvclient.Client) []checker.Route {
	return xslices.Map(slices.Compact(c.TakeContacts()), func(to kvclient.Contact) checker.Route {
		return checker.Route{Keys: names.KeysOf(to.Region), Node: to.Store, Served: to.Served}
	})
}
