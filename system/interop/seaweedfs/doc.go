// Package seaweedfs runs SeaweedFS's unmodified TiKV filer store on a cluster whose stores are
// killed:
//
//	go -C system/interop/seaweedfs test -tags tikv ./...
//
// It is a separate module because the filer uses client-go v2.0.7, an older version than package
// interop does. Without the tag, only the raw and transactional tests of that client run.
package seaweedfs
