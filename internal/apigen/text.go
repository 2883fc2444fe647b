package apigen

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

const (
	// textBytesMax is the length at which Text cuts bytes and strings.
	textBytesMax = 64
	// textElementsMax is the length at which Text cuts repeated fields.
	textElementsMax = 8
)

// Text describes a message for a log or a report. Generated messages can have megabytes, so it
// abbreviates long values and lists. Unlike package prototext, it never varies its spaces.
type Text struct {
	// Message may be nil.
	Message proto.Message
	// Omit lists the names of fields of Message that are left out.
	Omit []protoreflect.Name
}

// String returns the fields that are set, as in `key:"a" range:{limit:2}`, or "no fields".
func (t Text) String() string {
	if t.Message != nil {
		if text := formatFields(t.Message.ProtoReflect(), t.Omit); text != "" {
			return text
		}
	}
	return "no fields"
}

// formatFields returns the fields of m that are set, in the order of their declaration.
func formatFields(m protoreflect.Message, omit []protoreflect.Name) string {
	var parts []string
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		switch {
		case !m.Has(f) || slices.Contains(omit, f.Name()):
		case f.IsMap():
			parts = append(parts, fmt.Sprintf("%s:(%d entries)", f.Name(), m.Get(f).Map().Len()))
		case f.IsList():
			list := m.Get(f).List()
			for j := range min(list.Len(), textElementsMax) {
				parts = append(parts, formatField(f, list.Get(j)))
			}
			if more := list.Len() - textElementsMax; more > 0 {
				parts = append(parts, fmt.Sprintf("(%d more)", more))
			}
		default:
			parts = append(parts, formatField(f, m.Get(f)))
		}
	}
	return strings.Join(parts, " ")
}

// formatField returns the name of a field with its value, or with one of its elements.
func formatField(f protoreflect.FieldDescriptor, value protoreflect.Value) string {
	name := string(f.Name()) + ":"
	switch v := value.Interface().(type) {
	case protoreflect.Message:
		return name + "{" + formatFields(v, nil) + "}"
	case []byte:
		return name + quote(v)
	case string:
		return name + quote(v)
	case protoreflect.EnumNumber:
		if declared := f.Enum().Values().ByNumber(v); declared != nil {
			return name + string(declared.Name())
		}
	}
	return name + value.String()
}

// quote returns a value in quotes, or only its beginning and its length.
func quote[T []byte | string](value T) string {
	if len(value) > textBytesMax {
		return fmt.Sprintf("%q...(%d bytes)", value[:textBytesMax/2], len(value))
	}
	return fmt.Sprintf("%q", value)
}
