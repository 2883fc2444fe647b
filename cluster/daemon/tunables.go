package daemon

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"ordeal/cluster"
)

// Every field of store.Config and pd.Config is a tunable, unless reservedTunables lists it. Its
// name is its path in lowercase: store.Config.Append.MessageBytes is store.append.message-bytes.
// Tunables are found by reflection, so an operator can set whatever a simulation varies, and a new
// field needs no code here. Its validation belongs in the Validate method of its configuration.

// reservedTunables maps the fields that -set must not change to advice for the operator.
var reservedTunables = map[string]string{
	"store.cluster-id":     "PD generates it",
	"store.store-id":       "use -id",
	"store.address":        "use -id and -advertise",
	"store.pd":             "use -pd",
	"store.versions":       "use `ordeal ctl version`",
	"store.txn":            "use -api",
	"store.labels":         "use -labels",
	"store.capacity-bytes": "use -capacity",
	// Without this field, a store would break the leases of the others.
	"store.lease-reads":  "use -lease-reads",
	"pd.cluster-id":      "PD generates it",
	"pd.initial-cluster": "use -pd",
	"pd.members":         "use -pd",
	"pd.join":            "use -join",
	"pd.disk-replaced":   "remove the member, and add a new one",
	"pd.rebuild":         "use -rebuild",
	"pd.replicas":        "use -replicas",
	"pd.clock-origin":    "PD reads the clock",
	"pd.versions":        "use `ordeal ctl version`",
}

// These tunables of the stores also apply to PD, which keeps merged regions well below them.
const (
	splitBytesTunable = "store.region-split-bytes"
	splitKeysTunable  = "store.region-split-keys"
)

// tunable is a field of a configuration.
type tunable struct {
	// name is the name in -set.
	name string
	// goName is the name of the field in its struct.
	goName string
	// field can be set.
	field reflect.Value
}

// tunablesOf returns the tunables of c that a node with the given role accepts, in the order of
// their declaration.
func tunablesOf(c *cluster.Config, role Role) (all []tunable) {
	stores := appendTunables(nil, string(Store), reflect.ValueOf(&c.Store).Elem())
	if role == Store {
		return stores
	}
	for _, t := range stores {
		if t.name == splitBytesTunable || t.name == splitKeysTunable {
			all = append(all, t)
		}
	}
	return appendTunables(all, string(RolePD), reflect.ValueOf(&c.PD).Elem())
}

// appendTunables appends the fields of a struct, and those of the structs in it. It skips functions
// and pointers, which connect a node to its environment.
func appendTunables(all []tunable, prefix string, config reflect.Value) []tunable {
	for declared, field := range config.Fields() {
		name := prefix + "." + kebabCase(declared.Name)
		switch kind := field.Kind(); {
		case !declared.IsExported() || reservedTunables[name] != "" || kind == reflect.Func || kind == reflect.Pointer:
		case kind == reflect.Struct && declared.Anonymous:
			all = appendTunables(all, prefix, field)
		case kind == reflect.Struct:
			all = appendTunables(all, name, field)
		default:
			all = append(all, tunable{name: name, goName: declared.Name, field: field})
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

// Tunables returns the values of the tunables that a node with the given role takes from c, by
// name and in the syntax of -set.
func Tunables(c cluster.Config, role Role) map[string]string {
	values := map[string]string{}
	for _, t := range tunablesOf(&c, role) {
		values[t.name] = t.String()
	}
	return values
}

// String formats the value of the field in the syntax that set accepts.
func (t tunable) String() string {
	if t.field.Kind() != reflect.Slice {
		return fmt.Sprint(t.field.Interface())
	}
	var elements []string
	for _, element := range t.field.Seq2() {
		elements = append(elements, fmt.Sprint(element.Interface()))
	}
	return strings.Join(elements, ",")
}

// set parses text and stores the result in the field. A list is separated by commas.
func (t tunable) set(text string) error {
	if t.field.Kind() != reflect.Slice {
		return t.setValue(t.field, text)
	}
	var elements stringList
	_ = elements.Set(text) // it never fails
	list := reflect.MakeSlice(t.field.Type(), len(elements), len(elements))
	for i, element := range elements {
		if err := t.setValue(list.Index(i), element); err != nil {
			return err
		}
	}
	t.field.Set(list)
	return nil
}

// setValue parses text into v, which is the field or one of its elements. No number may be
// negative.
func (t tunable) setValue(v reflect.Value, text string) error {
	switch {
	case v.Type() == reflect.TypeFor[time.Duration]():
		d, err := time.ParseDuration(text)
		if err != nil || d < 0 {
			return errors.New("want a duration with a unit, such as 500ms or 2m")
		}
		v.SetInt(int64(d))
	case v.CanInt() || v.CanUint():
		return t.setInteger(v, text)
	case v.CanFloat():
		f, err := strconv.ParseFloat(text, 64)
		if err != nil || f < 0 || math.IsNaN(f) || math.IsInf(f, 0) {
			return errors.New("want a number of 0 or more, such as 0.1")
		}
		v.SetFloat(f)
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
func (t tunable) setInteger(v reflect.Value, text string) error {
	n, err := strconv.ParseUint(text, 10, 64)
	want := "want an integer of 0 or more"
	if strings.Contains(t.goName, "Bytes") {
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
