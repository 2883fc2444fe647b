package simtest

import (
	"math/rand/v2"
	"time"

	"ordeal/system/store"
)

// hibernateKnobs are when regions hibernate, and when clients pause to let them.
type hibernateKnobs struct {
	ticks, reportTicks int
	// pauseEvery and napFor are the interval and length of pauses of all clients; 0 is never.
	pauseEvery, napFor time.Duration
}

// hibernates are the values of ticks, after which an idle region hibernates. Small ones find most bugs: regions fall
// asleep and wake all the time.
var hibernates = []int{0, 1, 1, 2, 3, 5, 10, 20}

// reportTicksMin is the shortest interval at which hibernating followers ask their leader; it is doubled up to three
// times.
const reportTicksMin = 20

// drawHibernate draws when regions hibernate. In half of the runs in which they do, all clients pause now and then,
// long enough for all regions to hibernate: regions in use never would.
func drawHibernate(seed uint64, tick time.Duration, p production) hibernateKnobs {
	rng := rand.New(rand.NewPCG(seed, 0x51ee9))
	h := hibernateKnobs{ticks: hibernates[rng.IntN(len(hibernates))], reportTicks: reportTicksMin << rng.IntN(4)}
	d := store.DefaultConfig()
	keep(p, &h, hibernateKnobs{ticks: d.HibernateTicks, reportTicks: d.HibernateReportTicks})
	if naps := rng.IntN(2) == 0; naps && h.ticks > 0 {
		h.napFor = time.Duration(h.ticks+2*d.HeartbeatTicks+rng.IntN(2*d.ElectionTicks)) * tick
		h.pauseEvery = 2*h.napFor + time.Duration(100+rng.IntN(900))*time.Millisecond
	}
	return h
}

func (h hibernateKnobs) configure(c *store.Config) {
	c.HibernateTicks, c.HibernateReportTicks = h.ticks, h.reportTicks
}

// wakeUpMax is the time within which a follower must notice that its leader's store is down: an election timeout
// after the last message, and as much again for delays. Delayed duplicates of the leader's messages may extend that,
// such as a heartbeat that wakes the follower and a hibernate message behind it.
func (k knobs) wakeUpMax() time.Duration {
	election := time.Duration(store.DefaultConfig().ElectionTicks) * k.tick
	return election + max(election, k.net.Late) + oversleepSlack
}

// oversleepSlack is for what does not depend on ticks: delays of messages and turns.
const oversleepSlack = 100 * time.Millisecond
