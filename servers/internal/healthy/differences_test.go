package healthy

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/servers"
	"ordeal/servers/internal/fake"
	"ordeal/workloads"
)

// markedSystem has given views before and after its first put. Each word is one view, and has a
// character for each node.
type markedSystem struct {
	*fake.Counter
	workloads.NoKV
	// after is "" if puts fail.
	views, after string
	current      bool
}

func (s *markedSystem) Dial(context.Context, *servers.Node) (servers.Client, error) { return s, nil }

func (s *markedSystem) Put(context.Context, string, string) error {
	if s.after == "" {
		return errRefused
	}
	s.views = s.after
	return nil
}

func (s *markedSystem) Views(_ context.Context, n *servers.Node) (all []servers.View, _ error) {
	for i, word := range strings.Fields(s.views) {
		fields := map[string]string{"hash": word[n.ID-1 : n.ID]}
		all = append(all, servers.View{Name: []string{"keys", "users"}[i], Fields: fields, Current: s.current})
	}
	return all, nil
}

func TestDifferencesAreNamedByEvidence(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		system      markedSystem
		check, text string
	}{
		{system: markedSystem{views: "aab", after: "ccb"}, check: known.KindLagging, text: "n3 does not apply new writes"},
		{system: markedSystem{views: "baa", after: "bcc"}, check: known.KindLagging, text: "n1 does not apply new writes"},
		{system: markedSystem{views: "aaa xxy", after: "cca xxy"}, check: known.KindLagging, text: "n3 does not"},
		{system: markedSystem{views: "aab", after: "ccd"}, check: known.KindDiverged, text: `"a" on n1 but "b" on n3`},
		{system: markedSystem{views: "aaa xxy", after: "ccc xxy"}, check: known.KindDiverged, text: "view users"},
		{system: markedSystem{views: "aab", current: true}, check: known.KindDiverged, text: "view keys"},
		{system: markedSystem{views: "aab"}, check: known.KindDiffering, text: "no new write has succeeded"},
		{system: markedSystem{views: "aab", after: "aab"}, check: known.KindDiffering, text: "no view shows"},
		{system: markedSystem{views: "aab", after: "ccc"}, check: known.KindDiffering, text: "has ended the difference"},
		{system: markedSystem{views: "aab", after: "cca"}, check: known.KindDiffering, text: "one write behind"},
	} {
		synctest.Test(t, func(t *testing.T) {
			c.system.Counter = new(fake.Counter)
			v, ok := errors.AsType[*checker.Violation](startInMemory(t, &c.system).CompareReplicas(nil))
			require.True(t, ok, c)
			require.Equal(t, c.check, v.Check, c)
			require.Contains(t, v.Message, c.text)
			require.Equal(t, c.check != known.KindDiverged, v.ConcernsProgress(), c)
		})
	}
}
