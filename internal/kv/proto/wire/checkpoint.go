package wire

import (
	"cmp"

	"ordeal/internal/kv/proto/ordealpb"
)

// RebuildTimeGap is the time, in milliseconds, that a rebuilt PD skips after the highest bound of
// timestamps that a store reports. It exceeds the time by which the checkpoint of a store lags while
// the store reaches PD.
const RebuildTimeGap = 15_000

// IsNewerCheckpoint reports whether PD made the checkpoint a after b, which may be nil. Indexes
// order the checkpoints of one Raft group, and each rebuild of PD starts another group.
func IsNewerCheckpoint(a, b *ordealpb.PDCheckpoint) bool {
	order := cmp.Or(cmp.Compare(a.GetRebuiltAt(), b.GetRebuiltAt()), cmp.Compare(a.GetIndex(), b.GetIndex()))
	return order > 0
}
