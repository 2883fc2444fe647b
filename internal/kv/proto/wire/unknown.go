package wire

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/kv/proto/codec"
)

// Protobuf decoders skip the fields, and accept the enum values, that their schema lacks. A replica
// that did so would apply a part of an entry and silently diverge. Nodes therefore stop if their
// own state contains anything unknown (see MustDecode), and remove everything unknown from a
// client's request before it enters their state (see DropUnknown).

// CheckKnown returns an error if data, an encoding of the message type d, is malformed or contains
// a field or an enum value, at any depth, that this build's schema lacks. It does not look into
// fields of type bytes.
//
// It scans the encoding instead of the decoded message, which is several times faster and does not
// allocate.
func CheckKnown(d protoreflect.MessageDescriptor, data []byte) error {
	fields := d.Fields()
	for len(data) > 0 {
		number, wireType, tagBytes := protowire.ConsumeTag(data)
		if tagBytes < 0 {
			return protowire.ParseError(tagBytes)
		}
		data = data[tagBytes:]
		valueBytes := protowire.ConsumeFieldValue(number, wireType, data)
		if valueBytes < 0 {
			return protowire.ParseError(valueBytes)
		}
		f := fields.ByNumber(number)
		if f == nil {
			return fmt.Errorf("unknown field %d in %s", number, d.FullName())
		}
		if err := checkValue(f, wireType, data[:valueBytes]); err != nil {
			return err
		}
		data = data[valueBytes:]
	}
	return nil
}

// checkValue is like CheckKnown, for one well-formed value of field f.
func checkValue(f protoreflect.FieldDescriptor, wireType protowire.Type, value []byte) error {
	kind := f.Kind()
	packed := wireType == protowire.BytesType && f.IsList()
	if wireType != wireTypeOf(kind) && !packed {
		// The decoder treats such a field as unknown.
		return fmt.Errorf("unknown wire type %d of %s", wireType, f.FullName())
	}
	if kind != protoreflect.MessageKind && kind != protoreflect.EnumKind {
		return nil
	}
	if wireType == protowire.BytesType {
		value, _ = protowire.ConsumeBytes(value)
	}
	if kind == protoreflect.MessageKind {
		return CheckKnown(f.Message(), value)
	}
	// The value is one enum number, or several if the field is packed.
	for len(value) > 0 {
		number, size := protowire.ConsumeVarint(value)
		if size < 0 {
			return protowire.ParseError(size)
		}
		if err := checkEnum(f, protoreflect.EnumNumber(number)); err != nil {
			return err
		}
		value = value[size:]
	}
	return nil
}

// wireTypeOf returns the wire type of a single value of the given kind.
func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.MessageKind, protoreflect.BytesKind, protoreflect.StringKind:
		return protowire.BytesType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	}
	return protowire.VarintType
}

// checkEnum returns an error unless the enum of field f has the given number.
func checkEnum(f protoreflect.FieldDescriptor, number protoreflect.EnumNumber) error {
	if f.Enum().Values().ByNumber(number) == nil {
		return fmt.Errorf("unknown value %d of %s", number, f.FullName())
	}
	return nil
}

// DropUnknown modifies m so that its encoding passes [CheckKnown]: it removes unknown fields and
// replaces unknown enum values with 0, at any depth. The replacement can change the meaning of m,
// so DropUnknown returns an error that describes one of the replaced values, if there is any. The
// message must not contain maps.
func DropUnknown(m proto.Message) error {
	if generated, ok := m.(codec.Message); ok && generated.IsKnown() {
		return nil
	}
	return dropUnknown(m.ProtoReflect())
}

func dropUnknown(m protoreflect.Message) (replaced error) {
	if len(m.GetUnknown()) > 0 {
		m.SetUnknown(nil)
	}
	// Unlike m.Range, this loop has a fixed order, so the error is deterministic.
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		mayHoldUnknown := f.Message() != nil || f.Enum() != nil
		if !mayHoldUnknown || !m.Has(f) {
			continue
		}
		if !f.IsList() {
			reset := func(zero protoreflect.Value) { m.Set(f, zero) }
			err := dropFromValue(f, m.Get(f), reset)
			replaced = cmp.Or(replaced, err)
			continue
		}
		list := m.Get(f).List()
		for j := range list.Len() {
			reset := func(zero protoreflect.Value) { list.Set(j, zero) }
			err := dropFromValue(f, list.Get(j), reset)
			replaced = cmp.Or(replaced, err)
		}
	}
	return replaced
}

// dropFromValue is like DropUnknown, for one message or enum value of field f. It calls reset to
// replace an unknown enum value.
func dropFromValue(f protoreflect.FieldDescriptor, v protoreflect.Value, reset func(protoreflect.Value)) error {
	if f.Message() != nil {
		return dropUnknown(v.Message())
	}
	err := checkEnum(f, v.Enum())
	if err != nil {
		reset(protoreflect.ValueOfEnum(0))
	}
	return err
}
