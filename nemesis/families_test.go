package nemesis

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the list of faults in docs/faults.md")

// TestFaultsPage checks that docs/faults.md matches the families' descriptions.
func TestFaultsPage(t *testing.T) {
	t.Parallel()
	const page, first, next = "../docs/faults.md", "- **`partition`**", "\n## Workloads"
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	head, rest, ok := strings.Cut(string(text), first)
	require.True(t, ok, page)
	_, tail, ok := strings.Cut(rest, next)
	require.True(t, ok, page)
	want := head + faultsList() + next + tail
	if *rewrite {
		require.NoError(t, os.WriteFile(page, []byte(want), 0o600))
		return
	}
	require.Equal(t, want, string(text), "run go test ./nemesis -run=TestFaultsPage -rewrite")
}

func faultsList() string {
	var b strings.Builder
	for _, f := range allFamilies {
		fmt.Fprintf(&b, "- **`%s`**: %s", f.Name, f.About)
		if why := (Options{}).missingCapability(f.minCapabilities()); why != "" {
			b.WriteString(" (real systems only)")
		}
		for _, m := range f.forms {
			fmt.Fprintf(&b, "\n  - `%s`: %s", usage(reflect.TypeOf(m.prototype), m.parts), m.about)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// usage formats a form's syntax for the documentation.
func usage(of reflect.Type, parts []formToken) (text string) {
	for _, p := range parts {
		switch {
		case p.group != nil:
			text += "[" + usage(of, p.group) + "]"
		case p.field == nil:
			text += p.text
		default:
			text += placeholder(of, p)
		}
	}
	return text
}
