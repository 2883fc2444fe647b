// Package journal turns the events of stores and PD into lines that people read: who was
// elected, how a region is split or merged, which snapshots are sent, what PD wants.
//
// A line is an event and what there is to say of it, as words and key=value.
// Nothing in a cluster depends on it, and a cluster without one spends nothing on it.
package journal

import (
	"fmt"

	"ordeal/world"
	"ordeal/world/nodelog"
)

// Journal listens to the nodes of one cluster. One goroutine at a time may tell it events.
type Journal struct {
	now func() world.Time
	// log receives each line.
	log func(nodelog.Line)

	// said is when a state was written last, so that one that comes again and again does not fill the journal.
	said map[saying]world.Time
	// campaigns is the last term in which a peer campaigned: stores tell it more than once. reports is the newest epoch
	// of each region that was reported to PD.
	campaigns map[peer]uint64
	reports   map[uint64]epoch
}

type saying struct {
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
		said: map[saying]world.Time{}, campaigns: map[peer]uint64{}, reports: map[uint64]epoch{},
	}
}

func (j *Journal) write(node string, region uint64, event, format string, args ...any) {
	j.log(nodelog.Line{At: j.now(), Node: node, Region: region, Event: event, Text: fmt.Sprintf(format, args...)})
}

// rememberMax bounds what is known of regions, of which a cluster that runs for months has had any number.
const rememberMax = 1 << 16

// remember forgets everything else once there is too much: then a line may come twice.
func remember[K comparable, V any](known map[K]V, key K, value V) {
	if _, old := known[key]; !old && len(known) == rememberMax {
		clear(known)
	}
	known[key] = value
}

// stateEvery is how often one state of one region is written at most.
const stateEvery = world.Time(1e9)

// state writes that a node has come to a declared state, which says in words what that means.
func (j *Journal) state(node, name, about string, region, other uint64) {
	key := saying{node, name, region, other}
	if last, before := j.said[key]; before && j.now() < last+stateEvery {
		return
	}
	remember(j.said, key, j.now())
	if other != 0 {
		about += fmt.Sprintf("; other region=%d", other)
	}
	j.write(node, region, name, "(%s)", about)
}
