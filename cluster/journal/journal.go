// Package journal turns the events of stores and PD into human-readable log lines, such as
// elections, splits, merges, snapshots and PD's operators.
//
// A line consists of an event name and details, as text or key=value pairs. A cluster's behavior
// does not depend on the journal, and a cluster without a journal incurs no cost.
package journal

import (
	"fmt"
	"time"

	"ordeal/internal/nodelog"
	"ordeal/world"
)

// Journal logs the events of one cluster's nodes. It is not safe for concurrent use.
type Journal struct {
	// now returns the time of a line.
	now func() world.Time
	// log receives each line.
	log func(nodelog.Line)

	// lastLogged records when each state was last logged, to rate-limit repeated states.
	lastLogged map[stateKey]world.Time
	// bursts counts the recent lines about each state of a node.
	bursts lineCounts
	// campaigns holds the last term in which each peer campaigned. It filters out duplicates,
	// because stores publish a campaign more than once.
	campaigns map[peer]uint64
	// reports holds each region's newest epoch that was reported to PD.
	reports map[uint64]epoch
}

// stateKey identifies the lines about a coverage state that count as repetitions of each other.
type stateKey struct {
	// node is the name of the node.
	node string
	// event is the name of the state.
	event string
	// region is the region in that state, or 0.
	region uint64
	// other is a second region that is involved, or 0.
	other uint64
}

// peer identifies the replica of a region on a store.
type peer struct {
	store  world.NodeID
	region uint64
}

// epoch holds the highest parts of a region's epochs.
type epoch struct {
	// version rises with splits and merges.
	version uint64
	// confVer rises with membership changes.
	confVer uint64
}

// New returns a journal that passes each line to log. The Event of a line is one of this package's
// constants, or the name of a declared state.
func New(now func() world.Time, log func(nodelog.Line)) *Journal {
	return &Journal{
		now:        now,
		log:        log,
		lastLogged: map[stateKey]world.Time{},
		campaigns:  map[peer]uint64{},
		reports:    map[uint64]epoch{},
	}
}

// write logs one line. The region is 0 if the event concerns the whole node.
func (j *Journal) write(node string, region uint64, event, format string, args ...any) {
	j.log(nodelog.Line{
		At:     j.now(),
		Node:   node,
		Region: region,
		Event:  event,
		Text:   fmt.Sprintf(format, args...),
	})
}

// NoteCrash logs that a simulated node has crashed at the named point.
func (j *Journal) NoteCrash(node, point string) {
	j.write(node, 0 /* region */, Crashed, "at %s", point)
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
const stateLogInterval = world.Time(time.Second)

// burstLinesMax bounds the lines about one state of a node in each stateLogInterval. One cause, such as
// a silent store, can bring thousands of regions into the same state.
const burstLinesMax = 10

// logState logs that a node reached a coverage state, with the state's description. It ignores a
// state without a description.
func (j *Journal) logState(node, name, description string, region, other uint64) {
	key := stateKey{node: node, event: name, region: region, other: other}
	last, logged := j.lastLogged[key]
	repeated := logged && j.now() < last+stateLogInterval
	if description == "" || repeated {
		return
	}
	lines := j.bursts.add(node, name, j.now(), stateLogInterval)
	if lines > burstLinesMax {
		return
	} else if lines == burstLinesMax {
		description += "; further regions are omitted for up to a second"
	}
	putBounded(j.lastLogged, key, j.now())
	if other != 0 {
		description += fmt.Sprintf("; other region=%d", other)
	}
	j.write(node, region, name, "(%s)", description)
}
