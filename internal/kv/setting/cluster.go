package setting

import (
	"errors"
	"maps"
)

// These settings of the cluster protect data, so their first value is the safest one that any node
// proposes.
const (
	Replicas   = "pd.replicas"
	GCLifeTime = "pd.gc-life-time"
	ClockDrift = "store.clock-drift"
)

// IsProtective reports whether a name is one of Replicas, GCLifeTime and ClockDrift.
func IsProtective(name string) bool {
	return name == Replicas || name == GCLifeTime || name == ClockDrift
}

// Proposal returns the encoded values that a node proposes as the cluster's first ones. It omits a
// default, so that the flag of another node prevails, unless the setting protects data.
func Proposal(own, defaults Values) string {
	proposed := maps.Clone(own)
	maps.DeleteFunc(proposed, func(name, value string) bool { return value == defaults[name] && !IsProtective(name) })
	return proposed.Encode()
}

// Stores holds the settings of the cluster that the stores apply. It is a part of pd.Settings.
type Stores struct {
	// RegionSplitBytes is the size of keys and values at which a region is split into parts of
	// about half that size. Zero disables the limit.
	RegionSplitBytes uint64
	// RegionSplitKeys is like RegionSplitBytes, for the number of keys. If both are zero, the store
	// never initiates splits.
	RegionSplitKeys uint64
	// ClockDrift is between 0 and 1. It is the largest fraction by which one node's clock may run
	// faster than another's. A leader's lease lasts for the time that its followers have promised
	// not to vote, divided by 1+ClockDrift.
	ClockDrift float64
}

var storesTable = NewTable[Stores]("store")

// DefaultStores returns the values that apply without flags.
func DefaultStores() Stores {
	return Stores{RegionSplitBytes: 96 << 20, RegionSplitKeys: 960_000, ClockDrift: 0.1}
}

// Fields returns the fields of s.
func (s *Stores) Fields() Fields { return storesTable.Of(s) }

// Validate returns an error that names the first invalid field of s, or nil.
func (s Stores) Validate() error {
	if s.ClockDrift >= 0 && s.ClockDrift <= 1 {
		return nil
	}
	return errors.New("ClockDrift must be between 0 and 1")
}
