package engine

import (
	"sync/atomic" //tidy:sync Pebble reads the policy from its own goroutines

	"github.com/cockroachdb/pebble/v2"
)

// From version 2 on, a flush writes large values of user data to a blob file, and the table holds
// only their addresses. Compactions then move the keys and leave most values in place. A value is
// rewritten in two cases:
//
//   - A compaction's output would be scattered over more than blobDepthMax blob files, which slows
//     down scans. The compaction then writes the values to new blob files, in key order.
//   - Too many values in blob files are garbage. Pebble then copies the live values of the emptiest
//     files, one file at a time, without changing the tables.
//
// blobs_real.go handles corrupt blob files, and those whose garbage Pebble cannot remove.

const (
	// blobValueBytesMin is the size of the smallest value that is stored in a blob file.
	blobValueBytesMin = 256
	// blobDepthMax bounds the blob files that hold the values of neighboring keys in one table.
	blobDepthMax = 200
	// busyGarbagePercent is the share of garbage in blob files above which they are rewritten,
	// unless a pass of Reclaim has lowered it.
	busyGarbagePercent = 25
)

// valueSeparation is the part of Pebble's policy for blob files that changes while a disk is open.
type valueSeparation struct {
	// garbagePercent is the share of garbage in blob files above which they are rewritten.
	garbagePercent atomic.Int64
	// rewritesAll makes every compaction rewrite its values. Simulated disks remove garbage in this
	// way, because Pebble rewrites blob files only in the background. Pebble rejects the setting
	// while it opens a database.
	rewritesAll atomic.Bool
	// suspended keeps compactions from reading any blob file, unless rewritesAll is set.
	suspended atomic.Bool
	// isSpaceLow reports whether the disk is too full to rewrite values for the sake of scans. It
	// is nil on a simulated disk.
	isSpaceLow func() bool
}

// newValueSeparation returns the policy of a busy engine, and installs it in o.
func newValueSeparation(o *pebble.Options) *valueSeparation {
	s := &valueSeparation{}
	s.garbagePercent.Store(busyGarbagePercent)
	o.Experimental.ValueSeparationPolicy = s.policy
	return s
}

// policy returns the current policy. Pebble ignores it until the disk has formatVersion2.
func (s *valueSeparation) policy() pebble.ValueSeparationPolicy {
	p := pebble.ValueSeparationPolicy{
		Enabled:               true,
		MinimumSize:           blobValueBytesMin,
		MaxBlobReferenceDepth: blobDepthMax,
		TargetGarbageRatio:    float64(s.garbagePercent.Load()) / 100,
	}
	suspended := s.suspended.Load()
	if suspended {
		p.TargetGarbageRatio = 1
	}
	switch {
	case s.rewritesAll.Load():
		p.MaxBlobReferenceDepth = 0
	case suspended || (s.isSpaceLow != nil && s.isSpaceLow()):
		p.MaxBlobReferenceDepth = noLimit
	}
	return p
}

// hasBlobs reports whether a table refers to blob files.
func hasBlobs(t pebble.SSTableInfo) bool { return len(t.GetBlobReferenceFiles()) > 0 }

// table describes a live table.
type table struct {
	pebble.SSTableInfo
	// bytes is the approximate size of the table and its values in blob files.
	bytes uint64
}

// listTables returns the tables of each level. Pebble reports the values in blob files per level,
// so they are attributed to the tables in proportion to their sizes.
func listTables(db database) ([][]table, error) {
	infos, err := db.(*pebble.DB).SSTables()
	if err != nil {
		return nil, err
	}
	metrics := db.(*pebble.DB).Metrics()
	levels := make([][]table, len(infos))
	for level := range infos {
		var keyBytes uint64
		for _, info := range infos[level] {
			if hasBlobs(info) {
				keyBytes += info.Size
			}
		}
		valuesPerByte := float64(metrics.Levels[level].EstimatedReferencesSize) / float64(max(keyBytes, 1))
		for _, info := range infos[level] {
			t := table{SSTableInfo: info, bytes: info.Size}
			if hasBlobs(info) {
				t.bytes += uint64(valuesPerByte * float64(info.Size))
			}
			levels[level] = append(levels[level], t)
		}
	}
	return levels, nil
}
