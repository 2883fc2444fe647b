package mvcc

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/proto/tikvpb"
)

// unclaimedFields lists the 64-bit numbers in transactional requests that PD need not have
// allocated, with the reasons. A message stands for all of its fields.
var unclaimedFields = map[string]string{
	"ordeal.kvrpcpb.Context":                                  "addresses the request, and names locks that a read may pass",
	"ordeal.kvrpcpb.PrewriteRequest.lock_ttl":                 "a duration",
	"ordeal.kvrpcpb.PrewriteRequest.txn_size":                 "a count",
	"ordeal.kvrpcpb.PrewriteRequest.max_commit_ts":            "a limit in the future, which is only compared",
	"ordeal.kvrpcpb.PessimisticLockRequest.lock_ttl":          "a duration",
	"ordeal.kvrpcpb.PessimisticRollbackRequest.for_update_ts": "only compared; TiKV's client sends the maximum",
	"ordeal.kvrpcpb.TxnHeartBeatRequest.advise_lock_ttl":      "a duration",
}

// latestFields lists the timestamps that may stand for the latest version. No record receives that
// value from them.
var latestFields = []string{
	"ordeal.kvrpcpb.GetRequest.version",
	"ordeal.kvrpcpb.ScanRequest.version",
	"ordeal.kvrpcpb.BatchGetRequest.version",
	"ordeal.kvrpcpb.ScanLockRequest.max_version",
	"ordeal.kvrpcpb.CheckTxnStatusRequest.caller_start_ts",
	"ordeal.kvrpcpb.CheckTxnStatusRequest.current_ts",
}

// TestEveryTimestampIsClaimed sets each 64-bit number of each transactional request in turn. It
// must count as a timestamp unless unclaimedFields lists it.
func TestEveryTimestampIsClaimed(t *testing.T) {
	t.Parallel()
	const future = 1 << 60
	var unclaimed, latest []string
	call := (&tikvpb.BatchCommandsRequest_Request{}).ProtoReflect()
	commands := call.Descriptor().Fields()
	for i := range commands.Len() {
		req := call.NewField(commands.Get(i)).Message()
		if errors.Is(Check(req.Interface()), ErrNotTransactional) {
			continue
		}
		skipped := forEachNumber(req, func(name string, set func(uint64)) {
			set(future)
			require.GreaterOrEqual(t, ClaimedTimestamp(req.Interface()), uint64(future-1),
				"cover %s in ReadTimestamp or WriteTimestamp, or add it to unclaimedFields", name)
			set(latestTS)
			if ClaimedTimestamp(req.Interface()) < future {
				latest = append(latest, name)
			}
			set(0)
		})
		unclaimed = append(unclaimed, skipped...)
	}
	require.ElementsMatch(t, latestFields, latest)
	for name := range unclaimedFields {
		require.Contains(t, unclaimed, name, "unclaimedFields has an obsolete entry")
	}
}

// forEachNumber calls visit for each unsigned 64-bit field of m and of the messages within it,
// except for unclaimedFields. It returns the entries of unclaimedFields that it has met.
func forEachNumber(m protoreflect.Message, visit func(name string, set func(uint64))) (skipped []string) {
	if name := string(m.Descriptor().FullName()); unclaimedFields[name] != "" {
		return []string{name}
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		name := string(f.FullName())
		switch {
		case unclaimedFields[name] != "":
			skipped = append(skipped, name)
		case f.Message() != nil && f.IsList():
			skipped = append(skipped, forEachNumber(m.Mutable(f).List().AppendMutable().Message(), visit)...)
		case f.Message() != nil:
			skipped = append(skipped, forEachNumber(m.Mutable(f).Message(), visit)...)
		case f.Kind() != protoreflect.Uint64Kind && f.Kind() != protoreflect.Fixed64Kind:
		case f.IsList():
			list := m.Mutable(f).List()
			list.Append(protoreflect.ValueOfUint64(0))
			visit(name, func(n uint64) { list.Set(0, protoreflect.ValueOfUint64(n)) })
		default:
			visit(name, func(n uint64) { m.Set(f, protoreflect.ValueOfUint64(n)) })
		}
	}
	return skipped
}
