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
		require.Equal(t, []Time{at, at + 1}, []Time{r.From(), r.To()})
		require.True(t, r.During(0, at) && r.During(at+1, at+9))
		require.False(t, r.During(0, at-1) || r.During(at+2, at+9))
	}
	require.False(t, FaultRecord{Skipped: "no leader"}.During(0, 1))
}

// TestFaultRecordJSON pins the JSON form, which is part of summary.json.
func TestFaultRecordJSON(t *testing.T) {
	t.Parallel()
	text, err := json.Marshal(FaultRecord{"kill", "kill all", 1, 2.5, "down", true, "why"})
	require.NoError(t, err)
	require.JSONEq(t, `{"kind": "kill", "fault": "kill all", "at_s": 1, "heal_s": 2.5,
		"evidence": "down", "took_effect": true, "skipped": "why"}`, string(text))
}
