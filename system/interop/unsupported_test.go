package interop

import (
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/coprocessor"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
)

// TestUnsupportedCallsAreRefused checks that the reason reaches the caller. If the client retried a
// call, it would return an error of its own instead.
func TestUnsupportedCallsAreRefused(t *testing.T) {
	t.Parallel()
	const refusal = "Ordeal does not implement"
	client := startTxnCluster(t)
	for command, call := range map[tikvrpc.CmdType]any{
		tikvrpc.CmdGC:                        &kvrpcpb.GCRequest{},
		tikvrpc.CmdFlush:                     &kvrpcpb.FlushRequest{},
		tikvrpc.CmdBufferBatchGet:            &kvrpcpb.BufferBatchGetRequest{},
		tikvrpc.CmdFlashbackToVersion:        &kvrpcpb.FlashbackToVersionRequest{},
		tikvrpc.CmdPrepareFlashbackToVersion: &kvrpcpb.PrepareFlashbackToVersionRequest{},
		tikvrpc.CmdMvccGetByKey:              &kvrpcpb.MvccGetByKeyRequest{},
		tikvrpc.CmdMvccGetByStartTs:          &kvrpcpb.MvccGetByStartTsRequest{},
		tikvrpc.CmdUnsafeDestroyRange:        &kvrpcpb.UnsafeDestroyRangeRequest{},
		tikvrpc.CmdCop:                       &coprocessor.Request{},
		tikvrpc.CmdCopStream:                 &coprocessor.Request{},
	} {
		backoff := tikv.NewBackoffer(t.Context(), int(opTimeout.Milliseconds()))
		at, err := client.GetRegionCache().LocateKey(backoff, []byte("a"))
		require.NoError(t, err)
		resp, err := client.SendReq(backoff, tikvrpc.NewRequest(command, call), at.Region, opTimeout)
		require.NoError(t, err, command)
		require.Contains(t, fmt.Sprint(resp.Resp), refusal, command)
	}
	require.ErrorContains(t, client.UnsafeDestroyRange(t.Context(), []byte("a"), []byte("b")), refusal)
	_, err := client.GetPDClient().SplitAndScatterRegions(t.Context(), [][]byte{[]byte("a")})
	require.ErrorContains(t, err, "unsupported method")
	_, err = client.GetOracle().GetExternalTimestamp(t.Context())
	require.ErrorContains(t, err, "unsupported method")
}

// TestManualListsEveryCall checks that the manual names each call of TiKV and of its PD, as either
// supported or refused.
func TestManualListsEveryCall(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/store/protocol.md")
	require.NoError(t, err)
	for _, service := range []reflect.Type{reflect.TypeFor[tikvpb.TikvServer](), reflect.TypeFor[pdpb.PDServer]()} {
		for method := range service.Methods() {
			assert.True(t, strings.Contains(string(page), "`"+method.Name+"`"), "%s is missing", method.Name)
		}
	}
}
