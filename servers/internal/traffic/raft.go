package traffic

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"strings"

	"ordeal/checker/report"
)

// The formats are those of etcd's package rafthttp and its raft.proto, and of TinyKV's eraftpb.proto and
// raft_serverpb.proto. TinyKV has kept the field numbers of etcd's message, but has other types.

// The numbers of the fields of a Raft message.
const (
	fieldType     = 1
	fieldTo       = 2
	fieldTerm     = 4
	fieldLogTerm  = 5
	fieldIndex    = 6
	fieldEntries  = 7
	fieldCommit   = 8
	fieldSnapshot = 9
	fieldReject   = 10
	fieldHint     = 11
	// fieldMetadata is in the snapshot, and fieldSnapshotIndex in its metadata.
	fieldMetadata      = 2
	fieldSnapshotIndex = 2
)

// etcdTypes and tinyKVTypes hold the names of the types of messages by their numbers.
var (
	etcdTypes = []string{
		2: "MsgProp", "MsgApp", "MsgAppResp", "MsgVote", "MsgVoteResp", "MsgSnap", "MsgHeartbeat", "MsgHeartbeatResp",
		13: "MsgTransferLeader", "MsgTimeoutNow", "MsgReadIndex", "MsgReadIndexResp", "MsgPreVote", "MsgPreVoteResp",
	}
	tinyKVTypes = []string{
		2: "MsgPropose", "MsgAppend", "MsgAppendResponse", "MsgRequestVote", "MsgRequestVoteResponse", "MsgSnapshot",
		"MsgHeartbeat", "MsgHeartbeatResponse",
		11: "MsgTransferLeader", "MsgTimeoutNow",
	}
)

// raftMessageOf returns the Raft message with the given fields. types names its type.
func raftMessageOf(f protoFields, types []string) report.RaftMessage {
	m := report.RaftMessage{
		Type:     fmt.Sprintf("Raft message of type %d", f.numbers[fieldType]),
		Term:     f.numbers[fieldTerm],
		LogTerm:  f.numbers[fieldLogTerm],
		Index:    f.numbers[fieldIndex],
		Entries:  len(f.contents[fieldEntries]),
		Commit:   f.numbers[fieldCommit],
		Snapshot: f.nested(fieldSnapshot).nested(fieldMetadata).numbers[fieldSnapshotIndex],
		Reject:   f.numbers[fieldReject] != 0,
		Hint:     f.numbers[fieldHint],
	}
	if t := f.numbers[fieldType]; t < uint64(len(types)) && types[t] != "" {
		m.Type = types[t]
	}
	return m
}

// The paths of etcd's transport.
const (
	etcdPipelinePath = "/raft"
	etcdSnapshotPath = "/raft/snapshot"
	etcdProbePath    = "/raft/probing"
	etcdStreamPath   = "/raft/stream/"
	// etcdAppendsPath begins the path of the stream that has only appends, in a format of its own.
	etcdAppendsPath = etcdStreamPath + "msgapp"
)

// describeEtcdPost returns the Raft message in a request, and reports whether it has one.
func describeEtcdPost(req *http.Request, body []byte) (_ report.Message, isRaft bool) {
	if req.URL.Path == etcdSnapshotPath {
		body = (&etcdReader{in: bytes.NewReader(body)}).sized() // the database follows
	} else if req.URL.Path != etcdPipelinePath {
		return report.Message{}, false
	}
	fields, valid := parseProto(body)
	return report.Message{Text: raftMessageOf(fields, etcdTypes).String()}, valid && len(body) > 0
}

// etcdReader reads the elements of etcd's streams. After an error, it returns zero values.
type etcdReader struct {
	in  io.Reader
	err error
}

// bytes reads n bytes.
func (r *etcdReader) bytes(n uint64) []byte {
	if r.err != nil {
		return nil
	}
	b, err := io.ReadAll(io.LimitReader(r.in, int64(min(n, recordedBytesMax))))
	if err != nil || uint64(len(b)) < n {
		r.err = io.ErrUnexpectedEOF
		return nil
	}
	return b
}

// number reads an integer of 64 bits.
func (r *etcdReader) number() uint64 {
	if b := r.bytes(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// sized reads a length, and that many bytes.
func (r *etcdReader) sized() []byte { return r.bytes(r.number()) }

// The kinds of the elements of the stream of appends.
const (
	// etcdContinuation has only entries and a commit index. It continues the previous append.
	etcdContinuation = 1
	etcdFullAppend   = 2
)

// decodeEtcdStream emits the Raft messages in the endless body of a response, which from reads.
func decodeEtcdStream(path string, body io.Reader, from *streamReader, emit emitter) {
	r := &etcdReader{in: body}
	var m report.RaftMessage
	for r.err == nil {
		kind := byte(etcdFullAppend)
		if strings.HasPrefix(path, etcdAppendsPath) {
			b := r.bytes(1)
			if b == nil {
				return
			}
			kind = b[0]
		}
		if kind != etcdContinuation && kind != etcdFullAppend {
			continue // it only keeps the link alive
		}
		// The reader of chunks looks ahead at the end of a message, so the packet is taken at its start.
		size := r.number()
		sent := from.packet()
		if kind == etcdContinuation {
			m.Index += uint64(m.Entries)
			m.LogTerm = m.Term
			for m.Entries = 0; uint64(m.Entries) < size && r.err == nil; m.Entries++ {
				r.sized()
			}
			m.Commit = r.number()
		} else if fields, _ := parseProto(r.bytes(size)); fields.numbers[fieldTo] != 0 {
			m = raftMessageOf(fields, etcdTypes)
		} else {
			continue // a heartbeat without a recipient keeps the link alive
		}
		if r.err == nil {
			emit(sent, 0 /* call */, report.Message{Text: m.String()})
		}
	}
}

// The methods of TinyKV's transport, and the numbers of the fields of their requests.
const (
	tinyKVRaftPath     = "/tinykvpb.TinyKv/Raft"
	tinyKVSnapshotPath = "/tinykvpb.TinyKv/Snapshot"
	// fieldEnvelope is in the first chunk of a snapshot. The others are in that envelope.
	fieldEnvelope  = 1
	fieldRegion    = 1
	fieldMessage   = 4
	fieldTombstone = 6
)

// describeTinyKVRequest returns the Raft message in a request of gRPC, and reports whether the method carries
// such messages. The text is "" for a later chunk of a snapshot.
func describeTinyKVRequest(path string, body []byte) (_ report.Message, isRaft bool) {
	if path != tinyKVRaftPath && path != tinyKVSnapshotPath {
		return report.Message{}, false
	}
	envelope, _ := parseProto(body) // the valid fields are described
	if path == tinyKVSnapshotPath {
		envelope = envelope.nested(fieldEnvelope)
	}
	m := report.Message{Region: envelope.numbers[fieldRegion]}
	switch {
	case envelope.numbers[fieldTombstone] != 0:
		m.Text = "tombstone"
	case m.Region != 0:
		m.Text = raftMessageOf(envelope.nested(fieldMessage), tinyKVTypes).String()
	}
	return m, true
}
