package wire_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
)

// TestKinds checks that each call that reaches a store's actor fits in its envelope, and that both
// kinds of error can be read back from the response.
func TestKinds(t *testing.T) {
	t.Parallel()
	for _, kind := range wire.Kinds {
		call := kind.Call.New().Interface().(wire.Call)
		require.Equal(t, kind.Method, wire.KindOf(call).Method)
		require.IsType(t, kind.Response.New().Interface(), wire.Reject(call, nil, "bad"))
		switch kind.Method {
		// the server translates these into other calls
		case "SplitRegion", "RawGetKeyTTL", "RawChecksum":
			require.Panics(t, func() { wire.Wrap(&ordealpb.Request{}, call) })
			continue
		}
		req := wire.Wrap(&ordealpb.Request{}, call)
		require.Same(t, call, wire.Inner(req))

		err, invalid, ok := wire.Errors(call, wire.RejectRequest(req, region.ServerIsBusy("busy"), ""))
		require.True(t, ok, "%T", call)
		require.NotNil(t, err.GetServerIsBusy(), "%T", call)
		require.Empty(t, invalid, "%T", call)

		err, invalid, ok = wire.Errors(call, wire.RejectRequest(req, nil, "bad"))
		require.True(t, ok, "%T", call)
		require.Equal(t, "bad", invalid+err.GetMessage(), "%T", call)
		ownField := kind.Method == "KvPrewrite" || kind.Method == "KvPessimisticLock" || kind.Method == "RawBatchDelete"
		require.Equal(t, req.GetTxn() != nil && !ownField, err != nil, "%T", call)
	}
}

func TestErrorsRejectsOtherResponses(t *testing.T) {
	t.Parallel()
	for _, resp := range []*ordealpb.Response{
		nil,
		wire.RejectRequest(&ordealpb.Request{}, nil, "empty"),
		wire.Wrap(&ordealpb.Response{}, &kvrpcpb.RawDeleteResponse{}),
		wire.Wrap(&ordealpb.Response{}, &kvrpcpb.CommitResponse{}),
	} {
		_, _, ok := wire.Errors(&kvrpcpb.RawPutRequest{}, resp)
		require.False(t, ok, "%v", resp)
	}
}
