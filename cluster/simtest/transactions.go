package simtest

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/system/kvclient"
	"ordeal/world"
)

// This file has the steps that only runs with transactions take.

var checkTimestampsAdvance = phaseCheck("PD's timestamps stand still",
	"Timestamps follow the clock, so that locks expire.").countedAs(checkTimestamps)

const (
	// lockMax is longer than the locks of any client stand.
	lockMax = 5 * time.Second
	// timestampsMax is how long PD's timestamps may stand still: seconds for each change of its leader.
	timestampsMax = 120 * time.Second
)

// awaitLocks lets the locks of dead clients expire. They do so by PD's timestamps: each leader of PD begins above all that
// the one before may have given, and stays there until the clock has caught up.
func (r *run) awaitLocks() {
	passed := time.Duration(0)
	r.do("locks", timestampsMax, func(p world.Proc) {
		cl, first := r.cluster.Client(p), uint64(0)
		for end := p.Now().Add(timestampsMax); passed <= lockMax && p.Now() < end; p.Sleep(probePause) {
			if now, err := cl.Timestamp(); err == nil {
				first = cmp.Or(first, now)
				passed = kvclient.Elapsed(first, now)
			}
		}
	})
	if passed <= lockMax {
		r.violate(checkTimestampsAdvance, "PD's timestamps have advanced by %v in %v", passed, timestampsMax)
	}
}

// garbageKept are times for which old versions are kept, of which a seed has one: transactions that take longer end.
var garbageKept = []time.Duration{300 * time.Millisecond, 2 * time.Second, 10 * time.Second}

// garbagePause is the time between two collections.
const garbagePause = 200 * time.Millisecond

// collectGarbage has old versions removed while clients work, as PD's leader does in a real cluster.
func (r *run) collectGarbage() {
	if !r.cluster.TakesTransactions() {
		return
	}
	keep := garbageKept[r.cfg.draws()%uint64(len(garbageKept))]
	r.Busy(cluster.ProbeNode, "garbage", func(p world.Proc) {
		for !r.Stopped() {
			_ = r.cluster.Client(p).CollectGarbage(keep) // a fault is in the way: the next round begins anew
			p.Sleep(garbagePause)
		}
	})
}

// keyOverhead is about what the records of a key take beside its value, garbageSlack what those of probes do.
const keyOverhead, garbageSlack = 100, 2000

// measureGarbage collects all old versions, and records how much is left. The first pass only raises the safe point.
func (r *run) measureGarbage() {
	visible := 0
	r.do("garbage", harness.RecoverMax, func(p world.Proc) {
		cl := r.cluster.Client(p)
		for range 3 {
			if p.Sleep(garbagePause); cl.CollectGarbage(time.Millisecond) != nil {
				return
			}
		}
		t, err := cl.Begin(kvclient.TxnOptions{})
		if err != nil {
			return
		}
		pairs, _ := t.Scan([]byte("k"), []byte("l"), math.MaxInt32) // without them nothing is measured
		p.Sleep(garbagePause)                                       // followers apply
		for _, pair := range pairs {
			visible += keyOverhead + len(pair.GetKey()) + len(pair.GetValue())
		}
	})
	kept := uint64(0)
	for _, d := range r.cluster.Disks() {
		_, live := d.Usage()
		kept += live
	}
	if visible > 0 {
		r.measured(costGarbage, float64(kept)/float64(r.cfg.Replicas*(visible+garbageSlack)), fmt.Sprintf("%d bytes for %d", kept, visible))
	}
}
