package simtest

import (
	"math/rand/v2"
	"time"

	"ordeal/cluster"
)

// pdGroupKnobs describe PD's own Raft group: three members in most runs, else one. Elections take from a fraction of
// a second to some seconds, and logs are short, so that a member that was down for long needs a snapshot.
type pdGroupKnobs struct {
	members    int
	tick       time.Duration
	logEntries uint64
}

const (
	// aloneOdds: in one run of so many PD has one member, else pdMembers.
	aloneOdds, pdMembers = 4, 3
	// A member's tick is drawn from pdTickMin, doubled up to pdTickTimes-1 times; an election takes ten to twenty of
	// them.
	pdTickMin, pdTickTimes = 10 * time.Millisecond, 4
	// The length of a member's log is drawn from pdLogMin, doubled up to pdLogTimes-1 times.
	pdLogMin, pdLogTimes = 4, 7
)

func drawPDGroup(seed uint64) pdGroupKnobs {
	rng := rand.New(rand.NewPCG(seed, 0x3e3be75))
	k := pdGroupKnobs{members: pdMembers}
	if rng.IntN(aloneOdds) == 0 {
		k.members = 1
	}
	k.tick = pdTickMin << rng.IntN(pdTickTimes)
	k.logEntries = pdLogMin << rng.IntN(pdLogTimes)
	return k
}

func (k pdGroupKnobs) configure(c *cluster.Config) {
	c.PDs, c.PD.Tick, c.PD.LogEntriesMax = k.members, k.tick, k.logEntries
}
