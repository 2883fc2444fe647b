// Package codec holds the primitives of the message-specific encoders and decoders: those that
// protogen writes to the files *_codec.pb.go, and those of package raft. They are faster than the
// table-driven code of the protobuf library. Other code uses them through package wire.
//
// The library remains the reference. An encoder writes exactly the bytes that the library writes in
// its deterministic mode. A decoder handles only well-formed input whose fields and enum values are
// all in the schema, and leaves any other input to the library.
package codec

// Message is a message with generated methods.
type Message interface {
	// EncodedSize returns the length of the message's encoding in bytes, or 0 for a nil message.
	EncodedSize() int
	// PrependTo writes the encoding to the end of free, which must be long enough, and returns the
	// part of free that precedes it. Writing backward yields the length of a nested message before
	// that length has to be written.
	PrependTo(free []byte) []byte
	// DecodeKnown replaces the message with the one that data encodes, without retaining data. It
	// returns false, and leaves the message in an unspecified state, if the library has to decode
	// data instead.
	DecodeKnown(data []byte) bool
	// IsKnown returns true only if the message has no unknown field and no undeclared enum value,
	// at any depth.
	IsKnown() bool
}

// A Tag is a field number, shifted left by three bits, plus the field's wire type.
type Tag = uint64

// The wire types that the schemas use.
const (
	// Varint is the wire type of integers, booleans and enums.
	Varint = 0
	// Delimited is the wire type of bytes, strings, messages and packed lists.
	Delimited = 2
)

// continued is the bit that is set in each byte of a varint except the last.
const continued = 0x80
