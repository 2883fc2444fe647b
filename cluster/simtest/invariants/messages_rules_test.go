package invariants

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/xslices"
)

// allMessageTables returns the tables of all formats, and of all messages that those can hold.
func allMessageTables() (all []*messageTable) {
	var add func(*messageTable)
	add = func(t *messageTable) {
		if t == nil || slices.Contains(all, t) {
			return
		}
		all = append(all, t)
		for _, rule := range t.rules {
			add(rule.nested)
		}
	}
	for _, t := range tablesByFormat {
		add(t)
	}
	return all
}

// TestEveryMessageHasARule fails for a new field or type until a rule names the state on which it
// rests, or explains why it needs none.
func TestEveryMessageHasARule(t *testing.T) {
	t.Parallel()
	for _, table := range allMessageTables() {
		var covered []string
		for _, rule := range table.rules {
			covered = append(covered, rule.kinds...)
			given := xslices.Count([]bool{rule.restsOn != "", rule.exempt != "", rule.nested != nil},
				func(isSet bool) bool { return isSet })
			require.Equal(t, 1, given, "%s %v needs one of restsOn, exempt and nested", table.name, rule.kinds)
			if rule.nested == nil {
				require.Equal(t, rule.restsOn != "", rule.check != nil,
					"%s %v needs a check if and only if it rests on some state", table.name, rule.kinds)
			}
		}
		declared := xslices.Filter(table.kinds, func(kind string) bool { return kind != "" })
		require.ElementsMatch(t, declared, covered, "each kind of %s needs exactly one rule", table.name)
	}
}
