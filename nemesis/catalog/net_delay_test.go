package catalog_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestDelayMessages checks that messages are held before the region changes, and released when the fault
// ends.
func TestDelayMessages(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		"delay-messages log region(1) on(0): split region(0)":                      {"hold 1 of 1002 on 3", "split at bm", "release messages"},
		"delay-messages snapshot region(1) on(0): transfer-leader region(0) to(0)": {"hold 2 of 1002 on 0", "change 1002: [removal on s3]", "transfer 1002 to 4", "release messages"},
		"delay-messages snapshot region(1) on(0) renew: split region(0)":           {"hold 2 of 1002 on 0", "change 1002: [removal on s3]", "split at bm", "release messages"},
		"delay-messages removal region(1) on(0)":                                   {"hold 3 of 1002 on 3", "await removal-applied of 1002", "remove 1002 from 3", "release messages"},
	} {
		f := newFake(5)
		records := run(t, f, "+1s for 2s "+text)
		require.Equal(t, want, f.calls, text)
		require.True(t, records[0].TookEffect, text)
		require.Contains(t, records[0].Evidence, "1 packet delayed")
		require.GreaterOrEqual(t, records[0].To(), at(3*time.Second))
	}
}

// TestDelayMessagesWithoutTraffic checks that no replica is removed if no vote request was held.
func TestDelayMessagesWithoutTraffic(t *testing.T) {
	t.Parallel()
	f := newFake(5)
	f.inert = true
	records := run(t, f, "+1s for 2s delay-messages removal region(1) on(0)")
	require.False(t, records[0].TookEffect)
	require.Equal(t, "the replica of region 1002 on s3 did not request votes; 0 packets delayed", records[0].Evidence)
}
