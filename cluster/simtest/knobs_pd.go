package simtest

import (
	"fmt"
	"math/rand/v2"
	"time"

	"ordeal/cluster"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/system/store"
	"ordeal/world"
)

// pdKnobs are PD's timeouts and rules. Faults last some seconds: with long timeouts PD waits until they are over,
// with short ones it takes stores for down and replaces replicas in the midst of them.
//
// Beside replicas and balance PD may schedule hot regions, splits and merges (in the place of the stores), joint
// configurations and isolation by labels.
type pdKnobs struct {
	disconnect, down time.Duration
	operatorTimeout  time.Duration
	schedulers       []string
	rules            schedule.Rules
	// places is the number of values of each label.
	places []int
}

const (
	// A store counts as disconnected after 3 to 8 missing heartbeats, though not before disconnectMin, and as down
	// after up to four times as long.
	disconnectReports, disconnectReportsMore = 3, 6
	disconnectMin                            = 500 * time.Millisecond
	downTimes                                = 4
	// An operator times out after operatorReports region heartbeats, at least operatorTimeoutMin, doubled up to three
	// times. It has up to four steps, each of which may take two heartbeats, and waits for a snapshot between them:
	// with less time some moves would be repeated for ever.
	operatorReports    = 8
	operatorTimeoutMin = 3 * time.Second
)

func defaultPD() pdKnobs {
	def := pd.DefaultConfig()
	return pdKnobs{disconnect: def.StoreDisconnectAfter, down: def.StoreDownAfter, operatorTimeout: def.OperatorTimeout,
		schedulers: def.Schedulers}
}

// drawPD keeps PD's default timeouts in every other run.
func drawPD(seed uint64, tick time.Duration) pdKnobs {
	rng := rand.New(rand.NewPCG(seed, 0xd21fe2))
	d := defaultPD()
	if rng.IntN(2) == 0 {
		reports := time.Duration(disconnectReports + rng.IntN(disconnectReportsMore))
		d.disconnect = max(disconnectMin, reports*storeReportEvery(tick))
		d.down = d.disconnect * time.Duration(1+rng.IntN(downTimes))
	}
	if rng.IntN(2) == 0 {
		d.operatorTimeout = max(operatorTimeoutMin, operatorReports*regionReportEvery(tick)) << rng.IntN(4)
	}
	d.drawSchedulers(rng)
	return d
}

// What PD's rules are drawn from.
const (
	// hotBytesMin is the load from which a region is hot, in bytes a second; it is doubled up to hotBytesTimes times.
	hotBytesMin, hotBytesTimes = 256, 6
	// capacityBytes is the capacity that stores report; no run comes near it.
	capacityBytes = 1 << 30
	// halveLookMin is the least that a store may scan in a tick, in bytes, if PD splits regions.
	halveLookMin = 64 << 10
	// zonesMax bounds the zones; each has up to racksMax racks.
	zonesMax, racksMax = 4, 2
)

// drawSchedulers draws which schedulers run beside the default ones.
func (d *pdKnobs) drawSchedulers(rng *rand.Rand) {
	if rng.IntN(2) == 0 {
		d.schedulers = append(d.schedulers, string(schedule.KindHotRegion))
		d.rules.HotBytes = hotBytesMin << rng.IntN(hotBytesTimes)
	}
	if rng.IntN(2) == 0 {
		d.schedulers = append(d.schedulers, string(schedule.KindJointState))
	}
	if rng.IntN(2) == 0 {
		d.schedulers = append(d.schedulers, string(schedule.KindIsolation))
		d.rules.LocationLabels, d.places = []string{"zone"}, []int{2 + rng.IntN(zonesMax-1)}
		if rng.IntN(2) == 0 {
			d.rules.LocationLabels, d.places = append(d.rules.LocationLabels, "rack"),
				append(d.places, 1+rng.IntN(racksMax))
		}
	}
}

// takeSizes lets PD split and merge regions in half of the runs in which stores would; the stores then only measure.
func (d *pdKnobs) takeSizes(seed uint64, k *knobs) {
	if k.splitBytes == 0 || rand.New(rand.NewPCG(seed, 0x517e5)).IntN(2) == 0 {
		return
	}
	d.schedulers = append(d.schedulers, string(schedule.KindSplit), string(schedule.KindMerge))
	d.rules.SplitBytes, d.rules.SplitKeys, d.rules.MergeBytes = k.splitBytes, k.sizes.splitKeys, k.sizes.mergeBytes
	k.splitBytes, k.sizes.splitKeys, k.sizes.mergeBytes = 0, 0, 0
	k.sizes.measure = true
	k.sizes.lookBytes = max(k.sizes.lookBytes, halveLookMin) // every split in half scans the whole region
}

// labels returns the location of a store: stores are spread over the zones in turn, and in each zone over the racks.
func (d pdKnobs) labels(id world.NodeID) []store.Label {
	var out []store.Label
	at := int(id - 1)
	for i, key := range d.rules.LocationLabels {
		out = append(out, store.Label{Key: key, Value: fmt.Sprint(at % d.places[i])})
		at /= d.places[i]
	}
	return out
}

// storeReportEvery is the time between two heartbeats of a store.
func storeReportEvery(tick time.Duration) time.Duration {
	return time.Duration(store.DefaultConfig().StoreHeartbeatTicks) * tick
}

// regionReportEvery is the time between two heartbeats of a region that does not hibernate.
func regionReportEvery(tick time.Duration) time.Duration {
	return time.Duration(store.DefaultConfig().RegionHeartbeatTicks) * tick
}

func (d pdKnobs) configure(c *cluster.Config) {
	c.PD.StoreDisconnectAfter, c.PD.StoreDownAfter, c.PD.OperatorTimeout = d.disconnect, d.down, d.operatorTimeout
	c.PD.Schedulers, c.PD.Rules = d.schedulers, d.rules
	c.Labels = d.labels
	c.Store.CapacityBytes = capacityBytes
}
