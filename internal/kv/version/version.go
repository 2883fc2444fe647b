// Package version numbers the formats that nodes persist and replicate, so that builds can be
// replaced one node at a time.
//
// A build supports a [Range] of versions, and a cluster runs at one version, which PD raises once
// every node supports a higher one. Until then, a newer build must write, and apply, exactly what
// the older build does. Code therefore gates each change on the cluster version:
//
//	if s.ClusterVersion() >= version.V2 {
//		op.NewField = value
//	}
//
// The gate belongs where an entry is proposed, never where it is applied: replicas learn of a new
// version at different log positions, so the entry itself must select the behavior.
//
// Without a gate, an old replica would skip a new field, as protobuf prescribes, and diverge
// silently. These rules keep a node from meeting a format that it does not know:
//
//   - PD raises the version only once all nodes have recently reported that they support it. A node
//     that is down holds it back, because that node may return with any build.
//   - Every packet carries its sender's version, which a store records before it handles the
//     packet. No disk thus holds an entry of a version that it has not recorded, and raising the
//     version needs no second phase.
//   - A node reads the version of its directory before it opens Pebble, so a directory that it
//     refuses stays untouched.
//   - A node stops at an unknown field or enum value in stored data, before it applies any part of
//     it. Nodes remove unknown parts from requests, so a client cannot cause such a stop.
//
// The file testdata/vN.txt freezes the formats of version N, except those of snapshot chunks and of
// the pairs in a backup. Only a run with mixed builds can notice that the effect of an existing
// entry has changed. Nothing migrates old data, so the first build that drops version 1 must add
// that. CONTRIBUTING.md lists the steps of a change.
package version

import (
	"errors"
	"fmt"
)

// Version identifies a set of persistent formats, and the rules for applying log entries. Zero
// means that a node has not learned its cluster's version yet.
type Version uint32

// The versions, in ascending order. Each comment lists the changes that the version enables.
const (
	// V1 is the first negotiated version. Earlier builds count as version 0, and are refused.
	V1 Version = 1
	// V2 enables the following changes:
	//   - Stores ingest snapshots as tables, and record an unfinished ingestion on their disks.
	//   - Stores keep large values in Pebble's blob files, and a WAL record may refer to a value in
	//     an earlier record.
	V2 Version = 2
	// V3 lets a transactional command select a layout with fewer records; see mvcc.Layout.
	V3 Version = 3
	// V4 refuses the transactional commands that would commit a key out of order, or let a secondary
	// key decide its transaction; see mvcc.Layout.Lenient.
	V4 Version = 4
	// V5 enables the following changes:
	//   - A member joins PD only once the voters have registered its disk; see pd/admission.go. The
	//     record of that is also written at lower versions, under a key that older builds never read.
	//   - PD stores the settings of the cluster, and nodes use those instead of their own; see
	//     pd.Settings.
	//   - Nodes keep watermarks, which reveal an older copy of a disk; see package watermark.
	//   - A transactional range deletion keeps locks and outcomes; see mvcc.DeleteRange.
	//   - Stores may have the IDs from 100 to 10000; see wire.StoreNodeID.
	V5 Version = 5
	// V6 lets a node skip a range of watermarks at each start, and record the gaps.
	V6 Version = 6
	// V7 lets a region ingest tables that its members have staged, and a store keep those across a restart.
	V7 Version = 7
)

const (
	// Oldest is the lowest cluster version at which this build can run.
	Oldest = V1
	// Current is the highest cluster version at which this build can run.
	Current = V7
)

// ErrIncompatible is wrapped by the errors of a node that must stop, because its cluster or its
// data has a format that its build does not support.
var ErrIncompatible = errors.New("incompatible version")

// Refusal is the text of an [ErrIncompatible] error that another node has sent.
type Refusal string

// Error implements error.
func (r Refusal) Error() string { return string(r) }

// Unwrap returns ErrIncompatible.
func (Refusal) Unwrap() error { return ErrIncompatible }

// Range is the inclusive range of cluster versions that a node supports.
type Range struct {
	// Oldest is the lowest supported version.
	Oldest Version `json:"oldest"`
	// Newest is the highest supported version.
	Newest Version `json:"newest"`
}

// Supported returns the range of this build.
func Supported() Range { return Range{Oldest: Oldest, Newest: Current} }

// IsValid reports whether r contains at least one version, and not version 0.
func (r Range) IsValid() bool { return 0 < r.Oldest && r.Oldest <= r.Newest }

// Contains reports whether r includes v.
func (r Range) Contains(v Version) bool { return r.Oldest <= v && v <= r.Newest }

// String formats the range as "2" or "1-2", and the zero range as "unknown".
func (r Range) String() string {
	switch {
	case r == Range{}:
		return "unknown"
	case r.Oldest == r.Newest:
		return fmt.Sprint(r.Newest)
	}
	return fmt.Sprintf("%d-%d", r.Oldest, r.Newest)
}

// Check returns nil if r contains v, the version of subject, such as "the cluster". Otherwise it
// returns an error that wraps [ErrIncompatible], and states both versions and the remedy.
func (r Range) Check(subject string, v Version) error {
	if r.Contains(v) {
		return nil
	}
	return fmt.Errorf("%w: %s has version %d, but this build supports version %s: %s",
		ErrIncompatible, subject, v, r, r.remedy(v))
}

// remedy returns the advice for a node that supports r and meets the unsupported version v.
func (r Range) remedy(v Version) string {
	switch {
	case v == 0:
		return "version 0 cannot be upgraded in place or mixed with later versions; to move its data, " +
			"run `ordeal ctl backup` with the old build, start a new cluster in empty directories, " +
			"and run `ordeal ctl restore` with the new build"
	case v > r.Newest:
		return fmt.Sprintf("the build is too old; start the node with a build that supports version %d", v)
	}
	return fmt.Sprintf("the build is too new; first run all nodes with a build that supports versions %d and %d",
		v, v+1)
}
