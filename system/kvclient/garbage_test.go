package kvclient

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/world"
)

// TestHibernatingLeaderIsConfirmed checks that the collector trusts a scan by a hibernating leader
// only if a majority has that leader's term. A deposed leader may lack locks.
func TestHibernatingLeaderIsConfirmed(t *testing.T) {
	t.Parallel()
	r := testRegion(1, "", "", 1, 1)
	respond := func(status *ordealpb.RegionStatus) handler {
		admin := &ordealpb.AdminResponse{Regions: []*metapb.Region{r}, Status: status}
		return func(*ordealpb.Request) (*ordealpb.Response, error) {
			return &ordealpb.Response{Body: &ordealpb.Response_Admin{Admin: admin}}, nil
		}
	}
	atTerm := func(term uint64) handler {
		return respond(&ordealpb.RegionStatus{Leader: r.GetPeers()[0], Term: term})
	}
	commits := func(req *ordealpb.Request) (*ordealpb.Response, error) {
		require.False(t, req.GetAdmin().GetCollectGarbage().GetKeepHibernating())
		return respond(nil)(req)
	}
	silent := transportErrorHandler(world.ErrTimeout)
	for _, tc := range []struct {
		name     string
		handlers []handler
		// passes is the number of collections.
		passes int
		called []uint64
	}{
		{name: "awake", handlers: []handler{respond(nil)}, passes: 1, called: []uint64{1}},
		{name: "confirmed", handlers: []handler{atTerm(5), atTerm(5)}, passes: 1, called: []uint64{1, 2}},
		{
			name:     "a dead follower is asked once",
			handlers: []handler{atTerm(5), silent, atTerm(5), atTerm(5), atTerm(5)},
			passes:   2,
			called:   []uint64{1, 2, 3, 1, 3},
		},
		{
			name:     "deposed",
			handlers: []handler{atTerm(5), atTerm(6), silent, commits},
			passes:   1,
			called:   []uint64{1, 2, 3, 1},
		},
	} {
		s := newScript(tc.handlers...)
		c := New(s, []world.Addr{pdAddr}, Options{})
		for range tc.passes {
			require.NoError(t, c.collectAll(10, 20), tc.name)
		}
		require.Equal(t, tc.called, s.called, tc.name)
	}
}

func TestCollectionIsPaced(t *testing.T) {
	t.Parallel()
	s := newScript()
	c := New(s, []world.Addr{pdAddr}, Options{})
	for id := range uint64(gcRegionsPerSecondMax + 1) {
		c.paceCollection(id + 1)
		c.paceCollection(id + 1) // a further part of the region
	}
	require.Equal(t, time.Second, s.waited)
}
