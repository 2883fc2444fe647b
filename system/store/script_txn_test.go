package store

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"

	"github.com/cockroachdb/datadriven"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xslices"
	"ordeal/system/mvcc"
)

// scriptEpoch is the timestamp that scripts write as 0.
const scriptEpoch = fakePDMillis << logicalBits

// txnArgs reads the arguments of a "txn" command.
type txnArgs struct {
	s *script
	*datadriven.TestData
	// used holds the names that were read, so that a misspelled argument is an error.
	used map[string]bool
}

// flag reports whether the command has an argument.
func (a txnArgs) flag(name string) bool {
	a.used[name] = true
	return a.HasArg(name)
}

// keys returns the values of an argument, or nil.
func (a txnArgs) keys(name string) [][]byte {
	a.used[name] = true
	arg, _ := a.Arg(name)
	return xslices.Map(arg.Vals, func(v string) []byte { return []byte(v) })
}

// key returns the first value of the first of the given arguments that the command has, or nil.
func (a txnArgs) key(names ...string) []byte {
	for _, name := range names {
		if keys := a.keys(name); len(keys) > 0 {
			return keys[0]
		}
	}
	return nil
}

// timestamp returns the value of an argument, or 0. PD counts the timestamp as allocated.
func (a txnArgs) timestamp(name string) uint64 {
	text := string(a.key(name))
	switch text {
	case "":
		return 0
	case "max":
		return math.MaxUint64
	}
	logical := a.s.parseUint(text)
	a.s.pd.timestamps = max(a.s.pd.timestamps, int64(logical))
	return scriptEpoch + logical
}

// txnCommand implements "txn sN CALL key=K ...", which sends a transactional call to the region
// that holds K on that store. key=(K,...) names several keys. A timestamp is a small number, or
// max. Locks expire only at max. The calls and their further arguments are:
//
//	get        ts= [replica]
//	scan-lock  ts=
//	lock       start= for-update= [primary=] [force] [read] [absent]
//	unlock     start= for-update=
//	prewrite   see txnArgs.prewrite
//	commit     start= at=
//	resolve    start= [at=]
//	status     start= now= [pessimistic]
//	collect    [safe-point=] [locks-until=] [resume]
//
// collect runs one step of garbage collection, from K or from where the last step ended.
func (s *script) txnCommand(d *datadriven.TestData) {
	store, call := d.CmdArgs[0].Key, d.CmdArgs[1].Key
	m := s.machine(s.node(store))
	a := txnArgs{s: s, TestData: d, used: map[string]bool{store: true, call: true}}
	ctx := s.context(m, 0, mvcc.Encode(a.key("key")))
	ctx.ReplicaRead = a.flag("replica")
	label := strings.TrimSpace(call + " " + string(a.key("key")))
	if call == "collect" {
		s.send(m, label, wire.Wrap(&ordealpb.Request{}, a.collect(ctx)))
	} else {
		s.send(m, label, txnRequest(a.call(call, ctx)))
	}
	for _, arg := range d.CmdArgs {
		if !a.used[arg.Key] {
			d.Fatalf(s.t, "txn %s: unknown argument %s", call, arg.Key)
		}
	}
}

// call returns the request for any call but collect.
func (a txnArgs) call(name string, ctx *kvrpcpb.Context) proto.Message {
	keys := a.keys("key")
	start := a.timestamp("start")
	switch name {
	case "get":
		return &kvrpcpb.GetRequest{Context: ctx, Key: keys[0], Version: a.timestamp("ts")}
	case "scan-lock":
		return &kvrpcpb.ScanLockRequest{Context: ctx, StartKey: a.key("key"), MaxVersion: a.timestamp("ts")}
	case "lock":
		return a.lock(ctx)
	case "unlock":
		forUpdate := a.timestamp("for-update")
		return &kvrpcpb.PessimisticRollbackRequest{Context: ctx, Keys: keys, StartVersion: start, ForUpdateTs: forUpdate}
	case "prewrite":
		return a.prewrite(ctx)
	case "commit":
		commit := a.timestamp("at")
		return &kvrpcpb.CommitRequest{Context: ctx, Keys: keys, StartVersion: start, CommitVersion: commit}
	case "resolve":
		commit := a.timestamp("at")
		return &kvrpcpb.ResolveLockRequest{Context: ctx, Keys: keys, StartVersion: start, CommitVersion: commit}
	case "status":
		return &kvrpcpb.CheckTxnStatusRequest{
			Context:                  ctx,
			PrimaryKey:               keys[0],
			LockTs:                   start,
			CurrentTs:                a.timestamp("now"),
			RollbackIfNotExist:       true,
			VerifyIsPrimary:          true,
			ResolvingPessimisticLock: a.flag("pessimistic"),
		}
	}
	a.Fatalf(a.s.t, "txn: unknown call %s", name)
	return nil
}

// mutations returns one mutation for each key. With "absent", they assert that their keys do not
// exist.
func (a txnArgs) mutations(op kvrpcpb.Op) []*kvrpcpb.Mutation {
	return xslices.Map(a.keys("key"), func(key []byte) *kvrpcpb.Mutation {
		m := &kvrpcpb.Mutation{Op: op, Key: key, Value: a.key("put", "insert")}
		if a.flag("absent") {
			m.Assertion = kvrpcpb.Assertion_NotExist
		}
		return m
	})
}

// lock returns a request for pessimistic locks.
func (a txnArgs) lock(ctx *kvrpcpb.Context) *kvrpcpb.PessimisticLockRequest {
	req := &kvrpcpb.PessimisticLockRequest{
		Context:      ctx,
		Mutations:    a.mutations(kvrpcpb.Op_PessimisticLock),
		PrimaryLock:  a.key("primary", "key"),
		StartVersion: a.timestamp("start"),
		ForUpdateTs:  a.timestamp("for-update"),
		ReturnValues: a.flag("read"),
	}
	if a.flag("force") {
		req.WakeUpMode = kvrpcpb.PessimisticLockWakeUpMode_WakeUpModeForceLock
	}
	return req
}

// prewrite returns a prewrite. It needs start= and one of put=VALUE, insert=VALUE and delete. Its
// options are primary=, absent, one-phase, async, secondaries= and max-commit=. for-update= makes
// it pessimistic. The keys must then be locked, unless "unlocked" is given, and locked-at= is the
// for_update_ts that their locks must have.
func (a txnArgs) prewrite(ctx *kvrpcpb.Context) *kvrpcpb.PrewriteRequest {
	op := kvrpcpb.Op_Put
	if a.flag("insert") {
		op = kvrpcpb.Op_Insert
	} else if a.flag("delete") {
		op = kvrpcpb.Op_Del
	}
	req := &kvrpcpb.PrewriteRequest{
		Context:        ctx,
		Mutations:      a.mutations(op),
		PrimaryLock:    a.key("primary", "key"),
		StartVersion:   a.timestamp("start"),
		ForUpdateTs:    a.timestamp("for-update"),
		MaxCommitTs:    a.timestamp("max-commit"),
		TryOnePc:       a.flag("one-phase"),
		UseAsyncCommit: a.flag("async"),
		Secondaries:    a.keys("secondaries"),
		AssertionLevel: kvrpcpb.AssertionLevel_Strict,
	}
	if req.GetForUpdateTs() == 0 {
		return req
	}
	action := kvrpcpb.PrewriteRequest_DO_PESSIMISTIC_CHECK
	if a.flag("unlocked") {
		action = kvrpcpb.PrewriteRequest_SKIP_PESSIMISTIC_CHECK
	}
	for i := range req.GetMutations() {
		req.PessimisticActions = append(req.PessimisticActions, action)
		if ts := a.timestamp("locked-at"); ts != 0 {
			want := &kvrpcpb.PrewriteRequest_ForUpdateTSConstraint{Index: uint32(i), ExpectedForUpdateTs: ts}
			req.ForUpdateTsConstraints = append(req.ForUpdateTsConstraints, want)
		}
	}
	return req
}

// collect returns a request for one step of garbage collection.
func (a txnArgs) collect(ctx *kvrpcpb.Context) *ordealpb.AdminRequest {
	req := &ordealpb.CollectGarbageRequest{SafePoint: a.timestamp("safe-point"), LocksUntil: a.timestamp("locks-until")}
	if a.flag("resume") {
		req.StartKey = a.s.resumeKey
	} else if key := a.key("key"); key != nil {
		req.StartKey = mvcc.Encode(key)
	}
	return wire.Wrap(&ordealpb.AdminRequest{Context: ctx}, req)
}

// printRecords prints the number of records of each transactional key on a store.
func (s *script) printRecords(m *machine) {
	var keys []string
	counts := map[string]int{}
	m.scanData(func(record, _ []byte) {
		key := string(mvcc.Decode(record))
		if counts[key] == 0 {
			keys = append(keys, key)
		}
		counts[key]++
	})
	format := func(key string) string { return fmt.Sprintf("%s:%d", key, counts[key]) }
	s.printf("s%d records: %s", m.id, xslices.Map(keys, format))
}

// formatFields returns the populated fields of a message, in the order of their declaration. Unlike
// the library's text format, the result is stable.
func formatFields(msg proto.Message) string {
	m := msg.ProtoReflect()
	var parts []string
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.IsList() {
			for j := range m.Get(f).List().Len() {
				parts = append(parts, formatField(f, m.Get(f).List().Get(j)))
			}
		} else if m.Has(f) {
			parts = append(parts, formatField(f, m.Get(f)))
		}
	}
	return strings.Join(parts, " ")
}

// formatField formats one value of a field.
func formatField(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.MessageKind:
		return fmt.Sprintf("%s{%s}", f.Name(), formatFields(v.Message().Interface()))
	case protoreflect.BytesKind:
		return fmt.Sprintf("%s=%s", f.Name(), v.Bytes())
	case protoreflect.EnumKind:
		return fmt.Sprintf("%s=%s", f.Name(), f.Enum().Values().ByNumber(v.Enum()).Name())
	}
	return fmt.Sprintf("%s=%v", f.Name(), v)
}

var (
	// encodedLetter matches the printed form of an encoded key of one letter.
	encodedLetter = regexp.MustCompile(`"(\w)(\\x00){7}\\xf8"`)
	// fullTimestamp matches the numbers that are as long as scriptEpoch.
	fullTimestamp = regexp.MustCompile(`\b\d{9}\b`)
)

// abbreviateTxnOutput rewrites keys and timestamps to the forms that commands use.
func (s *script) abbreviateTxnOutput(out string) string {
	out = encodedLetter.ReplaceAllString(out, "$1")
	return fullTimestamp.ReplaceAllStringFunc(out, func(ts string) string {
		return strconv.FormatUint(s.parseUint(ts)-scriptEpoch, 10)
	})
}
