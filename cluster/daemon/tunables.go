package daemon

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"ordeal/cluster"
	"ordeal/internal/kv/setting"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/system/store"
)

// Every field of store.Config and pd.Config is a tunable, unless setting.Reserved lists it. Package
// setting finds them by reflection, so an operator can set whatever a simulation varies, and a new
// field needs no code here. Its validation belongs in the Validate method of its configuration.

// splitBytesTunable is the size at which regions split.
const splitBytesTunable = "store.region-split-bytes"

// TickTunable returns the name of the tunable that holds the Raft tick interval of this role.
func (r Role) TickTunable() string {
	if r == RolePD {
		return "pd.tick"
	}
	return "store.tick-interval"
}

// These tables include the reserved fields.
var (
	storeTable = setting.NewTable[store.Config](string(RoleStore))
	pdTable    = setting.NewTable[pd.Config](string(RolePD))
)

// tunablesOf returns the tunables of c that a node with the given role accepts, in the order of
// their declaration. PD accepts all settings of the cluster, including those that the stores apply.
func tunablesOf(c *cluster.Config, role Role) setting.Fields {
	all := storeTable.Of(&c.Store)
	if role == RolePD {
		// PD's copies of the stores' settings are filled in from c.Store.
		isCopy := func(f setting.Field) bool { return strings.HasPrefix(f.Name, string(RoleStore)) }
		all = append(c.Store.Stores.Fields(), slices.DeleteFunc(pdTable.Of(&c.PD), isCopy)...)
	}
	return slices.DeleteFunc(all, func(f setting.Field) bool { return setting.ReservedAdvice(f.Name) != "" })
}

// Tunables returns the values of the tunables that a node with the given role takes from c, by
// name and in the syntax of -set.
func Tunables(c cluster.Config, role Role) setting.Values { return tunablesOf(&c, role).Values() }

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
	fs.Var(*o, setFlag, "change a setting, as `NAME=VALUE`; may be repeated; "+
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
		if value, found := o[t.Name]; found {
			accepted[t.Name] = value
		}
	}
	return accepted
}

// apply changes the tunables of c that the role accepts, and returns an error for each malformed
// value.
func (o Overrides) apply(c *cluster.Config, role Role) error {
	if err := tunablesOf(c, role).Set(setting.Values(o)); err != nil {
		return fmt.Errorf("%s: %w", setFlag, err)
	}
	return nil
}

// checkNames returns an error for each override that none of the roles accepts.
func (o Overrides) checkNames(roles ...Role) error {
	var errs []error
	accepted := map[Role]Overrides{RoleStore: o.ForRole(RoleStore), RolePD: o.ForRole(RolePD)}
	for _, name := range slices.Sorted(maps.Keys(o)) {
		accepts := func(role Role) bool {
			_, found := accepted[role][name]
			return found
		}
		switch {
		case slices.ContainsFunc(roles, accepts):
		case setting.ReservedAdvice(name) != "":
			errs = append(errs, fmt.Errorf("%s: %s cannot be changed here; %s",
				setFlag, name, setting.ReservedAdvice(name)))
		case accepts(RoleStore):
			errs = append(errs, fmt.Errorf("%s: %s has no effect on PD; pass it to the stores", setFlag, name))
		case accepts(RolePD):
			errs = append(errs, fmt.Errorf("%s: %s has no effect on a store; pass it to PD's members", setFlag, name))
		default:
			var valid []string
			for _, role := range roles {
				valid = append(valid, Tunables(cluster.Config{}, role).Names()...)
			}
			advice := fmt.Sprintf("`ordeal store -%s` and `ordeal pd -%s` list them", printFlag, printFlag)
			errs = append(errs, fmt.Errorf("%s: unknown setting %q %s",
				setFlag, name, phrase.SuggestOr(name, xslices.SortedSet(valid), advice)))
		}
	}
	return errors.Join(errs...)
}

// CheckAll returns an error unless the overrides are valid for all nodes of a cluster, each
// of which gets those that apply to its role.
func (o Overrides) CheckAll() error {
	if err := o.checkNames(RoleStore, RolePD); err != nil {
		return err
	}
	for _, role := range []Role{RoleStore, RolePD} {
		var s Settings
		s.Register(flag.NewFlagSet(string(role), flag.ContinueOnError), role)
		s.Overrides = o.ForRole(role)
		if err := s.Complete(); err != nil {
			return err
		}
	}
	return CheckTogether(setting.Values(o), nil)
}

// checkConfig returns an error if an override is invalid, or if the node would reject the
// configuration that results from all settings.
func (s *Settings) checkConfig() error {
	c := s.ClusterConfig()
	if err := errors.Join(s.Overrides.checkNames(s.Role), s.Overrides.apply(&c, s.Role)); err != nil {
		return err
	}
	if err := errors.Join(CheckRanges(setting.Values(s.Overrides)), s.checkReserve()); err != nil {
		return err
	}
	validate := c.ValidatePD
	if s.Role == RoleStore {
		validate = c.ValidateStore
		c.Labels = s.storeLabels
	}
	if err := validate(s.id()); err != nil {
		return errors.New(tunablesOf(&c, s.Role).Rename(err.Error()))
	}
	if s.Role == RolePD {
		return c.ForNode(s.id()).PD.CheckMerging()
	}
	return nil
}

// PrintTunables writes the node's tunables with the values that result from all settings, one per
// line in the syntax of -set. The settings must have passed [Settings.Complete].
func (s *Settings) PrintTunables(w io.Writer) {
	c := s.ClusterConfig()
	for _, t := range tunablesOf(&c, s.Role) {
		fmt.Fprintf(w, "%s=%s\n", t.Name, t)
	}
}
