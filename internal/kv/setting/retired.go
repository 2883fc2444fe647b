package setting

import (
	"maps"
	"slices"
)

// retired lists the settings that earlier builds had. PD's log may still contain them, so they must
// not keep a node from starting. Their names must not be used again.
var retired = []string{
	"pd.scheduler-operators-per-tick",
	"store.merge-rest-ticks", "store.region-merge-bytes", "store.region-merge-keys",
}

// IsRetired reports whether name is a setting of an earlier build that no longer has an effect.
func IsRetired(name string) bool { return slices.Contains(retired, name) }

// WithoutRetired returns a copy of v without the settings for which [IsRetired] is true.
func (v Values) WithoutRetired() Values {
	current := maps.Clone(v)
	maps.DeleteFunc(current, func(name, _ string) bool { return IsRetired(name) })
	return current
}
