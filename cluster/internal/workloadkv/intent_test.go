package workloadkv

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/system/kvclient"
	"ordeal/workloads"
)

func TestOnlyIntendedFailuresAreMarked(t *testing.T) {
	t.Parallel()
	var in Intent
	refused := Classify(kvclient.ErrNotExecuted)
	in.NoteWithheld()
	err := in.explain(refused)
	require.ErrorIs(t, err, workloads.ErrWithheld)
	require.ErrorIs(t, err, workloads.ErrNoEffect)
	require.NotErrorIs(t, in.explain(refused), workloads.ErrWithheld, "the next operation was sent")

	require.ErrorIs(t, in.explain(Classify(kvclient.ErrClientCrashed)), workloads.ErrClientCrashed)
	require.Equal(t, workloads.Declined(kvclient.ErrSpansRegions), Classify(kvclient.ErrSpansRegions))
}
