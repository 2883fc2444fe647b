package simtest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker/availability"
	"ordeal/checker/report"
	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// TestUnavailableRegionIsNamed takes the majority of a region away once the clients have stopped,
// and does not record that.
func TestUnavailableRegionIsNamed(t *testing.T) {
	t.Parallel()
	r := newRun(Config{
		Workload: "register",
		Seed:     14,
		Duration: time.Second,
		Stores:   7,
		Replicas: 3,
		Regions:  4,
		Clients:  3,
	})
	defer r.Close()
	require.NoError(t, r.Prepare())
	var lost target.Region
	var lostAt world.Time
	r.onProgress = func() {
		if !r.Handle.Stopped() || lostAt != 0 {
			return
		}
		lost = r.Cluster.Regions()[0]
		lostAt = r.World.Now()
		for _, p := range lost.Peers[1:] {
			_, err := r.Cluster.Crash(p.Store)
			require.NoError(t, err)
		}
	}
	r.Play()
	s, err := r.Finish()
	require.NoError(t, err)

	require.Equal(t, availability.Majority.Title, s.Kind, s.Reasons)
	require.Contains(t, s.Headline, fmt.Sprint("in ", phrase.Region(lost.ID), ", no get of "))
	require.Regexp(t, `succeeded within the limit of [\d.]+s`, s.Headline)
	require.Contains(t, s.Focus.Failed.Regions, lost.ID)

	// The crashed stores have no role, and the survivor cannot lead without them.
	for i, p := range lost.Peers {
		role, hasRole := r.Observer.Roles.Current(p.Store, lost.ID)
		require.Equal(t, i == 0, hasRole)
		require.NotEqual(t, report.Leading, role.Kind)
	}
}

func TestInspectionRecordsMessagesAndKeepsTheTrace(t *testing.T) {
	t.Parallel()
	c := runs.Config{Duration: 200 * time.Millisecond, Clients: 2, Unhealed: true}.WithDefaults()
	c = c.WithSchedule("+0.05s for 0.1s partition isolate(store(1))")
	recorded, err := Execute(c)
	require.NoError(t, err)

	c.Inspection = new(runs.Inspection)
	c.Out = t.TempDir()
	replayed, err := Execute(c)
	require.NoError(t, err)
	require.Equal(t, recorded.TraceHash, replayed.TraceHash)
	checkMessages(t, c.Out)
}

// checkMessages checks that the messages of the run in dir have their names, and that some were
// lost.
func checkMessages(t *testing.T, dir string) {
	messages, err := runs.ReadMessages(dir)
	require.NoError(t, err)
	all := xslices.Join(messages, "\n", func(m report.Message) string {
		return fmt.Sprintf("%s>%s %d %s|%s", m.From, m.To, m.Region, m.Text, m.Loss)
	})
	require.Regexp(t, `s\d>s\d [1-9]\d* MsgApp term \d+ index \d+ logterm \d+`, all)
	require.Regexp(t, `clients>s\d [1-9]\d* put key="k`, all)
	require.Regexp(t, `s\d>pd\d? [1-9]\d* region_heartbeat`, all)
	require.Contains(t, all, "|the link is cut")
	require.NotRegexp(t, `header=\{ cluster_id=\d+ \}`, all, "a header of PD without an error is omitted")
	put := xslices.Find(messages, func(m report.Message) bool { return strings.HasPrefix(m.Text, "put ") })
	require.Contains(t, put.Text, fmt.Sprintf("key=%q", put.About))
}
