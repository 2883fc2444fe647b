package servers

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/workloads"
)

func TestLedger(t *testing.T) {
	t.Parallel()
	table := Claim{Object: "table t", Exists: true}
	present := []Claim{table}
	absent := []Claim{table.Not()}
	refused := workloads.NoEffect(errors.New("refused"))
	for name, test := range map[string]struct {
		// dropped is the outcome of the table's deletion, after which a read observes seen.
		dropped error
		seen    []Claim
		want    string
	}{
		"deleted":           {seen: absent},
		"back":              {seen: present, want: "read found table t, which was absent after drop"},
		"kept":              {dropped: refused, seen: present},
		"lost":              {dropped: refused, seen: absent, want: "read missed table t, which existed after the setup"},
		"unknown, but kept": {dropped: context.DeadlineExceeded, seen: present},
		"unknown, but gone": {dropped: context.DeadlineExceeded, seen: absent},
	} {
		l := NewLedger(present)
		require.NoError(t, l.End(l.Begin("drop", absent), test.dropped, nil), name)
		err := l.End(l.Begin("read", nil), nil, test.seen)
		if test.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, test.want, name)
		}
	}
}

// TestLedgerAllowsAnyOrderOfConcurrentCalls overlaps a creation, a deletion and a read.
func TestLedgerAllowsAnyOrderOfConcurrentCalls(t *testing.T) {
	t.Parallel()
	lease := Claim{Object: "lease 1", Exists: true}
	l := NewLedger([]Claim{lease})
	read := l.Begin("read", nil)
	require.NoError(t, l.End(l.Begin("revoke", []Claim{lease.Not()}), nil, nil))
	require.Nil(t, l.Refute(read, lease))
	require.True(t, l.AreCertain(lease.Not()))

	grant := l.Begin("grant", []Claim{lease})
	require.NoError(t, l.End(l.Begin("revoke", []Claim{lease.Not()}), nil, nil))
	require.NoError(t, l.End(grant, nil, nil))
	require.False(t, l.AreCertain(lease))
	require.False(t, l.AreCertain(lease.Not()))
}
