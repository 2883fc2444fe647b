package simtest

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"ordeal/cluster"
	"ordeal/harness"
	"ordeal/system/kvclient"
	"ordeal/system/store"
	"ordeal/world"
)

// Some bugs change no result, such as retrying without backoff or responding to a response. They
// are visible only in the traffic of a cluster that is idle or waiting for a shortage to end.

// trafficKind is a kind of traffic, with its costs while idle and during a shortage.
type trafficKind struct {
	idle, shortage *Cost
	toPD, bytes    bool
}

var trafficKinds = []trafficKind{
	trafficCosts("packets", "packets per tick from one store to another", "stores exchange too many messages", trafficKind{}),
	trafficCosts("bytes", "hundreds of bytes per tick and peer from one store to another", "stores exchange too many bytes", trafficKind{bytes: true}),
	trafficCosts("pd-calls", "messages per ten ticks and peer from a store to PD", "store calls PD too often", trafficKind{toPD: true}),
}

func trafficCosts(name, unit, title string, t trafficKind) trafficKind {
	const margin = 2.5
	t.idle = cost("idle-"+name, unit, margin, title+" while idle")
	t.shortage = cost("shortage-"+name, unit, margin, title+" during a prolonged fault")
	return t
}

// trafficMeter measures traffic in several time windows. For each kind of traffic, it finds the
// busiest link in the quietest window. Traffic caused by a bug persists in all windows.
type trafficMeter struct {
	r     *run
	began world.Time
	// before holds each link's counters at the start of the window.
	before   []map[[2]world.NodeID]uint64
	minRates []float64
	links    []string
}

func (r *run) meterTraffic() *trafficMeter {
	m := &trafficMeter{r: r, began: r.w.Now(), links: make([]string, len(trafficKinds))}
	for range trafficKinds {
		m.before, m.minRates = append(m.before, map[[2]world.NodeID]uint64{}), append(m.minRates, math.Inf(1))
	}
	m.endWindow()
	return m
}

// endWindow ends the current window and starts the next.
func (m *trafficMeter) endWindow() {
	r, peers := m.r, map[world.NodeID]float64{}
	ticks := float64(r.w.Now().Sub(m.began)) / float64(r.knobs.Store.TickInterval)
	m.began = r.w.Now()
	for _, p := range r.cluster.Peers(nil) {
		peers[p.Store]++
	}
	for i, t := range trafficKinds {
		most, where, targets := 0.0, "", r.cluster.Stores()
		if t.toPD {
			targets = r.cluster.PDs()
		}
		for _, from := range r.cluster.Stores() {
			for _, to := range targets {
				n, bytes := r.w.Sent(from, to)
				per := 1.0
				if t.bytes {
					n, per = bytes, 100*(peers[from]+1)
				} else if t.toPD {
					per = (peers[from] + 1) / 10
				}
				if rate := float64(n-m.before[i][[2]world.NodeID{from, to}]) / per / ticks; rate > most {
					most, where = rate, fmt.Sprintf("from store %d to node %d", from, to)
				}
				m.before[i][[2]world.NodeID{from, to}] = n
			}
		}
		if ticks >= 1 && most < m.minRates[i] {
			m.minRates[i], m.links[i] = most, where
		}
	}
}

// record records a cost for each kind of traffic, if at least one window was measured. The argument
// selects which of the kind's costs is recorded.
func (m *trafficMeter) record(of func(trafficKind) *Cost) {
	for i, t := range trafficKinds {
		if !math.IsInf(m.minRates[i], 1) {
			m.r.recordCost(of(t), m.minRates[i], m.links[i])
		}
	}
}

// smallOps is the number of puts and gets that are measured.
const smallOps = 21

// measureSmallOps records the cost of a put and a get in a healthy cluster, for a client with a
// warm region cache. No other measurement reveals work that waits for the next tick, or a cache
// that is ineffective.
func (r *run) measureSmallOps() {
	regions := r.cluster.Regions()
	var calls, puts, gets []float64
	r.do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		kv := r.cluster.KV(p, kvclient.Leader)
		for i := range len(regions) + smallOps {
			key, began := r.cluster.FirstKey(regions[i%len(regions)]), p.Now()
			before, _ := r.trafficFrom(cluster.SetupNode)
			if kv.Put(context.Background(), key, uniqueValue(p)) != nil {
				return
			}
			written := p.Now()
			if _, err := kv.Get(context.Background(), key); err != nil {
				return
			}
			if after, _ := r.trafficFrom(cluster.SetupNode); i >= len(regions) {
				hop := quietNet().LatencyMax + r.knobs.turnDelay
				calls = append(calls, float64(after-before)/2)
				puts = append(puts, ratio(written.Sub(began), 4*hop+r.knobs.disk.SyncMax))
				gets = append(gets, ratio(p.Now().Sub(written), 4*hop+r.knobs.stallMax()))
			}
		}
	})
	if len(calls) == smallOps {
		r.recordCost(costCalls, median(calls), "a client with a warm region cache")
		r.recordCost(costPut, median(puts), "small puts")
		r.recordCost(costGet, median(gets), "small gets")
	}
}

// stallMax returns how long a healthy store may stall before a read. If the bound on unsynced steps
// is reduced, a few small writes reach it, and the store then waits for a sync.
func (k *knobs) stallMax() time.Duration {
	if k.Store.BarriersMax < store.DefaultConfig().BarriersMax {
		return k.disk.SyncMax
	}
	return 0
}

// measureTimestamps records how often PD commits while serving timestamps a few milliseconds apart.
// It uses the cheaper of two rounds.
func (r *run) measureTimestamps() {
	const timestamps, apart = 20, 5 * time.Millisecond
	var rounds []uint64
	r.do("costs", harness.RecoveryTimeout, func(p world.Proc) {
		for cl := r.cluster.Client(p); len(rounds) < 2; {
			before := r.commits(r.cluster.PDs())
			for range timestamps {
				_, _ = cl.Timestamp() // a failure adds no cost
				p.Sleep(apart)
			}
			rounds = append(rounds, r.commits(r.cluster.PDs())-before)
		}
	})
	if len(rounds) == 2 {
		r.recordCost(costTSO, float64(slices.Min(rounds))/float64(len(r.cluster.PDs())), "one client")
	}
}

// trafficFrom returns the total traffic from the given nodes to stores and PD.
func (r *run) trafficFrom(nodes ...world.NodeID) (packets, bytes uint64) {
	for _, to := range slices.Concat(r.cluster.Stores(), r.cluster.PDs()) {
		for _, from := range nodes {
			p, b := r.w.Sent(from, to)
			packets, bytes = packets+p, bytes+b
		}
	}
	return packets, bytes
}

func ratio(a, b time.Duration) float64 { return float64(a) / float64(b) }

// median returns the median of the values. Unlike the mean, the median is unaffected by a few
// operations that a snapshot or an election has delayed.
func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}
