// Package restart checks that a restart would change nothing. An observer loads an inert twin from
// a running node's disk, with the code that a restart uses, and compares the two by reflection.
//
// Every field is compared by default, including unexported ones. A field opts out with a tag:
//
//	restart:"volatile"    a restart may lose the value
//	restart:"volatile=X"  a restart may lose the field X of the value, whose type has no tags
//	restart:"unordered"   the order of the slices in the value is irrelevant
//	restart:"external"    the value is not the node's own state, so it is not measured either
//
// Functions are ignored, and a nil pointer, slice or map equals an empty one.
package restart

import (
	"cmp"
	"fmt"
	"reflect"

	"ordeal/internal/kv/engine"
)

// Twin is a running node and an inert copy that was loaded from its disk.
type Twin struct {
	// Live points to the running node. If it is nil, only Stray may be called.
	Live any
	// Loaded points to the copy, and has the same type as Live.
	Loaded any
	// Disk is the inert engine from which Loaded was read.
	Disk *engine.Engine
	// Members is the total number of members of the regions that the node knows.
	Members int
	// Limits holds the maximum number of elements in each history or buffer that an idle node may
	// keep, by "type.field".
	Limits map[string]int
}

// Diff describes the first difference between the node and its twin, or returns "". It also names
// the last writers of the records of the first region that differs.
func (t *Twin) Diff() (diff string) {
	var region uint64
	for _, d := range (comparer{}).compare(reflect.ValueOf(t.Live), reflect.ValueOf(t.Loaded), "") {
		region = cmp.Or(region, d.id)
		diff = cmp.Or(diff, fmt.Sprintf("%s is %s in memory, but %s after a restart", d.path[1:], d.live, d.loaded))
	}
	keys := [][]byte{engine.RegionStateKey(region), engine.ApplyStateKey(region), engine.HardStateKey(region)}
	for _, key := range keys {
		if writer := t.Disk.LastWriter(key); diff != "" && writer != "" {
			diff += "; " + engine.DescribeKey(key) + writer
		}
	}
	return diff
}

// Stray describes the first key on the disk that belongs to nothing that was loaded, or returns "".
// A hard state is never stray: an uninitialized peer may have voted before a restart, and needs
// that vote if a message recreates it.
func (t *Twin) Stray() string {
	key := t.Disk.FirstUnclaimed(func(key []byte) bool {
		region, ok := engine.DecodeRaftKey(key)
		return ok && string(key) == string(engine.HardStateKey(region))
	})
	if key == nil {
		return ""
	}
	return engine.DescribeKey(key) + t.Disk.LastWriter(key)
}
