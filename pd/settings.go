package pd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/dustin/go-humanize"

	"ordeal/internal/kv/setting"
	"ordeal/pd/schedule"
)

// ReplicasMax is the highest number of replicas per region that an operator may choose.
const ReplicasMax = 7

// Settings lists the settings of the cluster: those that must not depend on which node leads. PD
// stores them in its log (policy.go), and the nodes' own values only determine the first ones
// (first_settings.go).
//
// They are stored under the names that package setting derives, so a new or renamed field needs a
// new cluster version.
type Settings struct {
	// Replicas is the desired number of peers per region.
	Replicas int
	// GCLifeTime is how long a transactional cluster retains old versions. If it is 0, only clients
	// advance the safe point.
	GCLifeTime time.Duration
	// StoreDisconnectAfter is the time without a heartbeat after which a store receives no new
	// peers. Stores should send several heartbeats in that time.
	StoreDisconnectAfter time.Duration
	// StoreDownAfter is the time without a heartbeat after which a store's peers are replaced. It
	// must be at least StoreDisconnectAfter.
	StoreDownAfter time.Duration
	// OperatorTimeout is the time without progress after which an operator expires.
	OperatorTimeout time.Duration
	// Limits restricts the operators that run concurrently.
	schedule.Limits
	// Schedulers names the enabled checkers and schedulers; see schedule.Schedulers. The
	// replica checker is always enabled.
	Schedulers []string
	// Rules configure checkers and schedulers.
	Rules schedule.Rules
	// Merging enables the merge checker and configures it.
	Merging Merging
	// Stores holds the settings that the stores apply. They receive them in PD's checkpoints.
	Stores setting.Stores `setting:"store"`
}

var settingsTable = setting.NewTable[Settings]("pd")

// DefaultSettings returns the settings of a cluster whose nodes were started without flags.
func DefaultSettings() Settings {
	return Settings{
		Replicas:             3,
		GCLifeTime:           10 * time.Minute, // as in TiDB
		StoreDisconnectAfter: 3 * time.Second,
		StoreDownAfter:       5 * time.Minute,
		OperatorTimeout:      15 * time.Second,
		Limits: schedule.Limits{
			OperatorsMax:               64,
			OperatorsPerStoreMax:       8,
			LeaderTransfersMax:         16,
			LeaderTransfersPerStoreMax: 4,
		},
		Schedulers: []string{
			string(schedule.KindIsolation),
			string(schedule.KindBalanceRegion),
			string(schedule.KindBalanceLeader),
			string(schedule.KindHotRegion),
		},
		Rules: schedule.Rules{
			LocationLabels:   []string{"zone", "rack", "host"},
			TolerancePercent: 5,
			HotBytes:         64 << 10,
		},
		// The thresholds and the interval are those that TiKV pairs with regions of 96 MiB.
		Merging: Merging{RegionBytesMax: 20 << 20, RegionKeysMax: 200_000, SplitInterval: time.Hour, LoadMax: 128},
		Stores:  setting.DefaultStores(),
	}
}

// Values returns all settings by name.
func (s Settings) Values() setting.Values { return settingsTable.Of(&s).Values() }

// With returns s with the given values. It returns an error if a name is unknown, or if a value is
// malformed or invalid.
func (s Settings) With(values setting.Values) (Settings, error) {
	fields := settingsTable.Of(&s)
	for _, name := range values.Names() {
		if !slices.ContainsFunc(fields, func(f setting.Field) bool { return f.Name == name }) {
			return s, fmt.Errorf("unknown setting of the cluster %q", name)
		}
	}
	if err := fields.Set(values); err != nil {
		return s, err
	}
	if err := s.validate(); err != nil {
		return s, errors.New(fields.Rename(err.Error()))
	}
	return s, nil
}

// validate returns an error that names the first invalid field of s, or nil.
func (s Settings) validate() error {
	_, err := s.newSchedulerSet()
	check := func(name string, ok bool, want string) {
		if err == nil && !ok {
			err = fmt.Errorf("%s must be %s", name, want)
		}
	}
	// Earlier builds accepted one more than ReplicasMax, which a cluster may keep.
	check("Replicas", s.Replicas > 0 && s.Replicas < peersMax, fmt.Sprintf("1 to %d", ReplicasMax))
	check("StoreDisconnectAfter", s.StoreDisconnectAfter > 0, "positive")
	check("StoreDownAfter", s.StoreDownAfter >= s.StoreDisconnectAfter, "at least StoreDisconnectAfter")
	check("OperatorTimeout", s.OperatorTimeout > 0, "positive")
	check("OperatorsMax", s.OperatorsMax > 0, "positive")
	check("OperatorsPerStoreMax", s.OperatorsPerStoreMax > 0, "positive")
	check("LeaderTransfersMax", s.LeaderTransfersMax > 0, "positive")
	check("LeaderTransfersPerStoreMax", s.LeaderTransfersPerStoreMax > 0, "positive")
	check("TolerancePercent", s.Rules.TolerancePercent >= 0 && s.Rules.TolerancePercent <= 100, "between 0 and 100")
	check("LocationLabels", len(s.Rules.LocationLabels) <= schedule.LocationLevels,
		fmt.Sprintf("at most %d labels", schedule.LocationLevels))
	check("LocationLabels", !slices.ContainsFunc(s.Rules.LocationLabels, isMalformedLabel),
		"nonempty names without commas or spaces")
	check("Schedulers", len(s.Schedulers) <= policyMax, fmt.Sprintf("at most %d names", policyMax))
	check("GCLifeTime", s.GCLifeTime >= 0, "non-negative")
	return cmp.Or(err, s.Stores.Validate())
}

// isMalformedLabel reports whether the name of a label cannot be written in a list.
func isMalformedLabel(name string) bool {
	return name == "" || strings.Contains(name, ",") || strings.ContainsFunc(name, unicode.IsSpace)
}

// CheckMerging returns an error unless the thresholds for merges are below half of those for
// splits, which is the size of a region that was just split. A split threshold counts as at least
// its default, so that it can be lowered by itself.
func (s Settings) CheckMerging() error {
	defaults := setting.DefaultStores()
	bytesLimit := schedule.MergedSizeMax(max(defaults.RegionSplitBytes, s.Stores.RegionSplitBytes))
	keysLimit := schedule.MergedSizeMax(max(defaults.RegionSplitKeys, s.Stores.RegionSplitKeys))
	switch {
	case s.Merging.RegionBytesMax >= bytesLimit:
		return fmt.Errorf("merge regions of up to %s: want less than %s, half the size at which regions split",
			humanize.IBytes(s.Merging.RegionBytesMax), humanize.IBytes(bytesLimit))
	case s.Merging.RegionKeysMax >= keysLimit:
		return fmt.Errorf("merge regions of up to %d keys: want less than %d, half the number at which regions split",
			s.Merging.RegionKeysMax, keysLimit)
	}
	return nil
}

// newSchedulerSet returns the enabled checkers and schedulers, including the checkers that cannot
// be removed: the replica checker and, if s enables merging, the merge checker.
func (s Settings) newSchedulerSet() (*schedule.SchedulerSet, error) {
	names := slices.Clone(s.Schedulers)
	if !slices.Contains(names, string(schedule.KindReplica)) {
		names = append(names, string(schedule.KindReplica))
	}
	if s.Merging.Enabled() && !slices.Contains(names, string(schedule.KindMerge)) {
		names = append(names, string(schedule.KindMerge))
	}
	return schedule.NewSchedulerSet(names...)
}

const (
	// gcIntervalMin and gcIntervalMax bound the interval between garbage collections.
	gcIntervalMin, gcIntervalMax = time.Second, 10 * time.Minute
	// gcPollInterval is the interval at which the collector polls a safe point that only clients
	// advance.
	gcPollInterval = time.Minute
	// gcDelayMax is the time by which a collection may be late without suggesting a longer life
	// time.
	gcDelayMax = time.Minute
)

// GCInterval returns the time between two garbage collections.
func (s Settings) GCInterval() time.Duration {
	if s.GCLifeTime == 0 {
		return gcPollInterval
	}
	return min(max(s.GCLifeTime, gcIntervalMin), gcIntervalMax)
}
