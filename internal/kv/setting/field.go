// Package setting gives the fields of a configuration the names and the syntax that operators use.
//
// The name of a field is its path in lowercase: store.Config.Append.MessageBytes is
// store.append.message-bytes. Fields are found by reflection, so a new one needs no code here.
package setting

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// Field is one setting of a configuration.
type Field struct {
	// Name is the name that operators use.
	Name string
	// goName is the name of the field in its struct.
	goName string
	// index locates the field in the configuration's type.
	index []int
	// value is the field in one configuration.
	value reflect.Value
}

// Table lists the settings of the struct type C.
type Table[C any] struct{ fields []Field }

// NewTable returns the table of C, whose names begin with prefix. An embedded struct adds nothing to
// the names of its fields, and the tag `setting:"PREFIX"` of a struct replaces their prefix. The table
// omits functions and pointers, which connect a node to its environment.
func NewTable[C any](prefix string) Table[C] {
	return Table[C]{fields: declaredFields(reflect.TypeFor[C](), prefix, nil)}
}

// declaredFields returns the settings of a struct that has the given index in its configuration.
func declaredFields(t reflect.Type, prefix string, parent []int) (all []Field) {
	for declared := range t.Fields() {
		name := prefix + "." + kebabCase(declared.Name)
		index := slices.Concat(parent, declared.Index)
		switch kind := declared.Type.Kind(); {
		case !declared.IsExported() || kind == reflect.Func || kind == reflect.Pointer:
		case kind != reflect.Struct:
			all = append(all, Field{Name: name, goName: declared.Name, index: index})
		case declared.Anonymous:
			all = append(all, declaredFields(declared.Type, prefix, index)...)
		default:
			all = append(all, declaredFields(declared.Type, cmp.Or(declared.Tag.Get("setting"), name), index)...)
		}
	}
	return all
}

// wordStart matches the places in a Go name at which a new word starts. Its groups are the letters
// before and after such a place, first after a lowercase letter and then after an initialism.
var wordStart = regexp.MustCompile(`([a-z0-9])([A-Z])|([A-Z])([A-Z][a-z])`)

// kebabCase converts a Go name such as IDBatch to the form id-batch.
func kebabCase(name string) string {
	return strings.ToLower(wordStart.ReplaceAllString(name, "$1$3-$2$4"))
}

// Of returns the fields of c, in the order of their declaration.
func (t Table[C]) Of(c *C) Fields {
	fields := slices.Clone(t.fields)
	for i := range fields {
		fields[i].value = reflect.ValueOf(c).Elem().FieldByIndex(fields[i].index)
	}
	return fields
}

// Fields holds settings of one configuration.
type Fields []Field

// Values returns the values of the fields.
func (fields Fields) Values() Values {
	values := make(Values, len(fields))
	for _, f := range fields {
		values[f.Name] = f.String()
	}
	return values
}

// Set changes the fields that values names, and returns an error for each malformed value. It
// ignores other names.
func (fields Fields) Set(values Values) error {
	var errs []error
	for _, f := range fields {
		if text, found := values[f.Name]; found {
			if err := f.set(text); err != nil {
				errs = append(errs, fmt.Errorf("%s = %q: %w", f.Name, text, err))
			}
		}
	}
	return errors.Join(errs...)
}

// camelCaseWord matches a name in camel case, such as LogEntriesMax.
var camelCaseWord = regexp.MustCompile(`\b[A-Z][A-Za-z]+\b`)

// Rename replaces the Go names of the fields in a message with the names that operators use.
func (fields Fields) Rename(message string) string {
	return camelCaseWord.ReplaceAllStringFunc(message, func(word string) string {
		if i := slices.IndexFunc(fields, func(f Field) bool { return f.goName == word }); i >= 0 {
			return fields[i].Name
		}
		return word
	})
}

// String formats the value of the field in the syntax that [Fields.Set] accepts.
func (f Field) String() string {
	if f.value.Kind() != reflect.Slice {
		return fmt.Sprint(f.value.Interface())
	}
	var elements []string
	for _, element := range f.value.Seq2() {
		elements = append(elements, fmt.Sprint(element.Interface()))
	}
	return strings.Join(elements, ",")
}

// set parses text and stores the result in the field. A list is separated by commas.
func (f Field) set(text string) error {
	if f.value.Kind() != reflect.Slice {
		return f.setValue(f.value, text)
	}
	elements := strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
	list := reflect.MakeSlice(f.value.Type(), len(elements), len(elements))
	for i, element := range elements {
		if err := f.setValue(list.Index(i), strings.TrimSpace(element)); err != nil {
			return err
		}
	}
	f.value.Set(list)
	return nil
}

// setValue parses text into v, which is the field or one of its elements. No number may be
// negative.
func (f Field) setValue(v reflect.Value, text string) error {
	switch {
	case v.Type() == reflect.TypeFor[time.Duration]():
		d, err := time.ParseDuration(text)
		if err != nil || d < 0 {
			return errors.New("want a duration with a unit, such as 500ms or 2m")
		}
		v.SetInt(int64(d))
	case v.CanInt() || v.CanUint():
		return f.setInteger(v, text)
	case v.CanFloat():
		x, err := strconv.ParseFloat(text, 64)
		if err != nil || x < 0 || math.IsNaN(x) || math.IsInf(x, 0) {
			return errors.New("want a number of 0 or more, such as 0.1")
		}
		v.SetFloat(x)
	case v.Kind() == reflect.Bool:
		b, err := strconv.ParseBool(text)
		if err != nil {
			return errors.New("want true or false")
		}
		v.SetBool(b)
	case v.Kind() == reflect.String:
		v.SetString(text)
	default:
		return fmt.Errorf("unsupported type %s", v.Type())
	}
	return nil
}

// setInteger parses text into the integer v. A number of bytes may have a unit.
func (f Field) setInteger(v reflect.Value, text string) error {
	n, err := strconv.ParseUint(text, 10, 64)
	want := "want an integer of 0 or more"
	if strings.Contains(f.goName, "Bytes") {
		want = "want a number of bytes, such as 4096 or 64MiB"
		if err != nil {
			n, err = humanize.ParseBytes(text)
		}
	}
	switch {
	case err != nil:
		return errors.New(want)
	case v.CanUint() && !v.OverflowUint(n):
		v.SetUint(n)
	case v.CanInt() && n <= math.MaxInt64 && !v.OverflowInt(int64(n)):
		v.SetInt(int64(n))
	default:
		return errors.New("the number is too large")
	}
	return nil
}
