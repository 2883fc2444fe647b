package tinykv

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// codec converts between the types of messages.go and the wire format of Protocol Buffers. It takes
// the place of generated code, which each user would have to compile for simulated time.
//
// The tag "field" holds the number of a field. A field is a uint64, a bool, a string, a struct, a
// pointer to a struct, or a slice of strings or structs. Decoding skips unknown fields.
type codec struct{}

// encoded is a message that the codec passes on unchanged.
type encoded []byte

// Name implements the Codec of gRPC.
func (codec) Name() string { return "proto" }

// Marshal implements the Codec of gRPC. It never fails.
func (codec) Marshal(message any) ([]byte, error) { return encode(message), nil }

// Unmarshal implements the Codec of gRPC.
func (codec) Unmarshal(data []byte, message any) error { return decode(data, message) }

// encode returns the wire format of a message, which is a struct or is encoded already.
func encode(message any) encoded {
	if data, ok := message.(encoded); ok {
		return data
	}
	var data []byte
	for field, value := range reflect.ValueOf(message).Fields() {
		if !value.IsZero() {
			data = appendField(data, numberOf(field), value)
		}
	}
	return data
}

// numberOf returns the number of a message's field.
func numberOf(field reflect.StructField) protowire.Number {
	number, _ := strconv.Atoi(field.Tag.Get("field")) // all fields have the tag
	return protowire.Number(number)
}

// appendField appends a field to data, once for each item if value is a slice.
func appendField(data []byte, number protowire.Number, value reflect.Value) []byte {
	switch value.Kind() {
	case reflect.Slice:
		for i := range value.Len() {
			data = appendField(data, number, value.Index(i))
		}
		return data
	case reflect.Uint64:
		data = protowire.AppendTag(data, number, protowire.VarintType)
		return protowire.AppendVarint(data, value.Uint())
	case reflect.Bool:
		data = protowire.AppendTag(data, number, protowire.VarintType)
		return protowire.AppendVarint(data, protowire.EncodeBool(value.Bool()))
	case reflect.String:
		data = protowire.AppendTag(data, number, protowire.BytesType)
		return protowire.AppendString(data, value.String())
	default:
		data = protowire.AppendTag(data, number, protowire.BytesType)
		return protowire.AppendBytes(data, encode(reflect.Indirect(value).Interface()))
	}
}

// decode merges data into the message, which points to a struct or to an encoded.
func decode(data []byte, message any) error {
	if raw, ok := message.(*encoded); ok {
		*raw = slices.Clone(data)
		return nil
	}
	to := reflect.ValueOf(message).Elem()
	for len(data) > 0 {
		number, wireType, length := protowire.ConsumeField(data)
		if length < 0 {
			return fmt.Errorf("decode %s: %w", to.Type().Name(), protowire.ParseError(length))
		}
		_, _, tagLength := protowire.ConsumeTag(data)
		for field, value := range to.Fields() {
			if numberOf(field) != number {
				continue
			}
			if err := decodeField(data[tagLength:length], wireType, value); err != nil {
				return fmt.Errorf("decode %s.%s: %w", to.Type().Name(), field.Name, err)
			}
		}
		data = data[length:]
	}
	return nil
}

// decodeField stores the value in data, which must be a complete one of the given wire type. If to
// is a slice, the value is appended.
func decodeField(data []byte, wireType protowire.Type, to reflect.Value) error {
	switch kind := to.Kind(); {
	case kind == reflect.Slice:
		to.Set(reflect.Append(to, reflect.Zero(to.Type().Elem())))
		return decodeField(data, wireType, to.Index(to.Len()-1))
	case kind == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		return decodeField(data, wireType, to.Elem())
	case kind == reflect.Uint64 && wireType == protowire.VarintType:
		number, _ := protowire.ConsumeVarint(data)
		to.SetUint(number)
	case kind == reflect.Bool && wireType == protowire.VarintType:
		number, _ := protowire.ConsumeVarint(data)
		to.SetBool(number != 0)
	case kind == reflect.String && wireType == protowire.BytesType:
		text, _ := protowire.ConsumeString(data)
		to.SetString(text)
	case kind == reflect.Struct && wireType == protowire.BytesType:
		nested, _ := protowire.ConsumeBytes(data)
		return decode(nested, to.Addr().Interface())
	default:
		return fmt.Errorf("unexpected wire type %d", wireType)
	}
	return nil
}
