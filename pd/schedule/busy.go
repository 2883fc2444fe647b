package schedule

import (
	"slices"

	"ordeal/pd/core"
)

// Leaders on one store share their syncs and their packets, so the same requests cost more once they are
// spread. That pays only if their store is short of processor time or disk, and another store is not.
// Stores that share a machine are short together.

const (
	// roomPercent is the share of Rules.BusyPercent below which a store has room for more load.
	roomPercent = 75
	// leadersTogether is the difference in leaders that two stores may have without such a shortage.
	leadersTogether = 5
)

// IsShort reports whether all recent heartbeats of a store have reached BusyPercent.
func (r Rules) IsShort(s *core.StoreInfo) bool { return slices.Min(s.Busy[:]) >= r.BusyPercent }

// CanRelieve reports whether moving load between two stores may raise the cluster's throughput.
func (r Rules) CanRelieve(from, to *core.StoreInfo) bool {
	hasRoom := to.State == core.StoreUp && 100*slices.Max(to.Busy[:]) < roomPercent*r.BusyPercent
	return r.BusyPercent == 0 || (r.IsShort(from) && hasRoom)
}
