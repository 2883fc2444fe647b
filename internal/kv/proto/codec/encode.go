package codec

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"unicode/utf8"
)

// This file has a pair of functions for each kind of field. SizeX returns the number of bytes that
// PrependX writes. Each PrependX works like [Message.PrependTo].

// Bool returns the varint that encodes b.
func Bool(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// sizeVarint returns the length of a varint, which holds seven bits per byte.
func sizeVarint(v uint64) int { return int(9*uint32(bits.Len64(v))+64) / 64 }

func prependVarint(free []byte, v uint64) []byte {
	start := len(free) - sizeVarint(v)
	i := start
	for ; v >= continued; v >>= 7 {
		free[i] = byte(v) | continued
		i++
	}
	free[i] = byte(v)
	return free[:start]
}

// SizeNumber returns the size of an integer, boolean or enum field.
func SizeNumber(tag Tag, v uint64) int { return sizeVarint(tag) + sizeVarint(v) }

// PrependNumber writes an integer, boolean or enum field.
func PrependNumber(free []byte, tag Tag, v uint64) []byte {
	if tag|v < continued {
		start := len(free) - 2
		free[start] = byte(tag)
		free[start+1] = byte(v)
		return free[:start]
	}
	return prependVarint(prependVarint(free, v), tag)
}

// AppendNumber is like PrependNumber, but appends the field to b.
func AppendNumber(b []byte, tag Tag, v uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, tag), v)
}

// SizeDelimited returns the size of a bytes, string or message field whose content has the given
// length.
func SizeDelimited(tag Tag, length int) int { return SizeNumber(tag, uint64(length)) + length }

// PrependHeader completes a delimited field whose content was written between free and before,
// which is the result and the argument of the call that wrote the content.
func PrependHeader(free, before []byte, tag Tag) []byte {
	return PrependNumber(free, tag, uint64(len(before)-len(free)))
}

// PrependRaw writes fields that are already encoded.
func PrependRaw(free, encoded []byte) []byte {
	start := len(free) - len(encoded)
	copy(free[start:], encoded)
	return free[:start]
}

// PrependBytes writes a bytes field.
func PrependBytes(free []byte, tag Tag, v []byte) []byte {
	return PrependNumber(PrependRaw(free, v), tag, uint64(len(v)))
}

// PrependString writes a string field. It panics if v is not valid UTF-8.
func PrependString(free []byte, tag Tag, v string) []byte {
	if !utf8.ValidString(v) {
		panic(fmt.Sprintf("codec: field %d contains invalid UTF-8: %.64q", tag>>3, v))
	}
	start := len(free) - len(v)
	copy(free[start:], v)
	return PrependNumber(free[:start], tag, uint64(len(v)))
}

// integer is the type of an element of a packed list: a uint64 or an enum.
type integer interface{ ~uint64 | ~int32 }

// SizePacked returns the size of a list of integers, which must not be empty.
func SizePacked[T integer](tag Tag, list []T) int {
	length := 0
	for _, v := range list {
		length += sizeVarint(uint64(v))
	}
	return SizeDelimited(tag, length)
}

// PrependPacked writes a list of integers, which must not be empty.
func PrependPacked[T integer](free []byte, tag Tag, list []T) []byte {
	before := free
	for i := len(list) - 1; i >= 0; i-- {
		free = prependVarint(free, uint64(list[i]))
	}
	return PrependHeader(free, before, tag)
}

// PrependPackedBools writes a list of booleans, which must not be empty. Each takes one byte.
func PrependPackedBools(free []byte, tag Tag, list []bool) []byte {
	start := len(free) - len(list)
	for i, v := range list {
		free[start+i] = byte(Bool(v))
	}
	return PrependHeader(free[:start], free, tag)
}
