package workloads

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestScriptRevisionsAreTranslated(t *testing.T) {
	t.Parallel()
	const recordedLatest = 100
	revisions := timeline{latest: 6, anchors: []anchor{{recorded: 90, actual: 5}, {recorded: 80, actual: 2}}}
	for recorded, want := range map[int64]int64{75: 1, 80: 2, 81: 3, 89: 4, 90: 5, 100: 6, 103: 9} {
		require.Equal(t, want, revisions.translate(recorded, recordedLatest), "revision %d", recorded)
	}
}

func TestScriptIsValidated(t *testing.T) {
	t.Parallel()
	const clients = 2
	validate := func(l Line) error { return (&Script{Version: ScriptVersion, Lines: []Line{l}}).Validate(clients) }
	require.ErrorContains(t, new(Script).Validate(clients), "version 0")
	require.NoError(t, validate(Line{Client: 1, Call: Call{Kind: callGet}}))
	require.ErrorContains(t, validate(Line{Client: clients, Call: Call{Kind: callGet}}), "client 2")
	require.ErrorContains(t, validate(Line{Phase: "late", Call: Call{Kind: callGet}}), "unknown phase")
	for _, call := range []Call{
		{Kind: "guess"},
		{Kind: callCancelWatch, Slot: -1},
		{Kind: callStartWatch},
		{Kind: callExecute},
		{Kind: callExecute, Request: &Request{}},
		{Kind: callTransact, Keys: []string{"x"}, Count: 2},
		{Kind: callDeleteRange},
		{Kind: callCommit},
		{Kind: callCompareAndDelete},
	} {
		require.Error(t, validate(Line{Call: call}), "%+v", call)
	}
}
