package setting

import (
	"maps"
	"slices"
	"strings"

	"ordeal/internal/xslices"
)

// Values maps the names of settings to their values, as text.
type Values map[string]string

// Decode returns the values in the result of [Values.Encode]. A line without "=" has an empty value.
func Decode(text string) Values {
	values := Values{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
		values[name] = value
	}
	return values
}

// Encode returns the values as lines of the form NAME=VALUE, sorted by name.
func (v Values) Encode() string {
	return xslices.Join(v.Names(), "\n", func(name string) string { return name + "=" + v[name] })
}

// Names returns the names in ascending order.
func (v Values) Names() []string { return slices.Sorted(maps.Keys(v)) }

// Differing returns those of the values for which other has a different one.
func (v Values) Differing(other Values) Values {
	differing := maps.Clone(v)
	maps.DeleteFunc(differing, func(name, value string) bool {
		otherValue, found := other[name]
		return !found || otherValue == value
	})
	return differing
}
