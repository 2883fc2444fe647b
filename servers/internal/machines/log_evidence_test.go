package machines

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/nodelog"
	"ordeal/servers"
	"ordeal/servers/internal/serverlog"
)

// TestEvidenceOutlastsOutput logs evidence between stretches of more lines than stay in memory.
func TestEvidenceOutlastsOutput(t *testing.T) {
	t.Parallel()
	const keep = 5000
	w, err := nodelog.Create("", keep)
	require.NoError(t, err)
	w.Retain = retainEvidence(servers.Traits{
		Alarms:     map[string]*regexp.Regexp{"mismatch": regexp.MustCompile("mismatch")},
		Milestones: map[string]*regexp.Regexp{"snapshot": regexp.MustCompile("snapshot")},
	})
	evidence := []string{"started", "applied snapshot", "hash mismatch", "http: panic serving 10.0.0.1:1: boom"}
	for _, text := range evidence {
		w.Add(nodelog.Line{Text: text})
		for range 2 * keep {
			w.Add(nodelog.Line{Text: "noise"})
		}
	}
	require.Subset(t, serverlog.Texts(w.Since(0)), evidence)
	_, found := firstHandlerPanic("n1", w.Since(0))
	require.True(t, found)
}
