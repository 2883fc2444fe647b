package secret

import (
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
)

// freeTextFields names the fields of structs that hold sentences, or the output of other programs.
// Any other string may be a name that Ordeal reads back, such as "admin-command", which the password
// "admin" must not change. A field that is missing here still loses its distinctive secrets.
var freeTextFields = []string{
	"About", "Background", "Brief", "Description", "Divergence", "Err", "Evidence", "Headline", "Message",
	"Notes", "Reason", "Reasons", "Requests", "Response", "Skipped", "Stack", "Text", "Warnings",
}

// Value returns v with the secrets masked in all strings that its exported fields lead to. It copies
// the parts that change, and shares the others. v must have no cycle.
//
// Value skips fields with the tag `secret:"-"`, interfaces, the keys of maps, strings of named types,
// which are enumerations, and bytes other than a json.RawMessage.
func Value[T any](v T) T {
	if process.isEmpty() {
		return v
	}
	if masked, changed := process.maskValue(reflect.ValueOf(v), false /* isFree */); changed {
		return masked.Interface().(T)
	}
	return v
}

// maskValue returns a masked copy of v and true, or false if v has no secret.
func (s *set) maskValue(v reflect.Value, isFree bool) (reflect.Value, bool) {
	switch v.Kind() {
	case reflect.String:
		if text := s.mask(v.String(), isFree); text != v.String() && v.Type() == reflect.TypeFor[string]() {
			return reflect.ValueOf(text), true
		}
	case reflect.Pointer:
		if masked, changed := s.maskValue(v.Elem(), isFree); changed {
			return addressableCopy(masked).Addr(), true
		}
	case reflect.Struct:
		return s.maskStruct(v)
	case reflect.Slice:
		return s.maskSlice(v, isFree)
	case reflect.Map:
		return s.maskMap(v, isFree)
	}
	return v, false
}

// addressableCopy returns a shallow copy of v that can be modified.
func addressableCopy(v reflect.Value) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	return c
}

// maskStruct is maskValue for a struct.
func (s *set) maskStruct(v reflect.Value) (_ reflect.Value, changed bool) {
	for i := range v.NumField() {
		value := v.Field(i)
		if value.CanInt() || value.CanUint() || value.IsZero() { // most fields; looking them up is slow
			continue
		}
		field := v.Type().Field(i)
		if !field.IsExported() || field.Tag.Get("secret") == "-" {
			continue
		}
		if masked, ok := s.maskValue(value, slices.Contains(freeTextFields, field.Name)); ok {
			if !changed {
				v, changed = addressableCopy(v), true
			}
			v.Field(i).Set(masked)
		}
	}
	return v, changed
}

// maskSlice is maskValue for a slice.
func (s *set) maskSlice(v reflect.Value, isFree bool) (_ reflect.Value, changed bool) {
	if v.Type() == reflect.TypeFor[json.RawMessage]() {
		masked := s.maskJSON(v.Bytes())
		return reflect.ValueOf(masked), !slices.Equal(masked, v.Bytes())
	}
	if v.Type().Elem().Kind() == reflect.Uint8 {
		return v, false
	}
	for i := range v.Len() {
		if masked, ok := s.maskValue(v.Index(i), isFree); ok {
			if !changed {
				v, changed = reflect.AppendSlice(reflect.Zero(v.Type()), v), true
			}
			v.Index(i).Set(masked)
		}
	}
	return v, changed
}

// maskMap is maskValue for a map.
func (s *set) maskMap(v reflect.Value, isFree bool) (_ reflect.Value, changed bool) {
	all := reflect.MakeMapWithSize(v.Type(), v.Len())
	for key, value := range v.Seq2() {
		if masked, ok := s.maskValue(value, isFree); ok {
			value, changed = masked, true
		}
		all.SetMapIndex(key, value)
	}
	return all, changed
}

// jsonString matches a string in a JSON document.
var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// maskJSON masks the strings of a document. Those with a space count as free text.
func (s *set) maskJSON(document []byte) json.RawMessage {
	return jsonString.ReplaceAllFunc(document, func(quoted []byte) []byte {
		var text string
		_ = json.Unmarshal(quoted, &text) // an invalid string stays as it is
		if masked := s.mask(text, slices.Contains(quoted, ' ')); masked != text {
			quoted, _ = json.Marshal(masked) // cannot fail
		}
		return quoted
	})
}
