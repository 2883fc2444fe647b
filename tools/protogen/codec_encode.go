package main

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// statementFunc returns the statement that handles one value of a field, or a whole packed list.
// value is the expression for that value.
type statementFunc func(f *protogen.Field, value string) string

// writeSize writes the method EncodedSize.
func (w codecWriter) writeSize(m *protogen.Message) {
	w.linef("// EncodedSize implements codec.Message.")
	w.linef("func (m *%s) EncodedSize() int {", w.name(m.GoIdent))
	w.linef("if m == nil { return 0 }")
	w.linef("n := len(m.unknownFields)")
	w.writeFields(m, w.sizeStatement)
	w.linef("return n\n}\n")
}

// writePrepend writes the method PrependTo.
func (w codecWriter) writePrepend(m *protogen.Message) {
	w.linef("// PrependTo implements codec.Message.")
	w.linef("func (m *%s) PrependTo(b []byte) []byte {", w.name(m.GoIdent))
	w.linef("if m == nil { return b }")
	w.linef("if len(m.unknownFields) > 0 { b = %s(b, m.unknownFields) }", w.codec("PrependRaw"))
	w.writeFields(m, w.prependStatement)
	w.linef("return b\n}\n")
}

// writeFields writes a statement for each value that m encodes, from the last to the first.
func (w codecWriter) writeFields(m *protogen.Message, statement statementFunc) {
	for _, oneof := range slices.Backward(m.Oneofs) {
		w.linef("switch v := m.%s.(type) {", oneof.GoName)
		for _, f := range oneof.Fields {
			w.linef("case *%s: %s", w.name(f.GoIdent), statement(f, "v."+f.GoName))
		}
		w.linef("}")
	}
	for _, f := range slices.Backward(plainFields(m)) {
		value := "m." + f.GoName
		if f.Desc.IsList() && !f.Desc.IsPacked() {
			w.linef("for i := len(%s) - 1; i >= 0; i-- { %s }", value, statement(f, value+"[i]"))
		} else {
			w.linef("if %s { %s }", isSet(f, value), statement(f, value))
		}
	}
}

// isSet returns the condition under which a field outside a oneof is encoded.
func isSet(f *protogen.Field, value string) string {
	switch kind := f.Desc.Kind(); {
	case f.Desc.IsList() || kind == protoreflect.BytesKind || kind == protoreflect.StringKind:
		return "len(" + value + ") > 0"
	case kind == protoreflect.MessageKind:
		return value + " != nil"
	case kind == protoreflect.BoolKind:
		return value
	}
	return value + " != 0"
}

// sizeStatement is the statementFunc of EncodedSize.
func (w codecWriter) sizeStatement(f *protogen.Field, value string) string {
	add := func(function, argument string) string {
		return fmt.Sprintf("n += %s(%s, %s)", w.codec(function), w.tag(f), argument)
	}
	switch kind := f.Desc.Kind(); {
	case kind == protoreflect.MessageKind:
		return add("SizeDelimited", value+".EncodedSize()")
	case f.Desc.IsPacked() && kind != protoreflect.BoolKind:
		return add("SizePacked", value)
	case f.Desc.IsPacked() || kind == protoreflect.BytesKind || kind == protoreflect.StringKind:
		return add("SizeDelimited", "len("+value+")")
	}
	return add("SizeNumber", w.varint(f, value))
}

// prependStatement is the statementFunc of PrependTo.
func (w codecWriter) prependStatement(f *protogen.Field, value string) string {
	prepend := func(function, argument string) string {
		return fmt.Sprintf("b = %s(b, %s, %s)", w.codec(function), w.tag(f), argument)
	}
	switch kind := f.Desc.Kind(); {
	case kind == protoreflect.MessageKind:
		return fmt.Sprintf("b = %s(%s.PrependTo(b), b, %s)", w.codec("PrependHeader"), value, w.tag(f))
	case f.Desc.IsPacked() && kind != protoreflect.BoolKind:
		return prepend("PrependPacked", value)
	case f.Desc.IsPacked():
		return prepend("PrependPackedBools", value)
	case kind == protoreflect.BytesKind:
		return prepend("PrependBytes", value)
	case kind == protoreflect.StringKind:
		return prepend("PrependString", value)
	}
	return prepend("PrependNumber", w.varint(f, value))
}

// varint returns the expression that converts an integer, a boolean or an enum to a uint64.
func (w codecWriter) varint(f *protogen.Field, value string) string {
	switch f.Desc.Kind() {
	case protoreflect.Uint64Kind:
		return value
	case protoreflect.BoolKind:
		return w.codec("Bool") + "(" + value + ")"
	}
	return "uint64(" + value + ")"
}
