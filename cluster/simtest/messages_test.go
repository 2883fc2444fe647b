package simtest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/checker"
	"ordeal/cluster/simtest"
	"ordeal/harness/runs"
)

// TestSingleMessagesReplaceUnreliableNetwork checks that the store names its messages, and that
// lines with those names repeat the run of an unreliable network exactly.
func TestSingleMessagesReplaceUnreliableNetwork(t *testing.T) {
	t.Parallel()
	run := func(plan string) *runs.Summary {
		cfg := simtest.Config{
			Workload: "register", Seed: 1, Duration: 3 * time.Second, Stores: 3, Replicas: 3, Regions: 2, Clients: 4,
			Defaults: []string{"rpc"}, Unhealed: true, Schedule: plan,
		}.Encode()
		cfg.ListMessages = true
		s, err := simtest.Execute(cfg)
		require.NoError(t, err)
		require.NotEqual(t, checker.FAIL, s.Verdict, s.Reasons)
		return s
	}
	const network = "for 3s net unreliable loss(2) duplicate(30) reorder(30) late(0.1s)\n"
	random := run("start +0s " + network + "+0s " + network)

	var singles strings.Builder
	for _, m := range random.Messages {
		if m.Step != 0 {
			singles.WriteString("start ")
		}
		singles.WriteString(m.Line + "\n")
	}
	for _, pattern := range []string{
		`MsgApp store\(\d\)->store`, `MsgApp pd\(\d\)->pd`, `region_heartbeat-request store\(\d\)->pd`,
		`-response pd\(\d\)->store`, `get-request client\(\d\)->store`, `get-response store\(\d\)->client`,
	} {
		require.Regexp(t, pattern, singles.String())
	}
	require.Equal(t, random.TraceHash, run(singles.String()).TraceHash)
}
