package codec

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// Decoder reads the fields of one message. After the first error it reads only zero values, and
// More and OK return false.
type Decoder struct {
	data []byte
	// next is the offset of the first unread byte. It exceeds the length of data after an error.
	next int
}

// NewDecoder returns a decoder of data.
func NewDecoder(data []byte) Decoder { return Decoder{data: data} }

// More reports whether there is another field.
func (d *Decoder) More() bool { return d.next < len(d.data) }

// OK reports whether all data was read without an error.
func (d *Decoder) OK() bool { return d.next == len(d.data) }

// Require records an error unless ok is set.
func (d *Decoder) Require(ok bool) {
	if !ok {
		d.next = len(d.data) + 1
	}
}

// Number reads a tag, an integer or a boolean.
func (d *Decoder) Number() uint64 {
	if i := d.next; i < len(d.data) && d.data[i] < continued {
		d.next++
		return uint64(d.data[i])
	}
	if !d.More() {
		d.Require(false)
		return 0
	}
	v, size := protowire.ConsumeVarint(d.data[d.next:]) // faster than binary.Uvarint for timestamps
	d.next += size
	d.Require(size > 0)
	return v
}

// IsDeclared reports whether v is a value of an enum. Bit n of declared is set if the enum has the
// value n.
func IsDeclared(declared, v uint64) bool { return declared>>v&1 == 1 }

// Enum reads an enum. A value that fails [IsDeclared] is an error.
func (d *Decoder) Enum(declared uint64) int32 {
	v := d.Number()
	d.Require(IsDeclared(declared, v))
	return int32(v)
}

// Delimited reads the content of a delimited field. The result is a part of the decoder's data.
func (d *Decoder) Delimited() []byte {
	length := d.Number()
	if d.next > len(d.data) || length > uint64(len(d.data)-d.next) {
		d.Require(false)
		return nil
	}
	start := d.next
	d.next += int(length)
	return d.data[start:d.next]
}

// AnyField reads a field of any type, for code that reads a message without decoding all of it. It
// returns the field's number, and the value of a varint field or the content of a delimited one.
// The content is a part of the decoder's data.
func (d *Decoder) AnyField() (number, value uint64, content []byte) {
	var tag Tag
	if rest := d.data[min(d.next, len(d.data)):]; len(rest) >= 2 && rest[0]|rest[1] < continued {
		// Most tags, lengths and values have one byte.
		tag, value = Tag(rest[0]), uint64(rest[1])
		d.next += 2
	} else {
		tag = d.Number()
		value = d.Number()
	}
	switch {
	case tag&7 == Varint:
		return tag >> 3, value, nil
	case tag&7 == Delimited && d.next <= len(d.data) && value <= uint64(len(d.data)-d.next):
		start := d.next
		d.next += int(value)
		return tag >> 3, 0, d.data[start:d.next]
	}
	d.Require(false) // no schema has another wire type
	return tag >> 3, 0, nil
}

// Field is the value of a varint field, or the content of a delimited one.
type Field struct {
	Value   uint64
	Content []byte
}

// FindField returns the first field of an encoded message that has the given number, or the zero
// Field if there is none.
func FindField(data []byte, number uint64) Field {
	for d := NewDecoder(data); d.More(); {
		if n, value, content := d.AnyField(); n == number {
			return Field{Value: value, Content: content}
		}
	}
	return Field{}
}

// PresentBytes reads a copy of a bytes field whose presence matters, such as an element of a list.
// The result is never nil.
func (d *Decoder) PresentBytes() []byte {
	content := d.Delimited()
	v := make([]byte, len(content))
	copy(v, content)
	return v
}

// Bytes is like PresentBytes, but returns nil instead of an empty slice.
func (d *Decoder) Bytes() []byte {
	if v := d.PresentBytes(); len(v) > 0 {
		return v
	}
	return nil
}

// SharedBytes is like Bytes, but its result aliases the input.
func (d *Decoder) SharedBytes() []byte {
	if content := d.Delimited(); len(content) > 0 {
		return content[:len(content):len(content)]
	}
	return nil
}

// Text reads a string field. Invalid UTF-8 is an error.
func (d *Decoder) Text() string {
	content := d.Delimited()
	d.Require(utf8.Valid(content))
	return string(content)
}

// AppendPacked reads a list of integers, and appends them to list.
func (d *Decoder) AppendPacked(list []uint64) []uint64 {
	content := NewDecoder(d.Delimited())
	for content.More() {
		list = append(list, content.Number())
	}
	d.Require(content.OK())
	return list
}

// AppendPackedBools reads a list of booleans, and appends them to list.
func (d *Decoder) AppendPackedBools(list []bool) []bool {
	for _, v := range d.AppendPacked(nil) {
		list = append(list, v != 0)
	}
	return list
}

// AppendPackedEnums reads a list of enums from d, and appends them to list. declared is as for
// [Decoder.Enum].
func AppendPackedEnums[T ~int32](d *Decoder, list []T, declared uint64) []T {
	content := NewDecoder(d.Delimited())
	for content.More() {
		list = append(list, T(content.Enum(declared)))
	}
	d.Require(content.OK())
	return list
}
