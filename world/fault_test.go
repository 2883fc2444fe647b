package world

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFaultRecordKeepsNanoseconds(t *testing.T) {
	t.Parallel()
	for at := Time(1); at < Time(100*time.Hour); at = at*3 + 1 {
		r := FaultRecord{AtS: at.Seconds(), HealS: (at + 1).Seconds()}
		require.Equal(t, at, r.From())
		require.Equal(t, at+1, r.To())
		require.True(t, r.During(0, at), "an interval that ends at the fault's start")
		require.True(t, r.During(at+1, at+9), "an interval that starts at the fault's end")
		require.False(t, r.During(0, at-1), "an earlier interval")
		require.False(t, r.During(at+2, at+9), "a later interval")
	}
	require.False(t, FaultRecord{Skipped: "no leader"}.During(0, 1))
}

// TestFaultRecordJSON pins the JSON form, which is part of summary.json.
func TestFaultRecordJSON(t *testing.T) {
	t.Parallel()
	text, err := json.Marshal(FaultRecord{
		Kind:       "kill",
		Fault:      "kill all",
		AtS:        1,
		HealS:      2.5,
		Evidence:   "down",
		TookEffect: true,
		Skipped:    "why",
	})
	require.NoError(t, err)
	require.JSONEq(t, `{"kind": "kill", "fault": "kill all", "at_s": 1, "heal_s": 2.5,
		"evidence": "down", "took_effect": true, "skipped": "why"}`, string(text))
}
