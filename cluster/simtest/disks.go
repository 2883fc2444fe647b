package simtest

import (
	"math/rand/v2"
	"slices"

	"ordeal/nemesis"
)

const (
	disksStream = 0xd15c5
	// pebbleEvery: in one of so many runs all disks are Pebble, whatever the faults, so that its own mistakes show.
	pebbleEvery = 10
)

// quickDisks says whether a tree in memory may stand for Pebble until a block is damaged. Nobody can tell, unless tables
// become unreadable: what Pebble has in its cache can be read all the same.
func (r *run) quickDisks() bool {
	if r.cfg.Regions > manyRegions {
		return false // some snapshot may always be open, so that trees would have to remember everything
	}
	if r.pebble || rand.New(rand.NewPCG(r.cfg.draws(), disksStream)).IntN(pebbleEvery) == 0 {
		return false
	}
	return !slices.ContainsFunc(r.Schedule, func(e nemesis.Entry) bool { return makesUnreadable(e.Fault) })
}

func makesUnreadable(f nemesis.Fault) bool {
	switch f := f.(type) {
	case nemesis.When:
		return makesUnreadable(f.Fault)
	case nemesis.Disk:
		return f.Unreadable
	case nemesis.Wipe:
		return f.Dead
	}
	return false
}
