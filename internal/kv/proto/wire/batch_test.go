package wire

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/tikvpb"
)

func TestUnimplementedCallsFailInTheirOwnErrorField(t *testing.T) {
	t.Parallel()
	field := func(number protowire.Number, value []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(nil, number, protowire.BytesType), value)
	}
	const flush = 37
	call := &tikvpb.BatchCommandsRequest_Request{}
	call.ProtoReflect().SetUnknown(field(flush, nil))
	want := &kvrpcpb.KeyError{Abort: "Ordeal does not implement KvFlush; see docs/store/protocol.md"}
	require.Equal(t, field(flush, field(2, Marshal(want))), Marshal(RejectUnimplemented(call)))

	prewrite := Reject(&kvrpcpb.PrewriteRequest{}, nil, "shared lock").(*kvrpcpb.PrewriteResponse)
	require.Nil(t, prewrite.GetRegionError())
	require.Equal(t, Refused+"shared lock", prewrite.GetErrors()[0].GetAbort())
}
