package daemon

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"ordeal/cluster"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd"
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

const (
	// setFlag is the flag that changes tunables.
	setFlag = "set"
	// printFlag prints the tunables. The settings file cannot set it.
	printFlag = "print-settings"
)

// Overrides is the value of -set. It maps the names of tunables to their values, as text.
type Overrides map[string]string

// RegisterOverrides adds the -set flag to fs.
func RegisterOverrides(fs *flag.FlagSet, o *Overrides) {
	*o = Overrides{}
	fs.Var(*o, setFlag, "change a setting, as `NAME=VALUE`, even if another flag sets it too; may be repeated; "+
		"\"ordeal store -"+printFlag+"\" and \"ordeal pd -"+printFlag+"\" list the names")
}

// String implements flag.Value.
func (o Overrides) String() string {
	return xslices.Join(slices.Sorted(maps.Keys(o)), " ", func(name string) string { return name + "=" + o[name] })
}

// Set implements flag.Value. It adds assignments that are separated by spaces. Their names and
// values are checked later, when the role is known.
func (o Overrides) Set(text string) error {
	for assignment := range strings.FieldsSeq(text) {
		name, value, ok := strings.Cut(assignment, "=")
		if !ok {
			return fmt.Errorf("%q: want NAME=VALUE", assignment)
		}
		o[name] = value
	}
	return nil
}

// addDefaults is like Set, but keeps the values that o already has.
func (o Overrides) addDefaults(text string) error {
	kept := maps.Clone(o)
	err := o.Set(text)
	maps.Copy(o, kept)
	return err
}

// ForRole returns the overrides that a node with the given role accepts.
func (o Overrides) ForRole(role Role) Overrides {
	accepted := Overrides{}
	for _, t := range tunablesOf(&cluster.Config{}, role) {
		if value, found := o[t.name]; found {
			accepted[t.name] = value
		}
	}
	return accepted
}

// apply changes the tunables of c that the role accepts, and returns an error for each malformed
// value.
func (o Overrides) apply(c *cluster.Config, role Role) error {
	var errs []error
	for _, t := range tunablesOf(c, role) {
		if value, found := o[t.name]; found {
			if err := t.set(value); err != nil {
				errs = append(errs, fmt.Errorf("%s: %s = %q: %w", setFlag, t.name, value, err))
			}
		}
	}
	return errors.Join(errs...)
}

// checkNames returns an error for each override that none of the roles accepts.
func (o Overrides) checkNames(roles ...Role) error {
	var errs []error
	accepted := map[Role]Overrides{Store: o.ForRole(Store), RolePD: o.ForRole(RolePD)}
	for _, name := range slices.Sorted(maps.Keys(o)) {
		accepts := func(role Role) bool {
			_, found := accepted[role][name]
			return found
		}
		switch {
		case slices.ContainsFunc(roles, accepts):
		case reservedTunables[name] != "":
			errs = append(errs, fmt.Errorf("%s: %s cannot be changed here; %s", setFlag, name, reservedTunables[name]))
		case accepts(Store):
			errs = append(errs, fmt.Errorf("%s: %s has no effect on PD; pass it to the stores", setFlag, name))
		case accepts(RolePD):
			errs = append(errs, fmt.Errorf("%s: %s has no effect on a store; pass it to PD's members", setFlag, name))
		default:
			var valid []string
			for _, role := range roles {
				valid = slices.AppendSeq(valid, maps.Keys(accepted[role]))
			}
			advice := fmt.Sprintf("`ordeal store -%s` and `ordeal pd -%s` list them", printFlag, printFlag)
			errs = append(errs, fmt.Errorf("%s: unknown setting %q %s",
				setFlag, name, phrase.SuggestOr(name, xslices.SortedSet(valid), advice)))
		}
	}
	return errors.Join(errs...)
}

// CheckAll returns an error unless the overrides are valid for all nodes of a cluster, each
// of which gets those that apply to its role. merging must suit the resulting split thresholds.
func (o Overrides) CheckAll(tick time.Duration, merging pd.Merging) error {
	if err := o.checkNames(Store, RolePD); err != nil {
		return err
	}
	for _, role := range []Role{Store, RolePD} {
		var s Settings
		s.Register(flag.NewFlagSet(string(role), flag.ContinueOnError), role)
		s.Tick = tick
		s.Overrides = o.ForRole(role)
		if role == RolePD {
			s.Merging = merging
		}
		if err := s.Complete(); err != nil {
			return err
		}
	}
	return nil
}

// checkConfig returns an error if an override is invalid, or if the node would reject the
// configuration that results from all settings.
func (s *Settings) checkConfig() error {
	c := s.ClusterConfig()
	if err := errors.Join(s.Overrides.checkNames(s.Role), s.Overrides.apply(&c, s.Role)); err != nil {
		return err
	}
	validate := c.ValidatePD
	if s.Role == Store {
		validate = c.ValidateStore
		c.Labels = s.storeLabels
	}
	if err := validate(s.id()); err != nil {
		return errors.New(useTunableNames(err.Error(), tunablesOf(&c, s.Role)))
	}
	return nil
}

// goName matches a name in camel case, such as LogEntriesMax.
var goName = regexp.MustCompile(`\b[A-Z][A-Za-z]+\b`)

// useTunableNames replaces the names of fields in a message with those of their tunables.
func useTunableNames(message string, tunables []tunable) string {
	return goName.ReplaceAllStringFunc(message, func(word string) string {
		if i := slices.IndexFunc(tunables, func(t tunable) bool { return t.goName == word }); i >= 0 {
			return tunables[i].name
		}
		return word
	})
}

// PrintTunables writes the node's tunables with the values that result from all settings, one per
// line in the syntax of -set. The settings must have passed [Settings.Complete].
func (s *Settings) PrintTunables(w io.Writer) {
	c := s.ClusterConfig()
	for _, t := range tunablesOf(&c, s.Role) {
		fmt.Fprintf(w, "%s=%s\n", t.name, t)
	}
}
