package region

import (
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/xslices"
)

// DiskLabel is the store label that holds a hexadecimal ID of the store's disk. A store that
// restarts with a different disk has lost its votes and acknowledged entries.
const DiskLabel = "disk"

// ClientsLabel is the store label that holds the host:port for clients. The store's main address is
// for traffic between nodes.
const ClientsLabel = "clients"

// APILabel is the store label that is set to APITxn on stores that serve the transactional API, and
// absent otherwise. It is the same on all stores of a cluster.
const APILabel = "api"

// The APIs that a cluster can serve.
const (
	APIRaw = "raw"
	APITxn = "txn"
)

// Label returns the value of a store's label, or "".
func Label(s *metapb.Store, key string) string {
	return xslices.Find(s.GetLabels(), func(l *metapb.StoreLabel) bool { return l.GetKey() == key }).GetValue()
}
