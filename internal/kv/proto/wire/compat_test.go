// Package wire_test checks that the .proto files are wire-compatible with TiKV's clients.
package wire_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/proto/errorpb"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/metapb"
	"ordeal/internal/kv/proto/pdpb"
	"ordeal/internal/kv/proto/tikvpb"
)

// sharedFiles lists the files that must match kvproto. ordealpb is our own and may change freely.
var sharedFiles = []protoreflect.FileDescriptor{
	metapb.File_ordeal_metapb_metapb_proto,
	errorpb.File_ordeal_errorpb_errorpb_proto,
	kvrpcpb.File_ordeal_kvrpcpb_kvrpcpb_proto,
	pdpb.File_ordeal_pdpb_pdpb_proto,
	tikvpb.File_ordeal_tikvpb_tikvpb_proto,
}

func TestMessagesHaveTiKVsFieldNumbers(t *testing.T) {
	t.Parallel()
	got := make(map[string]string)
	for _, file := range sharedFiles {
		for i := range file.Messages().Len() {
			message := file.Messages().Get(i)
			got[tikvName(message)] = describeFields(message.Fields())
			for j := range message.Messages().Len() {
				within := message.Messages().Get(j)
				got[tikvName(within)] = describeFields(within.Fields())
			}
		}
	}
	require.Equal(t, tikvMessages, got,
		"changing a field breaks TiKV's clients; for a new field, add kvproto's definition to tikvMessages")
}

func TestEnumsHaveTiKVsNumbers(t *testing.T) {
	t.Parallel()
	got := make(map[string]string)
	for _, file := range sharedFiles {
		for i := range file.Enums().Len() {
			enum := file.Enums().Get(i)
			var values []string
			for j := range enum.Values().Len() {
				value := enum.Values().Get(j)
				values = append(values, fmt.Sprintf("%s=%d", value.Name(), value.Number()))
			}
			got[tikvName(enum)] = strings.Join(values, " ")
		}
	}
	require.Equal(t, tikvEnums, got,
		"changing a value breaks TiKV's clients; for a new value, add kvproto's definition to tikvEnums")
}

func TestServicesHaveTiKVsPaths(t *testing.T) {
	t.Parallel()
	got := make(map[string]string)
	for _, file := range sharedFiles {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			for j := range service.Methods().Len() {
				method := service.Methods().Get(j)
				path := fmt.Sprintf("/%s/%s", tikvName(service), method.Name())
				got[path] = fmt.Sprintf("%s%s -> %s%s",
					streamPrefix(method.IsStreamingClient()), tikvName(method.Input()),
					streamPrefix(method.IsStreamingServer()), tikvName(method.Output()))
			}
		}
	}
	require.Equal(t, tikvServices, got)
}

// TestWireBytes compares encodings with bytes assembled by hand from kvproto's field numbers. A tag
// is number<<3 | wire type, where type 0 is a varint and type 2 is length-delimited.
func TestWireBytes(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		message proto.Message
		wire    string
	}{{
		name:    "RegionEpoch",
		message: &metapb.RegionEpoch{ConfVer: 3, Version: 300},
		wire:    "\x08\x03" + "\x10\xac\x02",
	}, {
		name: "RawCASRequest that deletes",
		message: &kvrpcpb.RawCASRequest{
			Context:       &kvrpcpb.Context{RegionId: 7, ReplicaRead: true},
			Key:           []byte("k"),
			PreviousValue: []byte("old"),
			Delete:        true,
		},
		wire: "\x0a\x04" + "\x08\x07" + "\x60\x01" +
			"\x12\x01k" + "\x2a\x03old" + "\x40\x01",
	}, {
		name: "RegionHeartbeatResponse with a joint change",
		message: &pdpb.RegionHeartbeatResponse{
			RegionId:    2,
			RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1},
			ChangePeerV2: &pdpb.ChangePeerV2{Changes: []*pdpb.ChangePeer{{
				Peer:       &metapb.Peer{Id: 9, StoreId: 4, Role: metapb.PeerRole_Learner},
				ChangeType: pdpb.ConfChangeType_AddLearnerNode,
			}}},
		},
		wire: "\x20\x02" + "\x2a\x04\x08\x01\x10\x01" +
			"\x4a\x0c" + "\x0a\x0a" + "\x0a\x06\x08\x09\x10\x04\x18\x01" + "\x10\x02",
	}, {
		name:    "Error with the highest field number",
		message: &errorpb.Error{UndeterminedResult: &errorpb.UndeterminedResult{Message: "?"}},
		wire:    "\xb2\x01\x03" + "\x0a\x01?",
	}}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(test.message)
			require.NoError(t, err)
			require.Equal(t, test.wire, string(encoded))

			decoded := test.message.ProtoReflect().New().Interface()
			require.NoError(t, proto.Unmarshal([]byte(test.wire), decoded))
			require.True(t, proto.Equal(test.message, decoded), "decoded to %v", decoded)
		})
	}
}

// TestOmittedFieldsAreSkipped checks that fields which TiKV's clients send but our subset omits are
// ignored rather than rejected.
func TestOmittedFieldsAreSkipped(t *testing.T) {
	t.Parallel()
	// priority = High, then resource_control_context, an empty message.
	var got kvrpcpb.Context
	require.NoError(t, proto.Unmarshal([]byte("\x08\x07"+"\x30\x02"+"\xe2\x01\x00"), &got))
	require.Equal(t, uint64(7), got.GetRegionId())
}

// tikvName returns kvproto's name for a descriptor. Our names have a prefix, so that both can be
// linked into one program.
func tikvName(d protoreflect.Descriptor) string {
	return strings.TrimPrefix(string(d.FullName()), "ordeal.")
}

func describeFields(fields protoreflect.FieldDescriptors) string {
	var described []string
	for i := range fields.Len() {
		field := fields.Get(i)
		kind := field.Kind().String()
		switch {
		case field.Message() != nil:
			kind = tikvName(field.Message())
		case field.Enum() != nil:
			kind = tikvName(field.Enum())
		}
		if field.IsList() {
			kind = "[]" + kind
		}
		described = append(described, fmt.Sprintf("%d %s %s", field.Number(), field.Name(), kind))
	}
	return strings.Join(described, ", ")
}

func streamPrefix(streaming bool) string {
	if streaming {
		return "stream "
	}
	return ""
}
