package daemon

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// A node has flags for its identity, its addresses and its files. All tuning is a setting, since a
// flag next to a setting would raise the question of which one applies. A node refuses every flag,
// key, setting and variable of its own prefix that it does not know, because an ignored
// ORDEAL_REPLICAS would cost copies of the data.

const (
	// envPrefix starts the names of a node's environment variables.
	envPrefix = "ORDEAL_"
	// ignoreVariable lists the variables that [CheckEnvironment] must accept in addition.
	ignoreVariable = envPrefix + "IGNORE"
)

// foreignVariable matches the variables with envPrefix that a node may inherit, but that are meant
// for other programs.
var foreignVariable = regexp.MustCompile(
	// Kubernetes and Docker set these for each service or link whose name starts with "ordeal".
	`_(PORT|SERVICE|ENV)(_|$)|_NAME$|` +
		// These belong to Ordeal's harness, tools and tests.
		`_SETTING$|^ORDEAL_(BENCH_PROFILE|BIN|BLOCKS|BUG_POINTS|BUILT|CELL|COMMAND|ETCD|FAILPOINTS|FLAGS|JOB|` +
		`PLANTED_MISTAKE|RELAYS_CTRL_C|(SAMPLE_)?REPORTS|SCREENSHOTS|SHARED_NETWORK|SIMULATED|TEST_\w+|WORKER)$`)

// CheckEnvironment returns an error for each variable that looks like that of a node's flag, but
// that no node reads. environ has the form of [os.Environ]. The flags of both roles count, so that
// stores and PD members can share an environment.
func CheckEnvironment(environ []string) error {
	var known, found []string
	for _, role := range []Role{RoleStore, RolePD} {
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		new(Settings).Register(fs, role)
		fs.VisitAll(func(f *flag.Flag) { known = append(known, envName(f.Name)) })
	}
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if name == ignoreVariable {
			known = append(known, strings.Fields(strings.ReplaceAll(value, ",", " "))...)
		} else if strings.HasPrefix(name, envPrefix) && !foreignVariable.MatchString(name) {
			found = append(found, name)
		}
	}
	var errs []error
	for _, name := range xslices.SortedSet(found) {
		if !slices.Contains(known, name) {
			errs = append(errs, fmt.Errorf("unknown environment variable %s: no flag of a node has this name; pass "+
				"settings in %s, and list the variables of other programs in %s", name, envName(setFlag), ignoreVariable))
		}
	}
	return errors.Join(errs...)
}

// envName returns the environment variable for a flag, such as ORDEAL_LOG_FORMAT for -log-format.
func envName(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// Load sets the flags of fs from the environment and from the TOML file of -config, and returns all
// errors. fs must have been passed to [Settings.Register], and parsed.
//
// The command line takes precedence over the environment, and the environment over the file. The
// keys of the file are the names of the flags, and an array stands for a comma-separated list. The
// table "set" holds tunables, for each of which the same precedence applies. An unknown key is an
// error.
func (s *Settings) Load(fs *flag.FlagSet, env func(string) (string, bool)) error {
	l := loader{Settings: s, flags: fs, given: map[string]bool{}}
	fs.Visit(func(f *flag.Flag) { l.given[f.Name] = true })
	l.loadEnvironment(env)
	if s.Config != "" {
		l.loadFile()
	}
	return errors.Join(l.errs...)
}

// loader holds the state of [Settings.Load].
type loader struct {
	*Settings
	flags *flag.FlagSet
	// given holds the flags that a source of higher precedence has set.
	given map[string]bool
	errs  []error
}

// errorf records an error.
func (l *loader) errorf(format string, args ...any) {
	l.errs = append(l.errs, fmt.Errorf(format, args...))
}

// setDefault sets a flag, unless it has been given. The flag -set instead receives those of the
// tunables that it lacks.
func (l *loader) setDefault(name, value string) error {
	if name == setFlag {
		return l.Overrides.addDefaults(value)
	}
	if l.given[name] {
		return nil
	}
	l.given[name] = true
	return l.flags.Set(name, value)
}

// loadEnvironment applies the variable of each flag.
func (l *loader) loadEnvironment(env func(string) (string, bool)) {
	l.flags.VisitAll(func(f *flag.Flag) {
		value, found := env(envName(f.Name))
		if !found {
			return
		}
		if err := l.setDefault(f.Name, value); err != nil {
			l.errorf("%s=%q: %w", envName(f.Name), value, err)
		}
	})
}

// loadFile applies the keys of the file of -config.
func (l *loader) loadFile() {
	values, err := readTOML(l.Config)
	if err != nil {
		l.errs = append(l.errs, err)
		return
	}
	var known []string
	l.flags.VisitAll(func(f *flag.Flag) {
		if f.Name != configFlag && f.Name != printFlag {
			known = append(known, f.Name)
		}
	})
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(known, name) {
			l.errorf("%s: unknown key %q %s", l.Config, name, phrase.Suggest(name, known))
		} else if err := l.setDefault(name, flagValue(values[name])); err != nil {
			l.errorf("%s: %s: %w", l.Config, name, err)
		}
	}
}

// readTOML returns the keys and values of a TOML file.
func readTOML(path string) (values map[string]any, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read settings: %w", err)
	}
	err = toml.Unmarshal(text, &values)
	if decodeErr, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := decodeErr.Position()
		return nil, fmt.Errorf("%s, line %d: %w", path, line, err)
	} else if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return values, nil
}

// flagValue formats a TOML value as a flag value.
// An array becomes a comma-separated list, and a table becomes assignments as for -set.
func flagValue(value any) string {
	if table, ok := value.(map[string]any); ok {
		return assignments("", table)
	}
	list, ok := value.([]any)
	if !ok {
		return fmt.Sprint(value)
	}
	return xslices.Join(list, ",", func(v any) string { return fmt.Sprint(v) })
}

// assignments formats a TOML table as NAME=VALUE, separated by spaces. Each name starts with
// prefix, and includes the keys of the nested tables.
func assignments(prefix string, table map[string]any) string {
	return xslices.Join(slices.Sorted(maps.Keys(table)), " ", func(key string) string {
		if nested, ok := table[key].(map[string]any); ok {
			return assignments(prefix+key+".", nested)
		}
		return prefix + key + "=" + flagValue(table[key])
	})
}
