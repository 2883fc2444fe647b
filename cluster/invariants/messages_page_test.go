package invariants

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/testutil"
	"ordeal/internal/xslices"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the reference of messages")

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

// TestMessagesPage checks that the reference of messages matches the tables.
func TestMessagesPage(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	for _, table := range allMessageTables() {
		fmt.Fprintf(&text, "## %s\n\n| kind | state that must be durable |\n|-|-|\n", table.name)
		for _, rule := range table.rules {
			fmt.Fprintf(&text, "| `%s` | %s |\n", strings.Join(rule.kinds, "`, `"), describeRule(rule))
		}
		text.WriteString("\n")
	}
	testutil.CheckSection(t, "../../docs/reference/messages.md", "messages", text.String(), *rewrite)
}

// describeRule returns the second column of a rule's row.
func describeRule(rule messageRule) string {
	switch {
	case rule.nested != nil:
		return fmt.Sprintf("See [%s](#%s).", rule.nested.name, strings.ToLower(rule.nested.name))
	case rule.exempt != "":
		return "Nothing: " + rule.exempt + "."
	}
	return testutil.Sentence(rule.restsOn)
}
