package daemon

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"time"

	"ordeal/cluster"
	"ordeal/internal/kv/setting"
	"ordeal/pd"
)

// The store and PD accept any value with which they are correct, because simulations need tiny ones to
// reach rare states. An operator gets only the values with which a real cluster also works, so that a
// forgotten unit is an error.

// valueRange holds the bounds of a numeric setting, in the syntax of -set.
type valueRange struct {
	least, most string
	// hasOff is set if 0 is valid too.
	hasOff bool
}

func between(least, most string) valueRange { return valueRange{least: least, most: most} }

func offOrBetween(least, most string) valueRange {
	return valueRange{least: least, most: most, hasOff: true}
}

// ranges has a row for each numeric setting.
var ranges = map[string]valueRange{
	"store.region-split-bytes": offOrBetween("64KiB", "16GiB"),
	"store.region-split-keys":  offOrBetween("1000", "1000000000"),
	"store.clock-drift":        between("0", "1"),

	"store.tick-interval":           between("5ms", "1s"),
	"store.election-ticks":          between("5", "200"),
	"store.heartbeat-ticks":         between("1", "50"),
	"store.store-heartbeat-ticks":   between("1", "1000"),
	"store.region-heartbeat-ticks":  between("1", "1000"),
	"store.split-check-ticks":       between("1", "1000"),
	"store.stale-check-ticks":       between("11", "10000"),
	"store.down-peer-ticks":         between("5", "100000"),
	"store.hibernate-ticks":         between("0", "1000000"),
	"store.hibernate-report-ticks":  between("20", "100000"),
	"store.reclaim-ticks":           between("10", "1000000"),
	"store.consistency-check-ticks": offOrBetween("10", "100000000"),
	"store.traffic-interval":        between("1s", "10m"),
	"store.wakes-per-tick":          between("4", "100000"),
	"store.awake-max":               between("16", "10000000"),

	"store.log-compact-entries": between("8", "1000000"),
	"store.log-compact-bytes":   between("4KiB", "1GiB"),
	"store.log-grace-ticks":     between("10", "1000000"),
	"store.log-retain-bytes":    between("4KiB", "16GiB"),
	"store.log-entries-max":     between("256", "100000000"),
	"store.log-store-bytes-max": between("16MiB", "1024GiB"),
	"store.log-idle-bytes":      between("1KiB", "16MiB"),
	"store.log-cache-bytes":     between("0", "16MiB"),

	"store.waiting-max":              between("1024", "1048576"),
	"store.waiting-bytes-max":        between("8MiB", "16GiB"),
	"store.scan-bytes-max":           between("4KiB", "4MiB"),
	"store.scan-keys-per-turn":       between("64", "100000"),
	"store.txn-inline-bytes":         between("0", "1MiB"),
	"store.barriers-max":             between("64", "1000000"),
	"store.ops-per-entry-max":        between("1", "16384"),
	"store.ops-bytes-per-entry-max":  between("1KiB", "4MiB"),
	"store.entries-in-flight-max":    between("1", "256"),
	"store.messages-per-turn-max":    between("32", "100000"),
	"store.pending-votes-max":        between("1", "100000"),
	"store.pd-calls-max":             between("8", "4096"),
	"store.garbage-bytes-max":        between("4KiB", "4MiB"),
	"store.merge-bytes-max":          between("4KiB", "4MiB"),
	"store.hashes-max":               between("1", "16"),
	"store.hash-bytes-per-tick":      between("64KiB", "64MiB"),
	"store.split-candidates-max":     between("16", "100000"),
	"store.promote-lag-max":          between("0", "100000"),
	"store.reserve-bytes":            between("0", "64GiB"),
	"store.append.message-bytes":     between("4KiB", "4MiB"),
	"store.append.apply-bytes":       between("4KiB", "64MiB"),
	"store.append.inflight-bytes":    between("4KiB", "64MiB"),
	"store.append.uncommitted-bytes": between("1MiB", "1GiB"),
	"store.append.inflight-messages": between("1", "4096"),
	"store.append.waiting-reads":     between("256", "1000000"),

	"store.load-split-requests":        offOrBetween("10", "1000000"),
	"store.load-split-bytes":           between("64KiB", "16GiB"),
	"store.load-split-percent":         between("10", "100"),
	"store.load-split-ticks":           between("5", "100000"),
	"store.split-check-bytes-per-tick": between("64KiB", "64MiB"),

	"store.snapshot-chunk-bytes":         between("4KiB", "4MiB"),
	"store.snapshot-window":              between("1", "64"),
	"store.snapshot-ingest-bytes":        between("0", "64MiB"),
	"store.snapshot-table-bytes":         between("256KiB", "1GiB"),
	"store.snapshot-bytes-per-tick":      between("4KiB", "1GiB"),
	"store.snapshot-busy-bytes-per-tick": between("4KiB", "1GiB"),
	"store.snapshots-sending-max":        between("1", "32"),
	"store.snapshots-receiving-max":      between("1", "32"),

	"pd.tick":             between("5ms", "1s"),
	"pd.schedule-every":   between("10ms", "10s"),
	"pd.bootstrap-delay":  between("0s", "1h"),
	"pd.log-entries-max":  between("16", "1000000"),
	"pd.log-bytes-max":    between("64KiB", "1GiB"),
	"pd.log-cache-bytes":  between("0", "1GiB"),
	"pd.region-flush-max": between("16", "16384"),
	"pd.busy-percent":     between("0", "100"),
	"pd.regions-per-tick": between("8", "100000"),
	"pd.id-batch":         between("1", "1000000"),
	"pd.first-id":         between("0", "1000000000000000"),

	"pd.replicas":                       between("1", strconv.Itoa(pd.ReplicasMax)),
	"pd.gc-life-time":                   offOrBetween("1s", "87600h"),
	"pd.store-disconnect-after":         between("100ms", "1h"),
	"pd.store-down-after":               between("1s", "8760h"),
	"pd.operator-timeout":               between("1s", "24h"),
	"pd.operators-max":                  between("1", "4096"),
	"pd.operators-per-store-max":        between("1", "256"),
	"pd.leader-transfers-max":           between("1", "4096"),
	"pd.leader-transfers-per-store-max": between("1", "1024"),
	"pd.rules.tolerance-percent":        between("0", "100"),
	"pd.rules.split-bytes":              offOrBetween("64KiB", "16GiB"),
	"pd.rules.split-keys":               offOrBetween("1000", "1000000000"),
	"pd.rules.hot-bytes":                offOrBetween("1KiB", "16GiB"),
	"pd.merging.region-bytes-max":       between("0", "8GiB"),
	"pd.merging.region-keys-max":        between("0", "500000000"),
	"pd.merging.split-interval":         between("0s", "8760h"),
	"pd.merging.load-max":               between("0", "1000000000"),
}

// CheckRanges returns an error for each of the values that is outside the range of its setting. It
// ignores unknown names and malformed values.
func CheckRanges(values setting.Values) error {
	var errs []error
	for _, name := range values.Names() {
		r, found := ranges[name]
		value, isNumber := magnitude(name, values[name])
		if !found || !isNumber || (r.hasOff && value == 0) {
			continue
		}
		least, _ := magnitude(name, r.least)
		most, _ := magnitude(name, r.most)
		if value < least || value > most {
			want := r.least + " to " + r.most
			if r.hasOff {
				want += ", or 0"
			}
			errs = append(errs, fmt.Errorf("%s = %s: want %s", name, values[name], want))
		}
	}
	return errors.Join(errs...)
}

// magnitude returns the value of a numeric setting, with durations in nanoseconds.
func magnitude(name, text string) (value float64, ok bool) {
	var c cluster.Config
	for _, role := range []Role{RoleStore, RolePD} {
		if o := (Overrides{name: text}).ForRole(role); len(o) > 0 && o.apply(&c, role) == nil {
			canonical := Tunables(c, role)[name]
			if d, err := time.ParseDuration(canonical); err == nil {
				return float64(d), true
			}
			value, err := strconv.ParseFloat(canonical, 64)
			return value, err == nil
		}
	}
	return 0, false
}

// heartbeatsMin is the number of a store's heartbeats that must fit into each of PD's timeouts.
const heartbeatsMin = 2

// CheckTogether returns an error unless the settings of a store work with those of its cluster. Both may
// be incomplete, and default to the values of a node without flags.
func CheckTogether(store, shared setting.Values) error {
	all := Overrides{}
	maps.Copy(all, store)
	maps.Copy(all, shared)
	s := (&Settings{Role: RoleStore, Overrides: all.ForRole(RoleStore)}).ClusterConfig().Store
	p := (&Settings{Role: RolePD, Overrides: all.ForRole(RolePD)}).ClusterConfig().PD

	var errs []error
	fits := func(name string, timeout time.Duration, ticksName string, ticks int) {
		if least := heartbeatsMin * time.Duration(ticks) * s.TickInterval; timeout < least {
			errs = append(errs, fmt.Errorf("%s = %v: want at least %v, which is %d times %s at a "+
				"store.tick-interval of %v", name, timeout, least, heartbeatsMin, ticksName, s.TickInterval))
		}
	}
	fits("pd.store-disconnect-after", p.StoreDisconnectAfter, "store.store-heartbeat-ticks", s.StoreHeartbeatTicks)
	fits("pd.operator-timeout", p.OperatorTimeout, "store.region-heartbeat-ticks", s.RegionHeartbeatTicks)
	return errors.Join(errs...)
}

// checkReserve returns an error if a store's reserve would leave no space for data.
func (s *Settings) checkReserve() error {
	size, reserve := diskSize(s.Data), s.ClusterConfig().Store.ReserveBytes
	if size > 0 && reserve > size/2 {
		return fmt.Errorf("store.reserve-bytes = %d: want at most %d, half of the disk", reserve, size/2)
	}
	return nil
}

// Losses describes what a change of the cluster's settings would destroy. It returns nil if nothing.
func Losses(before, changes setting.Values) (losses []string) {
	change := func(name string) (from, to float64, isChanged bool) {
		from, _ = magnitude(name, before[name])
		to, isChanged = magnitude(name, changes[name])
		return from, to, isChanged
	}
	if from, to, isChanged := change(setting.Replicas); isChanged && to < from {
		losses = append(losses, fmt.Sprintf("Lowering %s from %v to %v removes %v of the copies of each region.",
			setting.Replicas, from, to, from-to))
	}
	if from, to, isChanged := change(setting.GCLifeTime); isChanged && to > 0 && (to < from || from == 0) {
		losses = append(losses, fmt.Sprintf("Changing %s from %v to %v deletes the versions that are older than %[3]v, "+
			"and rolls back transactions that run for longer.", setting.GCLifeTime, time.Duration(from), time.Duration(to)))
	}
	return losses
}
