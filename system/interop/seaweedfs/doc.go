// Package seaweedfs runs SeaweedFS' filer store for TiKV, unmodified, on a cluster whose stores are killed:
//
//	go -C system/interop/seaweedfs test -tags tikv ./...
//
// It is a module of its own, since the filer uses an older version of TiKV's client than package interop: v2.0.7. Without
// the tag only the tests of that client run, with raw calls and transactions.
package seaweedfs
