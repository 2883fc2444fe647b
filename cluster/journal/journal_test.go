package journal

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/nodelog"
	"ordeal/pd"
	"ordeal/world"
)

// listen subscribes a journal to new event buses and returns them.
func listen(j *Journal) (*event.Bus, *pd.Events) {
	stores := &event.Bus{}
	pds := &pd.Events{}
	j.Listen(stores, pds, func(world.NodeID) string { return "pd" })
	return stores, pds
}

// newRecordingJournal returns a journal and the lines that it has written.
func newRecordingJournal(now func() world.Time) (*Journal, *[]nodelog.Line) {
	var lines []nodelog.Line
	return New(now, func(l nodelog.Line) { lines = append(lines, l) }), &lines
}

func TestJournalWritesLines(t *testing.T) {
	t.Parallel()
	now := world.Time(0)
	j, written := newRecordingJournal(func() world.Time { return now })
	l, _ := listen(j)
	for term := range uint64(5) {
		now = world.Time(term) * world.Time(time.Second)
		event.Publish(&l.Elected, event.Elected{Store: 2, Region: 7, Term: term})
	}
	require.Len(t, *written, 5)
	var lines []string
	for _, x := range (*written)[2:] {
		lines = append(lines, x.String())
	}
	require.Equal(t, []string{
		"   2.000000 s2   region 7     elected term=2",
		"   3.000000 s2   region 7     elected term=3",
		"   4.000000 s2   region 7     elected term=4",
	}, lines)
}

// TestJournalDeduplicates checks that repeated states are rate-limited and duplicate reports
// are dropped.
func TestJournalDeduplicates(t *testing.T) {
	t.Parallel()
	now := world.Time(0)
	j, written := newRecordingJournal(func() world.Time { return now })
	s, d := listen(j)
	r := &metapb.Region{Id: 7, RegionEpoch: &metapb.RegionEpoch{Version: 3, ConfVer: 2}}
	for ; now < 2*stateLogInterval; now += stateLogInterval / 10 {
		event.Publish(&s.Reached, event.Reached{Store: 1, State: "joint", Region: 7})
		event.Publish(&d.RegionHeartbeat, event.RegionReported{Store: 1, Region: r})
	}
	var events []string
	for _, x := range *written {
		events = append(events, x.Event)
	}
	require.Equal(t, []string{"joint", Reported, "joint"}, events)
}

func TestJournalLogsProposals(t *testing.T) {
	t.Parallel()
	j, written := newRecordingJournal(func() world.Time { return 0 })
	split := &ordealpb.SplitCommand{Regions: []*ordealpb.NewRegion{
		{SplitKey: []byte("k1"), RegionId: 8}, {SplitKey: []byte("k2"), RegionId: 9},
	}}
	s, _ := listen(j)
	event.Publish(&s.Proposed, event.Proposed{Store: 1, Region: &metapb.Region{Id: 7},
		Command: &ordealpb.AdminCommand{Body: &ordealpb.AdminCommand_Split{Split: split}}})
	require.Equal(t, "split-proposed new=8@k1,9@k2", (*written)[0].Message())
}

// TestJournalForgetsRegions checks that memory stays bounded as regions come and go.
func TestJournalForgetsRegions(t *testing.T) {
	t.Parallel()
	j := New(func() world.Time { return 0 }, func(nodelog.Line) {})
	s, d := listen(j)
	for id := range uint64(mapSizeMax + 10) {
		event.Publish(&s.Reached, event.Reached{Store: 1, State: "joint", Region: id})
		event.Publish(&s.Campaigned, event.Campaigned{Store: 1, Region: id, Term: 5})
		event.Publish(&d.RegionHeartbeat, event.RegionReported{
			Store:  1,
			Region: &metapb.Region{Id: id, RegionEpoch: &metapb.RegionEpoch{Version: 1}},
		})
	}
	require.Len(t, j.lastLogged, 10)
	require.Len(t, j.campaigns, 10)
	require.Len(t, j.reports, 10)
}

// TestStateOfManyRegionsHasFewLines checks the log of a store whose regions all wake at once, twice.
func TestStateOfManyRegionsHasFewLines(t *testing.T) {
	t.Parallel()
	now := world.Time(0)
	j, written := newRecordingJournal(func() world.Time { return now })
	stores, _ := listen(j)
	for round := range 2 {
		for region := range uint64(1000) {
			event.Publish(&stores.Reached, event.Reached{Store: 1, State: "woken-by-store-timeout", Region: region + 1})
		}
		require.Len(t, *written, (round+1)*burstLinesMax)
		require.Contains(t, (*written)[len(*written)-1].Text, "further regions are omitted")
		now += stateLogInterval
	}
}
