package search

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/internal/secret"
)

// A summary or a case that has left its directory lacks the values of some options; see
// runs.PublicOption. Its runs use the placeholders, unless the user gives the options again.

// isWithheld reports whether the value of an option has placeholders.
func isWithheld(value string) bool { return strings.Contains(value, secret.Hidden) }

// completes reports whether the given value of an option fills the placeholders of the recorded one.
func completes(name, given, recorded string) bool {
	return isWithheld(recorded) && runs.PublicOption(name, given) == recorded
}

// describeWithheld returns advice about the first option that has placeholders, or "" if none has.
func describeWithheld(options map[string]string) string {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if value := options[name]; isWithheld(value) {
			return fmt.Sprintf("the values in -%s=%s were left out because they may be secret; "+
				"give that flag with your own values", name, runs.ShellQuote(value))
		}
	}
	return ""
}
