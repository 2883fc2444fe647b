package version_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"ordeal/internal/kv/engine"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/tikvpb"
	"ordeal/internal/kv/version"
	"ordeal/pd"
	"ordeal/system/backup"
	"ordeal/system/mvcc"
)

// describeSchema returns one line for each element of the persistent formats. Protobuf messages are
// described by reflection, and the other formats by samples of their output.
func describeSchema(t *testing.T) []string {
	return slices.Concat(
		describeMessages(storedMessages(t)),
		describePDRecords(),
		describeKeys(),
		describeTransactionRecords(t),
		describeDisk(t),
		describeKept(t),
		describeJSON("backup manifest", reflect.TypeFor[backup.Manifest]()),
	)
}

// mustDecodeCall matches a call of wire.MustDecode or wire.DecodeStored, and captures its
// type's package and name.
var mustDecodeCall = regexp.MustCompile(`(?:MustDecode|DecodeStored)\[(\w+)\.(\w+)\]`)

// storedMessages returns the roots of the protobuf schema: the values of PD's records, and each
// message that the source code decodes from a disk or a log. The latter are found by searching for
// calls of wire.MustDecode, so that a new root cannot be forgotten.
func storedMessages(t *testing.T) (roots []protoreflect.MessageDescriptor) {
	for _, r := range pd.Records {
		if r.Value != nil {
			roots = append(roots, r.Value.ProtoReflect().Descriptor())
		}
	}
	byGoName := map[string]protoreflect.MessageDescriptor{}
	protoregistry.GlobalTypes.RangeMessages(func(m protoreflect.MessageType) bool {
		byGoName[reflect.TypeOf(m.Zero().Interface()).Elem().String()] = m.Descriptor()
		return true
	})
	visit := func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, call := range mustDecodeCall.FindAllSubmatch(source, -1) {
			// Package raft has aliases for the messages of package raftpb.
			name := fmt.Sprintf("%spb.%s", bytes.TrimSuffix(call[1], []byte("pb")), call[2])
			require.Contains(t, byGoName, name, "%s decodes a message that this test does not import", path)
			roots = append(roots, byGoName[name])
		}
		return err
	}
	for _, dir := range []string{"internal", "pd", "raft", "system"} {
		require.NoError(t, filepath.WalkDir(filepath.Join("..", "..", "..", dir), visit))
	}
	return roots
}

// describeMessages describes the fields and enum values that are reachable from the roots.
func describeMessages(roots []protoreflect.MessageDescriptor) []string {
	lines := map[protoreflect.FullName][]string{}
	for queue := slices.Clone(roots); len(queue) > 0; queue = queue[1:] {
		m := queue[0]
		if lines[m.FullName()] != nil {
			continue
		}
		lines[m.FullName()] = []string{"message " + shortName(m)}
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			if isNeverLogged(f) {
				continue
			}
			lines[m.FullName()] = append(lines[m.FullName()], describeField(f))
			if f.Message() != nil {
				queue = append(queue, f.Message())
			}
			if f.Enum() != nil {
				lines[f.Enum().FullName()] = describeEnum(f.Enum())
			}
		}
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(lines)) {
		all = append(all, lines[name]...)
	}
	return all
}

// isNeverLogged reports whether f is a call of TiKV's protocol that stores do not copy to the log:
// a read, or a call that is not transactional.
func isNeverLogged(f protoreflect.FieldDescriptor) bool {
	envelope := (&tikvpb.BatchCommandsRequest_Request{}).ProtoReflect()
	if f.ContainingMessage() != envelope.Descriptor() {
		return false
	}
	call := envelope.NewField(f).Message().Interface()
	err := mvcc.Check(call)
	return mvcc.IsRead(call) || errors.Is(err, mvcc.ErrNotTransactional)
}

func shortName(d protoreflect.Descriptor) string {
	return strings.TrimPrefix(string(d.FullName()), "ordeal.")
}

func describeField(f protoreflect.FieldDescriptor) string {
	kind := f.Kind().String()
	switch {
	case f.Message() != nil:
		kind = shortName(f.Message())
	case f.Enum() != nil:
		kind = shortName(f.Enum())
	}
	if f.IsList() {
		kind = "repeated " + kind
	}
	if oneof := f.ContainingOneof(); oneof != nil {
		kind += fmt.Sprintf(" in oneof %s", oneof.Name())
	}
	return fmt.Sprintf("field %s = %d: %s", shortName(f), f.Number(), kind)
}

func describeEnum(e protoreflect.EnumDescriptor) (lines []string) {
	for i := range e.Values().Len() {
		v := e.Values().Get(i)
		lines = append(lines, fmt.Sprintf("enum %s.%s = %d", shortName(e), v.Name(), v.Number()))
	}
	return lines
}

func describePDRecords() (lines []string) {
	for _, r := range pd.Records {
		value := "uint64"
		if r.Value != nil {
			value = shortName(r.Value.ProtoReflect().Descriptor())
		}
		lines = append(lines, fmt.Sprintf("pd record %s: %s", r.Name, value))
	}
	return lines
}

// describeKeys returns a sample of each kind of engine key.
func describeKeys() []string {
	return []string{
		fmt.Sprintf("key of the identity: %x", engine.StoreIdentKey()),
		fmt.Sprintf("key of the recovery state: %x", engine.StoreRecoveryKey()),
		fmt.Sprintf("key of an unfinished ingestion: %x", engine.IngestionKey()),
		fmt.Sprintf("key of a kept staging: %x", engine.KeptKey()),
		fmt.Sprintf("key of a PD member's admission: %x", engine.PDAdmissionKey()),
		fmt.Sprintf("key of the watermarks: %x", engine.WatermarksKey()),
		fmt.Sprintf("key of entry 9 of region 7: %x", engine.RaftLogKey(7, 9)),
		fmt.Sprintf("key of the hard state of region 7: %x", engine.HardStateKey(7)),
		fmt.Sprintf("key of the apply state of region 7: %x", engine.ApplyStateKey(7)),
		fmt.Sprintf("key of the state of region 7: %x", engine.RegionStateKey(7)),
		fmt.Sprintf("key of snapshot chunk 9 of region 7: %x", engine.SpoolKey(7, 9)),
		fmt.Sprintf("key of PD's record a: %x", engine.PDKey("a")),
		fmt.Sprintf("key of user key a: %x", engine.DataKey([]byte("a"))),
	}
}

// records is an mvcc.Reader of records in memory.
type records map[string][]byte

func (r records) Read(key []byte) ([]byte, bool, error) {
	value, ok := r[string(key)]
	return value, ok, nil
}

// sampleBytesMax is the length at which samples of values are cut off.
const sampleBytesMax = 32

// describeTransactionRecords returns the writes of a committed and of a rolled back transaction.
func describeTransactionRecords(t *testing.T) []string {
	// Logs still hold commands of the original layout.
	return append(describeLayout(t, mvcc.Layout{}), describeLayout(t, mvcc.Layout{InlineBytes: 16})...)
}

// describeLayout is like describeTransactionRecords, for one layout.
func describeLayout(t *testing.T, layout mvcc.Layout) (lines []string) {
	keys := [][]byte{[]byte("a"), []byte("b"), []byte("c")}
	calls := []proto.Message{
		&kvrpcpb.PrewriteRequest{StartVersion: 5, PrimaryLock: keys[0], LockTtl: 3, Mutations: []*kvrpcpb.Mutation{
			{Op: kvrpcpb.Op_Put, Key: keys[0], Value: []byte("short")},
			{Op: kvrpcpb.Op_Put, Key: keys[1], Value: bytes.Repeat([]byte("long"), 64)},
			{Op: kvrpcpb.Op_Del, Key: keys[2]},
		}},
		&kvrpcpb.CommitRequest{StartVersion: 5, CommitVersion: 6, Keys: keys},
		&kvrpcpb.BatchRollbackRequest{StartVersion: 7, Keys: keys[:1]},
	}
	data := records{}
	for _, call := range calls {
		_, writes, err := mvcc.Execute(data, layout, call)
		require.NoError(t, err)
		for _, w := range writes {
			data[string(w.Key)] = w.Value
			if w.Kind == ordealpb.Op_DELETE {
				delete(data, string(w.Key))
			}
			sample := w.Value[:min(len(w.Value), sampleBytesMax)]
			name := call.ProtoReflect().Descriptor().Name()
			lines = append(lines, fmt.Sprintf("write of %s: %s %x [%x]", name, w.Kind, w.Key, sample))
		}
	}
	return lines
}

// describeKept returns the record and the files of a kept staging.
func describeKept(t *testing.T) []string {
	disk := engine.NewDirDisk(t.TempDir())
	eng, err := disk.Open()
	require.NoError(t, err)
	defer func() { require.NoError(t, disk.Close()) }()
	staging := eng.NewStaging(1)
	require.NoError(t, errors.Join(staging.Add([]byte("a"), nil), staging.Finish()))
	batch := eng.NewBatch()
	batch.Keep(staging, []byte("note"))
	eng.Commit(batch)
	record, _ := eng.Get(engine.KeptKey())
	names, err := eng.StagedTables()
	require.NoError(t, err)
	return []string{fmt.Sprintf("kept staging: [%x] for %s", record, names)}
}

// describeDisk returns Pebble's format version and the files of the WAL, after a few commits.
func describeDisk(t *testing.T) (lines []string) {
	dir := t.TempDir()
	disk := engine.NewDirDisk(dir)
	eng, err := disk.Open()
	require.NoError(t, err)
	defer func() { require.NoError(t, disk.Close()) }()
	batch := eng.NewBatch()
	batch.Put(engine.RaftLogKey(7, 9), []byte("entry"))
	batch.DeleteRange(engine.RaftLogRange(7, 1, 8))
	batch.Put(engine.DataKey([]byte("a")), []byte("value"))
	eng.Commit(batch)
	eng.UseVersion(version.Current)
	value := bytes.Repeat([]byte("v"), 512) // large enough for the WAL to refer to its first copy
	batch.Put(engine.RaftLogKey(7, 10), value)
	eng.Commit(batch)
	batch.BeginEntry(7, 10)
	batch.Put(engine.DataKey([]byte("b")), value)
	eng.Commit(batch)
	require.NoError(t, disk.Sync())

	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, f := range files {
		switch name := f.Name(); {
		case strings.HasPrefix(name, "marker.format-version."):
			lines = append(lines, "Pebble's format version: "+strings.TrimPrefix(filepath.Ext(name), "."))
		case strings.Contains(name, "turn"):
			content, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			lines = append(lines, fmt.Sprintf("WAL file %s: [%x]", name, bytes.TrimRight(content, "\x00")))
		}
	}
	return lines
}

// describeJSON describes the JSON encoding of a struct type, including nested lists of structs.
func describeJSON(name string, of reflect.Type) (lines []string) {
	for _, f := range reflect.VisibleFields(of) {
		if f.Anonymous {
			continue // its fields follow
		}
		path := name + " " + f.Tag.Get("json")
		if f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct {
			lines = append(lines, describeJSON(path, f.Type.Elem())...)
			continue
		}
		lines = append(lines, fmt.Sprintf("%s: %s", path, f.Type))
	}
	return lines
}
