package command

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/harness"
	"ordeal/harness/cases"
)

func TestWhatAnEditOfTheFileChanges(t *testing.T) {
	t.Parallel()
	const file = "start: db --token=secret\nknown: [a]\nviews: {members: {get: /m}}\noperations: {gc: {get: /gc}}\n"
	termsOf := func(text string) *harness.Terms {
		terms := (&command{invocation: Invocation{FileText: text}}).describeTerms()
		terms.Incomplete = false // there is no executable
		return terms
	}
	recorded := cases.Case{Terms: termsOf(file)}
	require.NotContains(t, fmt.Sprint(recorded.Terms), "secret")
	for _, c := range []struct{ old, replacement, want string }{
		{"\n", " # a comment\n", "{[] [] true}"},
		{"db", "db --sync", "{[start] [] false}"},
		{"[a]", "[a, b]", "{[known] [] true}"},
		{"/m", "/m, except: term", "{[views.members] [views.members no longer declares the same check] true}"},
		{"gc: {get: /gc}", "", "{[operations operations.gc] [operations.gc was removed or lowered] false}"},
	} {
		edited := termsOf(strings.Replace(file, c.old, c.replacement, 1))
		require.Equal(t, c.want, fmt.Sprint(recorded.ChangesTo(edited)))
	}
}
