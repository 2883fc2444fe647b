package wire

import (
	"fmt"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Difference describes the first field in which two messages of one type differ, as in
// "region_epoch.conf_ver is 5, want 6". It returns "" exactly if proto.Equal returns true. Of long
// values, it shows only an excerpt. The arguments may be nil pointers, but not nil interfaces.
func Difference(got, want proto.Message) string {
	if proto.Equal(got, want) {
		return ""
	}
	a, b := got.ProtoReflect(), want.ProtoReflect()
	name := string(b.Descriptor().Name())
	if a.Descriptor() != b.Descriptor() {
		return fmt.Sprintf("the type is %s, want %s", a.Descriptor().Name(), name)
	}
	if a.IsValid() != b.IsValid() {
		return presenceDifference("the "+name, a.IsValid())
	}
	return messageDifference("", a, b)
}

// messageDifference describes a difference between two messages that are not equal. prefix is the
// path to them, and is empty or ends with a dot.
func messageDifference(prefix string, got, want protoreflect.Message) string {
	fields := want.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		path := prefix + string(f.Name())
		a, b := got.Get(f), want.Get(f)
		switch {
		case f.HasPresence() && got.Has(f) != want.Has(f):
			return presenceDifference(path, got.Has(f))
		case a.Equal(b):
		case f.IsList():
			return listDifference(path, f, a.List(), b.List())
		case f.IsMap():
			return fmt.Sprintf("%s has other entries", path)
		default:
			return valueDifference(path, f, a, b)
		}
	}
	return fmt.Sprintf("%s<unknown fields> is %x, want %x", prefix, got.GetUnknown(), want.GetUnknown())
}

// presenceDifference describes a value that only one side has.
func presenceDifference(path string, isPresent bool) string {
	if isPresent {
		return path + " is present, want none"
	}
	return path + " is missing"
}

// listDifference describes a difference between two values of a repeated field that are not equal.
func listDifference(path string, f protoreflect.FieldDescriptor, got, want protoreflect.List) string {
	if got.Len() != want.Len() {
		return fmt.Sprintf("the length of %s is %d, want %d", path, got.Len(), want.Len())
	}
	i := 0
	for got.Get(i).Equal(want.Get(i)) {
		i++
	}
	return valueDifference(fmt.Sprintf("%s[%d]", path, i), f, got.Get(i), want.Get(i))
}

// valueDifference describes a difference between two single values of a field that are not equal.
func valueDifference(path string, f protoreflect.FieldDescriptor, got, want protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return messageDifference(path+".", got.Message(), want.Message())
	case protoreflect.EnumKind:
		return fmt.Sprintf("%s is %s, want %s", path, enumName(f, got), enumName(f, want))
	case protoreflect.BytesKind:
		return textDifference(path, string(got.Bytes()), string(want.Bytes()))
	case protoreflect.StringKind:
		return textDifference(path, got.String(), want.String())
	}
	return fmt.Sprintf("%s is %v, want %v", path, got, want)
}

// enumName returns the name of a value of an enum field, or its number if it has none.
func enumName(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	if d := f.Enum().Values().ByNumber(v.Enum()); d != nil {
		return string(d.Name())
	}
	return v.String()
}

// shownBytesMax is the length of the longest text that a difference shows in full.
const shownBytesMax = 64

// textDifference describes a difference between two texts that are not equal.
func textDifference(path, got, want string) string {
	if max(len(got), len(want)) <= shownBytesMax {
		return fmt.Sprintf("%s is %q, want %q", path, got, want)
	}
	offset := 0
	for offset < min(len(got), len(want)) && got[offset] == want[offset] {
		offset++
	}
	excerpt := func(text string) string { return text[offset:min(len(text), offset+shownBytesMax)] }
	return fmt.Sprintf("%s has %d bytes and continues with %q at offset %d, want %d bytes and %q",
		path, len(got), excerpt(got), offset, len(want), excerpt(want))
}
