package raft

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"ordeal/internal/kv/proto/codec"
	"ordeal/internal/kv/proto/wire"
)

// Messages and entries are encoded more often than anything else, and the protobuf library
// allocates each of their numbers separately when it decodes them. This file encodes and decodes
// the common cases directly, under the rules of package codec, and leaves the others to the
// library.

// The tags of the fields of an Entry.
const (
	tagEntryType  = 1<<3 | codec.Varint
	tagEntryTerm  = 2<<3 | codec.Varint
	tagEntryIndex = 3<<3 | codec.Varint
	tagEntryData  = 4<<3 | codec.Delimited
)

// The tags of the fields of a Message, except for those that only snapshots and local messages use.
const (
	tagType       = 1<<3 | codec.Varint
	tagTo         = 2<<3 | codec.Varint
	tagFrom       = 3<<3 | codec.Varint
	tagTerm       = 4<<3 | codec.Varint
	tagLogTerm    = 5<<3 | codec.Varint
	tagIndex      = 6<<3 | codec.Varint
	tagEntries    = 7<<3 | codec.Delimited
	tagCommit     = 8<<3 | codec.Varint
	tagReject     = 10<<3 | codec.Varint
	tagRejectHint = 11<<3 | codec.Varint
	tagContext    = 12<<3 | codec.Delimited
)

// AppendMessage appends the encoding of m to b. The message must come from a Group. It therefore
// has no unknown fields itself, although its entries may have some.
func AppendMessage(b []byte, m *Message) []byte {
	if m.Snapshot != nil || m.Vote != nil || len(m.Responses) > 0 {
		return wire.Append(b, m)
	}
	if m.Type != nil {
		b = codec.AppendNumber(b, tagType, uint64(*m.Type))
	}
	b = appendOptional(b, tagTo, m.To)
	b = appendOptional(b, tagFrom, m.From)
	b = appendOptional(b, tagTerm, m.Term)
	b = appendOptional(b, tagLogTerm, m.LogTerm)
	b = appendOptional(b, tagIndex, m.Index)
	for _, e := range m.Entries {
		size := encodedSize(e)
		b = codec.AppendNumber(b, tagEntries, uint64(size))
		b = appendEntry(slices.Grow(b, size), e)
	}
	b = appendOptional(b, tagCommit, m.Commit)
	if m.Reject != nil {
		b = codec.AppendNumber(b, tagReject, codec.Bool(*m.Reject))
	}
	b = appendOptional(b, tagRejectHint, m.RejectHint)
	return appendOptionalBytes(b, tagContext, m.Context)
}

// appendEntry appends the encoding of e to b.
func appendEntry(b []byte, e *Entry) []byte {
	if e.Type != nil {
		b = codec.AppendNumber(b, tagEntryType, uint64(*e.Type))
	}
	b = appendOptional(b, tagEntryTerm, e.Term)
	b = appendOptional(b, tagEntryIndex, e.Index)
	b = appendOptionalBytes(b, tagEntryData, e.Data)
	return append(b, e.ProtoReflect().GetUnknown()...)
}

// encodedSize returns the length of the encoding of e in bytes.
func encodedSize(e *Entry) int {
	size := len(e.ProtoReflect().GetUnknown())
	if e.Type != nil {
		size += codec.SizeNumber(tagEntryType, uint64(*e.Type))
	}
	if e.Term != nil {
		size += codec.SizeNumber(tagEntryTerm, *e.Term)
	}
	if e.Index != nil {
		size += codec.SizeNumber(tagEntryIndex, *e.Index)
	}
	if e.Data != nil {
		size += codec.SizeDelimited(tagEntryData, len(e.Data))
	}
	return size
}

// appendOptional appends an integer field, unless v is nil.
func appendOptional(b []byte, tag codec.Tag, v *uint64) []byte {
	if v == nil {
		return b
	}
	return codec.AppendNumber(b, tag, *v)
}

// appendOptionalBytes appends a bytes field, unless v is nil.
func appendOptionalBytes(b []byte, tag codec.Tag, v []byte) []byte {
	if v == nil {
		return b
	}
	return append(codec.AppendNumber(b, tag, uint64(len(v))), v...)
}

// DecodeMessage returns the message that data encodes, or an error if data is malformed. The
// message does not refer to data.
func DecodeMessage(data []byte) (*Message, error) {
	if len(data) > entriesMax {
		if err := wire.CheckElements(data, &Message{}, entriesMax); err != nil {
			return nil, err
		}
	}
	if m := decodeCommonMessage(data); m != nil {
		return m, nil
	}
	m := &Message{}
	return m, wire.Unmarshal(data, m)
}

// decodeCommonMessage is like DecodeMessage, but returns nil if the library has to decode data.
func decodeCommonMessage(data []byte) *Message {
	// One allocation holds the message and the numbers that it points to.
	x := &struct {
		message                                Message
		to, from, term, logTerm, index, commit uint64
		kind                                   raftpb.MessageType
		reject                                 bool
	}{}
	m := &x.message
	d := codec.NewDecoder(data)
	for d.More() {
		switch d.Number() {
		case tagType:
			x.kind = raftpb.MessageType(d.Number())
			m.Type = &x.kind
		case tagTo:
			m.To = readInto(&d, &x.to)
		case tagFrom:
			m.From = readInto(&d, &x.from)
		case tagTerm:
			m.Term = readInto(&d, &x.term)
		case tagLogTerm:
			m.LogTerm = readInto(&d, &x.logTerm)
		case tagIndex:
			m.Index = readInto(&d, &x.index)
		case tagEntries:
			e := decodeKnownEntry(d.Delimited())
			d.Require(e != nil)
			m.Entries = append(m.Entries, e)
		case tagCommit:
			m.Commit = readInto(&d, &x.commit)
		case tagReject:
			x.reject = d.Number() != 0
			m.Reject = &x.reject
		case tagRejectHint:
			m.RejectHint = new(d.Number())
		case tagContext:
			m.Context = d.PresentBytes()
		default:
			return nil
		}
	}
	if !d.OK() {
		return nil
	}
	return m
}

// decodeEntry is like DecodeMessage, for an entry.
func decodeEntry(data []byte) (*Entry, error) {
	if e := decodeKnownEntry(data); e != nil {
		return e, nil
	}
	e := &Entry{}
	return e, wire.Unmarshal(data, e)
}

// decodeKnownEntry is like decodeEntry, but returns nil if the library has to decode data.
func decodeKnownEntry(data []byte) *Entry {
	x := &struct {
		entry       Entry
		term, index uint64
		kind        raftpb.EntryType
	}{}
	e := &x.entry
	d := codec.NewDecoder(data)
	for d.More() {
		switch d.Number() {
		case tagEntryType:
			x.kind = raftpb.EntryType(d.Number())
			e.Type = &x.kind
		case tagEntryTerm:
			e.Term = readInto(&d, &x.term)
		case tagEntryIndex:
			e.Index = readInto(&d, &x.index)
		case tagEntryData:
			e.Data = d.PresentBytes()
		default:
			return nil
		}
	}
	if !d.OK() {
		return nil
	}
	return e
}

// readInto reads an integer into v, and returns v.
func readInto(d *codec.Decoder, v *uint64) *uint64 {
	*v = d.Number()
	return v
}

// entriesMax limits the entries of a message. The smallest has a term, an index, a tag and a length.
const entriesMax = messageBytesMax / 4
