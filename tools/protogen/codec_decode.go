package main

import (
	"fmt"

	"google.golang.org/protobuf/compiler/protogen"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// writeDecode writes the method DecodeKnown.
func (w codecWriter) writeDecode(m *protogen.Message) {
	w.linef("// DecodeKnown implements codec.Message.")
	w.linef("func (m *%s) DecodeKnown(data []byte) bool {", w.name(m.GoIdent))
	w.linef("*m = %s{}", w.name(m.GoIdent))
	if len(m.Fields) == 0 {
		w.linef("return len(data) == 0\n}\n")
		return
	}
	w.linef("d := %s(data)", w.codec("NewDecoder"))
	w.linef("for d.More() {\nswitch d.Number() {")
	for _, f := range m.Fields {
		w.linef("case %s:", w.tag(f))
		if f.Message != nil {
			w.writeDecodeMessage(f)
		} else {
			w.writeDecodeScalar(f)
		}
	}
	w.linef("default: return false\n}\n}\nreturn d.OK()\n}\n")
}

// writeDecodeMessage writes the statements that decode one value of a message field. A singular
// field that occurs twice must be merged, which is left to the library.
func (w codecWriter) writeDecodeMessage(f *protogen.Field) {
	w.linef("v := &%s{}", w.name(f.Message.GoIdent))
	switch {
	case f.Oneof != nil:
		w.linef("d.Require(m.%s == nil && v.DecodeKnown(d.Delimited()))", f.Oneof.GoName)
		w.linef("m.%s = &%s{v}", f.Oneof.GoName, w.name(f.GoIdent))
	case f.Desc.IsList():
		w.linef("d.Require(v.DecodeKnown(d.Delimited()))")
		w.linef("m.%s = append(m.%[1]s, v)", f.GoName)
	default:
		w.linef("d.Require(m.%s == nil && v.DecodeKnown(d.Delimited()))", f.GoName)
		w.linef("m.%s = v", f.GoName)
	}
}

// writeDecodeScalar writes the statement that decodes one value of any other field, or a whole
// packed list.
func (w codecWriter) writeDecodeScalar(f *protogen.Field) {
	switch {
	case f.Oneof != nil:
		w.linef("m.%s = &%s{%s}", f.Oneof.GoName, w.name(f.GoIdent), w.readScalar(f))
	case f.Desc.IsPacked() && f.Desc.Kind() == protoreflect.BoolKind:
		w.linef("m.%s = d.AppendPackedBools(m.%[1]s)", f.GoName)
	case f.Desc.IsPacked() && f.Enum != nil:
		w.linef("m.%s = %s(&d, m.%[1]s, %#[3]b)", f.GoName, w.codec("AppendPackedEnums"), declaredValues(f.Enum))
	case f.Desc.IsPacked():
		w.linef("m.%s = d.AppendPacked(m.%[1]s)", f.GoName)
	case f.Desc.IsList():
		w.linef("m.%s = append(m.%[1]s, %s)", f.GoName, w.readScalar(f))
	default:
		w.linef("m.%s = %s", f.GoName, w.readScalar(f))
	}
}

// sharedFields lists the fields that alias the input of their decoder. They are large and short-lived, and come
// from packets, calls and log entries, which are never modified.
// Code that keeps such a field for long must copy it. TestLargeFieldsAliasTheirInput of package wire checks
// that the names match.
var sharedFields = map[protoreflect.FullName]bool{
	"ordeal.ordealpb.RaftMessage.message": true,
	"ordeal.ordealpb.Op.value":            true,
	"ordeal.ordealpb.KeyValue.value":      true,
	"ordeal.kvrpcpb.KvPair.key":           true,
	"ordeal.kvrpcpb.KvPair.value":         true,
	"ordeal.kvrpcpb.RawGetResponse.value": true,
	"ordeal.kvrpcpb.RawPutRequest.value":  true,
}

// readScalar returns the expression that reads one value of a field from the decoder d.
func (w codecWriter) readScalar(f *protogen.Field) string {
	switch kind := f.Desc.Kind(); kind {
	case protoreflect.BytesKind:
		if f.Oneof != nil || f.Desc.IsList() {
			return "d.PresentBytes()"
		}
		if sharedFields[f.Desc.FullName()] {
			return "d.SharedBytes()"
		}
		return "d.Bytes()"
	case protoreflect.StringKind:
		return "d.Text()"
	case protoreflect.BoolKind:
		return "d.Number() != 0"
	case protoreflect.EnumKind:
		return fmt.Sprintf("%s(d.Enum(%#b))", w.name(f.Enum.GoIdent), declaredValues(f.Enum))
	case protoreflect.Uint64Kind:
		return "d.Number()"
	default:
		return kind.String() + "(d.Number())" // the other kinds of integers have the names of Go's types
	}
}

// writeIsKnown writes the method IsKnown.
func (w codecWriter) writeIsKnown(m *protogen.Message) {
	w.linef("// IsKnown implements codec.Message.")
	w.linef("func (m *%s) IsKnown() bool {", w.name(m.GoIdent))
	w.linef("if m == nil { return true }")
	for _, f := range m.Fields {
		value := "m.Get" + f.GoName + "()"
		switch {
		case f.Enum != nil && f.Desc.IsList():
			w.linef("for _, v := range m.%s { if !%s { return false } }", f.GoName, w.isDeclared(f.Enum, "v"))
		case f.Enum != nil:
			w.linef("if !%s { return false }", w.isDeclared(f.Enum, value))
		case f.Message != nil && f.Desc.IsList():
			w.linef("for _, v := range m.%s { if !v.IsKnown() { return false } }", f.GoName)
		case f.Message != nil && f.Oneof == nil:
			w.linef("if !m.%s.IsKnown() { return false }", f.GoName)
		case f.Message != nil && len(m.Oneofs) > 1:
			w.linef("if !%s.IsKnown() { return false }", value)
		}
	}
	if len(m.Oneofs) == 1 {
		w.linef("if v, ok := m.Content().(%s); ok && !v.IsKnown() { return false }", w.codec("Message"))
	}
	w.linef("return len(m.unknownFields) == 0\n}\n")
}

// isDeclared returns the condition under which an expression is a value of the enum.
func (w codecWriter) isDeclared(enum *protogen.Enum, value string) string {
	return fmt.Sprintf("%s(%#b, uint64(%s))", w.codec("IsDeclared"), declaredValues(enum), value)
}

// declaredValues returns the values of an enum as a set of bits. It omits the values that do not
// fit, which the library then decodes.
func declaredValues(enum *protogen.Enum) (set uint64) {
	for _, v := range enum.Values {
		set |= 1 << uint32(v.Desc.Number())
	}
	return set
}
