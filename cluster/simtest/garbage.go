package simtest

import (
	"fmt"
	"math"
	"time"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/system/kvclient"
	"ordeal/world"
)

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
	r.Busy(cluster.ProbeNode, garbageProc, func(p world.Proc) {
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
	if !r.cluster.TakesTransactions() || !r.cfg.Bounded() {
		return
	}
	visible := 0
	r.do(garbageProc, harness.RecoverMax, func(p world.Proc) {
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
