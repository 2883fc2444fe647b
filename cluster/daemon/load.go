package daemon

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"ordeal/internal/xslices"
)

// envPrefix is the prefix of environment variables. For example, ORDEAL_ADVERTISE_CLIENTS sets
// -advertise-clients.
const envPrefix = "ORDEAL_"

// Load sets the flags of fs from the environment and from the TOML file at path, which may be
// empty. The command line takes precedence over the environment, and the environment over the file.
// The flag set must already be parsed. The keys of the file are the names of the flags, and an
// array stands for a comma-separated list. The table "set" holds tunables, for each of which the
// same precedence applies. An unknown key is an error. Load returns all errors, not only the first.
func Load(fs *flag.FlagSet, path string, env func(string) (string, bool)) error {
	// set holds the flags that a source of higher precedence has set.
	set := map[string]bool{}
	fs.Visit(func(f *flag.Flag) { set[f.Name] = true })
	var errs []error
	fs.VisitAll(func(f *flag.Flag) {
		name := envPrefix + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		value, found := env(name)
		if !found {
			return
		}
		if err := setDefault(fs, set, f.Name, value); err != nil {
			errs = append(errs, fmt.Errorf("%s=%q: %w", name, value, err))
		}
	})
	if path != "" {
		err := loadFile(fs, path, set)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// setDefault sets a flag and adds it to the set map, unless it is already there. The flag -set
// instead receives those of the tunables that it lacks.
func setDefault(fs *flag.FlagSet, set map[string]bool, name, value string) error {
	if overrides, ok := fs.Lookup(name).Value.(Overrides); ok {
		return overrides.addDefaults(value)
	}
	if set[name] {
		return nil
	}
	set[name] = true
	return fs.Set(name, value)
}

// loadFile reads the TOML file at path and applies its settings, except those whose names are keys
// of the set map.
func loadFile(fs *flag.FlagSet, path string, set map[string]bool) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read settings: %w", err)
	}
	var values map[string]any
	if err := toml.Unmarshal(text, &values); err != nil {
		if decodeErr, ok := errors.AsType[*toml.DecodeError](err); ok {
			line, _ := decodeErr.Position()
			return fmt.Errorf("%s, line %d: %w", path, line, err)
		}
		return fmt.Errorf("%s: %w", path, err)
	}

	var known []string
	fs.VisitAll(func(f *flag.Flag) { known = append(known, f.Name) })
	known = slices.DeleteFunc(known, func(name string) bool {
		return name == configFlag || name == checkFlag || name == printFlag
	})
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !slices.Contains(known, name) {
			errs = append(errs, fmt.Errorf("%s: unknown setting %q (valid: %s)", path, name, strings.Join(known, ", ")))
		} else if err := setDefault(fs, set, name, flagValue(values[name])); err != nil {
			errs = append(errs, fmt.Errorf("%s: %s: %w", path, name, err))
		}
	}
	return errors.Join(errs...)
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
