package wire

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// An empty element of a list takes one or two bytes on the wire, and over a hundred in memory. The
// elements of a message from the network are therefore counted before it is decoded.

const (
	// CallElementsMax limits the elements of all lists in a client's call. The longest valid one, a
	// prewrite, has four lists of 16,384 elements.
	CallElementsMax = 1<<16 + 1<<12
	// NodeElementsMax is the limit for a message to the port for nodes. The longest valid ones list the
	// regions of a store with their peers, or fill a packet with the messages of hibernating peers.
	NodeElementsMax = 1 << 18
	// depthMax limits the nesting of messages. No schema is recursive.
	depthMax = 32
	// elementBytes is the memory of a decoded element besides its data.
	elementBytes = 128
	// uncountedBytesMax is the size up to which a message has too few elements to be worth counting.
	uncountedBytesMax = 512
)

// CheckElements returns an error if an encoded message of m's type has more than limit elements in its
// lists, at any depth. A field that is repeated although it is no list counts as one. It needs no
// memory, and time in proportion to the fields that it has passed. It leaves malformed data to the decoder.
func CheckElements(data []byte, m proto.Message, limit int) error {
	if len(data) <= limit {
		return nil
	}
	_, err := DecodingOverhead(data, m, limit)
	return err
}

// DecodingOverhead estimates the bytes by which a decoded message of m's type exceeds its encoding. It
// returns the same errors as [CheckElements].
func DecodingOverhead(data []byte, m proto.Message, limit int) (int, error) {
	if len(data) <= min(limit, uncountedBytesMax) {
		return 0, nil
	}
	left := subtractElements(data, m.ProtoReflect().Descriptor(), limit, depthMax)
	if left < 0 {
		return 0, fmt.Errorf("the message has more than %d elements in its lists; send fewer at once", limit)
	}
	return (limit - left) * elementBytes, nil
}

// Footprint estimates the memory of a decoded call or response, in bytes. It counts only the elements of
// m's own lists.
func Footprint(m proto.Message) int {
	bytes := Size(m)
	if bytes <= 4*uncountedBytesMax { // reflection is slower than counting
		return bytes
	}
	for field, value := range m.ProtoReflect().Range {
		if field.IsList() {
			bytes += value.List().Len() * elementBytes
		}
	}
	return bytes
}

// UnmarshalLimited is like Unmarshal, after [CheckElements].
func UnmarshalLimited(data []byte, m proto.Message, limit int) error {
	if err := CheckElements(data, m, limit); err != nil {
		return err
	}
	return Unmarshal(data, m)
}

// subtractElements returns left less the elements in a message. It stops once that is negative.
func subtractElements(data []byte, message protoreflect.MessageDescriptor, left, depth int) int {
	fields := message.Fields()
	var seen uint64 // a bit for each field number, modulo 64
	for len(data) > 0 && left >= 0 && depth > 0 {
		number, wireType, tagBytes := protowire.ConsumeTag(data)
		if tagBytes < 0 {
			break
		}
		value := data[tagBytes:]
		valueBytes := protowire.ConsumeFieldValue(number, wireType, value)
		if valueBytes < 0 {
			break
		}
		data = value[valueBytes:]

		field, bit := fields.ByNumber(number), uint64(1)<<(number%64)
		if seen&bit != 0 || (field != nil && field.IsList()) {
			left--
		}
		seen |= bit
		if field == nil || wireType != protowire.BytesType {
			continue
		}
		content, _ := protowire.ConsumeBytes(value)
		switch kind := field.Kind(); {
		case kind == protoreflect.MessageKind:
			left = subtractElements(content, field.Message(), left, depth-1)
		case field.IsList() && kind != protoreflect.BytesKind && kind != protoreflect.StringKind:
			left -= countVarints(content)
		}
	}
	return left
}

// countVarints returns the number of elements in a packed list.
func countVarints(packed []byte) (n int) {
	for _, b := range packed {
		if b < 0x80 {
			n++
		}
	}
	return n
}
