package ctl

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/cluster/daemon"
)

// testView returns a cluster that is draining store 1. Stores 1 to 3 hold [, m), and stores 2 to 4
// hold [m, ). The given stores are down.
func testView(down ...uint64) *daemon.View {
	v := &daemon.View{
		Replicas: 3,
		Regions: []daemon.RegionView{
			{ID: 10, End: []byte("m"), Voters: []uint64{1, 2, 3}},
			{ID: 20, Start: []byte("m"), Voters: []uint64{4, 3, 2}},
		},
	}
	for id := uint64(1); id <= 4; id++ {
		v.Stores = append(v.Stores, daemon.StoreView{ID: id, State: "up", Alive: true})
	}
	for _, id := range down {
		v.Stores[id-1] = daemon.StoreView{ID: id, State: "disconnected"}
	}
	v.Stores[0].State = "offline"
	return v
}

func TestExplainLostQuorum(t *testing.T) {
	t.Parallel()
	require.Empty(t, explainLostQuorum(testView(3), nil, nil))
	require.Equal(t, "region 20 (from m to the end) has no quorum: stores 3, 4 are down (2 of 3 voters)",
		explainLostQuorum(testView(3, 4), nil, nil))
	require.Empty(t, explainLostQuorum(testView(3, 4), nil, []byte("m")), "the range ends before the region")
	require.Empty(t, explainLostQuorum(testView(1, 2), []byte("m"), nil), "the range starts after the region")
	require.Contains(t, explainLostQuorum(testView(2, 3), nil, nil), "2 regions are affected")
}

// TestDrainTimeouts checks that a drain without progress fails when its timeout expires and no
// earlier, and that the error names the obstacle if one is known.
func TestDrainTimeouts(t *testing.T) {
	t.Parallel()
	full := testView()
	full.Stores[3].LowSpace = true
	for _, c := range []struct {
		name  string
		view  *daemon.View
		after time.Duration
		want  string
	}{
		{name: "no quorum", view: testView(2, 3), after: blockedTimeout, want: "has no quorum: stores 2, 3"},
		{name: "target down", view: testView(4), after: blockedTimeout, want: "store 4 is disconnected"},
		{name: "target full", view: full, after: blockedTimeout, want: "store 4 is low on space"},
		{name: "no reason", view: testView(), after: drainTimeout, want: "no progress for 5m0s"},
	} {
		t.Run(c.name, func(t *testing.T) {
			began := time.Now()
			d := drain{store: 1}
			d.observe(c.view, began)
			early := began.Add(c.after - time.Second)
			d.observe(c.view, early)
			require.NoError(t, d.checkTimeouts(early))
			require.ErrorContains(t, d.checkTimeouts(began.Add(c.after)), c.want)

			moved := *c.view
			moved.Regions = moved.Regions[1:]
			d.observe(&moved, early)
			require.NoError(t, d.checkTimeouts(began.Add(c.after)), "progress restarts the timeouts")
		})
	}
}

func TestProgressOutput(t *testing.T) {
	t.Parallel()
	show := func(terminal bool) string {
		var out strings.Builder
		p := newProgress(&out)
		p.terminal = terminal
		p.update("first")
		p.note("waiting")
		p.note("waiting")
		p.erase()
		return out.String()
	}
	require.Regexp(t, `^\[\w+\] first\n\[\w+\] waiting\n$`, show(false))
	require.Regexp(t, `^\r\x1b\[K\[\w+\] first\r\x1b\[K\[\w+\] waiting\n\r\x1b\[K$`, show(true))
}
