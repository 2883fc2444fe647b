package schedule

import (
	"slices"

	"ordeal/pd/core"
)

// Leaders on one store share their syncs and their packets, so the same requests cost more once they are
// spread. That pays only if their store is short of processor time or disk, and another store is not.
// Stores that share a machine are short together.

const (
	// roomPercent is the share of the BusyLimit below which a store has room for more load.
	roomPercent = 75
	// leadersTogether is the number of leaders that a store may keep without such a shortage, however few
	// the others have.
	leadersTogether = 5
)

// BusyLimit is the result of world.Usage.BusyPercent at which a store is short of a resource. Zero spreads all
// load, and even a few leaders.
type BusyLimit int

// IsShort reports whether all recent heartbeats of a store have reached the limit.
func (l BusyLimit) IsShort(s *core.StoreInfo) bool { return slices.Min(s.Busy[:]) >= int(l) }

// CanRelieve reports whether moving load between two stores may raise the cluster's throughput.
func (l BusyLimit) CanRelieve(from, to *core.StoreInfo) bool {
	hasRoom := to.State == core.StoreUp && 100*slices.Max(to.Busy[:]) < roomPercent*int(l)
	return l == 0 || (l.IsShort(from) && hasRoom)
}
