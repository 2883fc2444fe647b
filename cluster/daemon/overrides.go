package daemon

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/cluster"
	"ordeal/internal/xslices"
	"ordeal/pd"
)

const (
	// setFlag is the flag that changes tunables; see tunables.go.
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
			errs = append(errs, fmt.Errorf("%s: unknown setting %q; `ordeal store -%s` and `ordeal pd -%s` list them",
				setFlag, name, printFlag, printFlag))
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
