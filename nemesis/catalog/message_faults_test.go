package catalog_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/nemesis"
	"ordeal/nemesis/fault"
)

func TestTextOfMessageFaults(t *testing.T) {
	t.Parallel()
	const text = "start +0.000s for 2.000s net unreliable loss(31.25) duplicate(0) reorder(1) late(0.001s)\n" +
		"start +0.100s net lose bootstrap-request store(1)->pd(1)\n" +
		"+0.000s for 3.000s net unreliable loss(0.1) duplicate(4.5) reorder(20) late(2.000s)\n" +
		"+1.234s net lose MsgVote store(1)->store(2)\n" +
		"+1.300s net duplicate region_heartbeat-response pd(2)->store(3) after(2.500s)\n" +
		"+1.400s net reorder reply store(1)->node(2001)\n" +
		"+1.500s net delay put-request client(0)->store(1) by(0.020s)\n"
	plan, err := nemesis.ParsePlan(text)
	require.NoError(t, err)
	require.Equal(t, text, plan.String())
	require.Equal(t, 2500*time.Millisecond, plan.LateMessageMax())
	require.Empty(t, plan.Without([]string{"net"}).Entries())
	_, description := fault.Describe(newFakeWithPD(), plan.Schedule[1].Fault)
	require.Equal(t, "drops the next MsgVote from s1 to s2", description)

	for text, want := range map[string]string{
		"+0s for 1s net lose MsgVote store(1)->store(2)":                            "takes no duration",
		"start +0s for 1s kill all":                                                 "can disturb the start",
		"then race\n+0s net lose MsgVote store(1)->store(2)":                        "a step cannot have this fault",
		"+0s when any within 1s: net lose MsgVote store(1)->store(2)":               "cannot be nested",
		"+0s for 1s net unreliable loss(6) duplicate(0) reorder(0) late(0s)":        "at most 5%",
		"start +0s for 3s net unreliable loss(6) duplicate(0) reorder(0) late(0s)":  "at most 5%",
		"+0s for 1s net unreliable loss(0) duplicate(100.5) reorder(0) late(0.01s)": "want a percentage",
	} {
		_, err := nemesis.ParsePlan(text)
		require.ErrorContains(t, err, want, text)
	}
}
