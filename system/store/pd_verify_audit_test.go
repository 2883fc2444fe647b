package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/audit"
)

func TestAuditOfVerifier(t *testing.T) {
	t.Parallel()
	mismatch := func(change func(*verifier)) *audit.Mismatch {
		v := verifier{
			rounds:   timestampRounds{wanted: 2, sent: 2, done: 1, ts: 100},
			held:     []heldRequest{{ts: 101, round: 2}},
			withheld: []withheldReply{{heldRequest: heldRequest{ts: 101, round: 2}}},
			reads:    map[readKey]uint64{{}: 101},
		}
		change(&v)
		var r audit.Report
		v.audit(&r)
		return r.Mismatch
	}
	require.Nil(t, mismatch(func(*verifier) {}))
	require.Contains(t, mismatch(func(v *verifier) { v.rounds.done++ }).Text, "that a client waits for")
	require.Contains(t, mismatch(func(v *verifier) { v.unreachable = true }).Text, "unreachable")
	require.Contains(t, mismatch(func(v *verifier) { v.withheld[0].ts-- }).Text, "that a response waits for")
	require.Contains(t, mismatch(func(v *verifier) { v.reads[readKey{}]-- }).Text, "presumed read")
}
