package daemon

import (
	"errors"
	"flag"
	"fmt"
	"unicode"

	"github.com/dustin/go-humanize"

	"ordeal/cluster"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/system/store"
)

// These flags are named after the settings of TiKV's PD.
const (
	mergeSizeFlag     = "max-merge-region-size"
	mergeKeysFlag     = "max-merge-region-keys"
	mergeIntervalFlag = "split-merge-interval"
)

// RegisterMerging sets m to the defaults, and adds the flags that change it to fs.
func RegisterMerging(fs *flag.FlagSet, m *pd.Merging) {
	*m = cluster.DefaultMerging()
	fs.Var((*byteSize)(&m.RegionBytesMax), mergeSizeFlag,
		"`size` up to which a region is merged into a neighbor, with a unit (0: never merge)")
	fs.Uint64Var(&m.RegionKeysMax, mergeKeysFlag, m.RegionKeysMax,
		"`number` of keys up to which a region is merged into a neighbor (0: never merge)")
	fs.DurationVar(&m.SplitInterval, mergeIntervalFlag, m.SplitInterval,
		"time after a split, or after the election of a PD leader, during which regions are not merged")
}

// checkMerging returns an error if the flags of [RegisterMerging] have invalid values. A threshold
// must be below half of the split threshold, which is the size of a region that was just split.
// The split thresholds are the defaults, unless -set has raised them.
func (s *Settings) checkMerging() error {
	m := s.Merging
	stores := s.ClusterConfig().Store
	var errs []error
	defaults := store.DefaultConfig()
	splitBytes := max(defaults.RegionSplitBytes, stores.RegionSplitBytes)
	if limit := schedule.MergedSizeMax(splitBytes); m.RegionBytesMax >= limit {
		errs = append(errs, fmt.Errorf("%s = %s: want less than %s, half the size at which regions split",
			mergeSizeFlag, humanize.IBytes(m.RegionBytesMax), humanize.IBytes(limit)))
	}
	splitKeys := max(defaults.RegionSplitKeys, stores.RegionSplitKeys)
	if limit := schedule.MergedSizeMax(splitKeys); m.RegionKeysMax >= limit {
		errs = append(errs, fmt.Errorf("%s = %d: want less than %d, half the number at which regions split",
			mergeKeysFlag, m.RegionKeysMax, limit))
	}
	if m.SplitInterval < 0 {
		errs = append(errs, fmt.Errorf("%s = %v: want 0 or more", mergeIntervalFlag, m.SplitInterval))
	}
	return errors.Join(errs...)
}

// AddMergeSettings adds the values of the flags of [RegisterMerging] to a settings file's values.
func AddMergeSettings(settings map[string]any, m pd.Merging) {
	settings[mergeSizeFlag] = fmt.Sprintf("%dB", m.RegionBytesMax)
	settings[mergeKeysFlag] = m.RegionKeysMax
	settings[mergeIntervalFlag] = m.SplitInterval.String()
}

// byteSize is a flag value that holds a number of bytes, written with a unit, such as 20MiB.
type byteSize uint64

// String implements flag.Value.
func (b *byteSize) String() string { return humanize.IBytes(uint64(*b)) }

// Set rejects a nonzero number without a unit, which means MiB in TiKV but bytes in -capacity.
func (b *byteSize) Set(text string) error {
	n, err := humanize.ParseBytes(text)
	endsInUnit := text != "" && unicode.IsLetter(rune(text[len(text)-1]))
	if err != nil || (n != 0 && !endsInUnit) {
		return errors.New("want a size with a unit, such as 20MiB, or 0")
	}
	*b = byteSize(n)
	return nil
}
