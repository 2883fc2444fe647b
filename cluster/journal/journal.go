// Package journal turns the events of stores and PD into human-readable log lines, such as
// elections, splits, merges, snapshots and PD's operators.
//
// A line consists of an event name and details, as text or key=value pairs. A cluster's behavior
// does not depend on the journal, and a cluster without a journal incurs no cost.
package journal

import (
	"fmt"

	"ordeal/world"
	"ordeal/world/nodelog"
)

// Journal logs the events of one cluster's nodes. It is not safe for concurrent use.
type Journal struct {
	now func() world.Time
	// log receives each line.
	log func(nodelog.Line)

	// lastLogged records when each state was last logged, to rate-limit repeated states.
	lastLogged map[stateKey]world.Time
	// campaigns holds the last term in which each peer campaigned. It filters out duplicates,
	// because stores publish a campaign more than once. reports holds each region's newest epoch
	// that was reported to PD.
	campaigns map[peer]uint64
	reports   map[uint64]epoch
}

type stateKey struct {
	node, event   string
	region, other uint64
}

type peer struct {
	store  world.NodeID
	region uint64
}

type epoch struct{ version, confVer uint64 }

// New returns a journal that passes each line to log. The Event of a line is one of this package's
// constants, or the name of a declared state.
func New(now func() world.Time, log func(nodelog.Line)) *Journal {
	return &Journal{
		now: now, log: log,
		lastLogged: map[stateKey]world.Time{}, campaigns: map[peer]uint64{}, reports: map[uint64]epoch{},
	}
}

func (j *Journal) write(node string, region uint64, event, format string, args ...any) {
	j.log(nodelog.Line{At: j.now(), Node: node, Region: region, Event: event, Text: fmt.Sprintf(format, args...)})
}

// mapSizeMax bounds the size of each map, because a long-running cluster sees an unbounded number
// of regions.
const mapSizeMax = 1 << 16

// putBounded stores a value in the map, clearing the map first if it is full. After the map is
// cleared, a line may be logged twice.
func putBounded[K comparable, V any](known map[K]V, key K, value V) {
	if _, old := known[key]; !old && len(known) == mapSizeMax {
		clear(known)
	}
	known[key] = value
}

// stateLogInterval is the minimum interval between lines for the same state and region.
const stateLogInterval = world.Time(1e9)

// logState logs that a node reached a coverage state, with the state's description. It ignores a
// state without a description.
func (j *Journal) logState(node, name, about string, region, other uint64) {
	key := stateKey{node, name, region, other}
	if last, before := j.lastLogged[key]; about == "" || before && j.now() < last+stateLogInterval {
		return
	}
	putBounded(j.lastLogged, key, j.now())
	if other != 0 {
		about += fmt.Sprintf("; other region=%d", other)
	}
	j.write(node, region, name, "(%s)", about)
}
