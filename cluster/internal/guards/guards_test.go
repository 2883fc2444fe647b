package guards

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// example has a branch for each rule and each exemption.
const example = `package p
func validate() error {
	if err != nil { return wrap(err) }
	if s.evalFailpoint(f) { return errBusy }
	if valid { return nil }
	switch { case invalid: return errBusy }
}
func delayReason() string { if lagging { return "lags" } }
func canVote() bool { if learner { return false } }
func isEmpty() bool { if full { return false } }
func tick() {
	if idle { return }
	if !p.canVote() { return }
	if late { s.failProposal(p) }
	if outer { if corrupt { ack.Refused = true } }
}
func onChunk() {
	if stale { s.recordState(x); return }
	if last { s.finish(); return }
	if broken { panic("broken") }
}
func Open() error { if missing { return errMissing } }
`

func TestFind(t *testing.T) {
	t.Parallel()
	found, err := Find("raft/example.go", example)
	require.NoError(t, err)
	var conditions []string
	for _, g := range found {
		conditions = append(conditions, g.Text)
	}
	require.Equal(t, []string{"invalid", "lagging", "learner", "!p.canVote()", "late", "corrupt", "stale"}, conditions)

	found, err = Find("system/client/example.go", example)
	require.NoError(t, err)
	require.Empty(t, found)
}
