// Package interop tests Ordeal with unmodified TiKV clients: client-go, with both the raw and the
// transactional API, and go-ycsb.
//
// It is a separate module because those clients need an older gRPC than Ordeal. The tests build the
// ordeal binary and run against a cluster of six processes. The versions in go.mod are pinned,
// since newer versions of client-go are unavailable as modules or do not build. Package seaweedfs
// covers an older version.
package interop
