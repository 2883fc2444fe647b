package raft

import (
	"go.etcd.io/raft/v3/raftpb"

	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/wire"
)

// Checks observe a peer from outside, by decoding every message that it sends and every hard state
// that it writes.

// MessageType is the library's type of a message.
type MessageType = raftpb.MessageType

// Summary holds the numbers of a message that describe its sender's state.
type Summary struct {
	Type MessageType
	// From and To are the IDs of the sending and the receiving peer.
	From, To uint64
	Term     uint64
	// Index is the message's index, whose meaning depends on the type.
	Index uint64
	// Commit is the commit index, or the index of the message's snapshot.
	Commit uint64
	Reject bool
}

// Summarize returns the summary of an encoded message. It allocates no memory unless the message
// has a snapshot. Of a malformed message, it returns the fields before the error.
func Summarize(data []byte) Summary {
	var s Summary
	for d := codec.NewDecoder(data); d.More(); {
		number, value, _ := d.AnyField()
		switch number<<3 | codec.Varint { // the field's tag, if it is a number
		case tagType:
			s.Type = MessageType(value)
		case tagFrom:
			s.From = value
		case tagTo:
			s.To = value
		case tagTerm:
			s.Term = value
		case tagIndex:
			s.Index = value
		case tagCommit:
			s.Commit = value
		case tagReject:
			s.Reject = value != 0
		}
	}
	if s.Type == raftpb.MsgSnap {
		m, _ := DecodeMessage(data) // the index of a malformed snapshot is 0
		s.Commit = m.GetSnapshot().GetMetadata().GetIndex()
	}
	return s
}

// DecodeHardState decodes the value of an engine.HardStateKey.
func DecodeHardState(value []byte) (HardState, error) {
	h := &raftpb.HardState{}
	err := wire.Unmarshal(value, h)
	return hardStateOf(h), err
}
