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

	"ordeal/internal/phrase"
	"ordeal/internal/setting"
	"ordeal/internal/xslices"
)

// replacedFlags maps the flags of earlier builds to the tunables that have replaced them.
// Operators' files and environments may still have those flags, and ignoring one could cost
// replicas, history or the freshness of reads.
var replacedFlags = map[Role]map[string]string{
	RolePD: {
		"bootstrap-delay":       "pd.bootstrap-delay",
		"down-after":            "pd.store-down-after",
		"gc-life-time":          setting.GCLifeTime,
		"max-merge-region-keys": "pd.merging.region-keys-max",
		"max-merge-region-size": "pd.merging.region-bytes-max",
		"moves-per-store":       "pd.operators-per-store-max",
		"replicas":              setting.Replicas,
		"split-merge-interval":  "pd.merging.split-interval",
		"tick":                  RolePD.TickTunable(),
	},
	RoleStore: {
		"lease-reads":         "store.quorum-reads",
		"snapshot-busy-rate":  "store.snapshot-busy-bytes-per-tick",
		"snapshot-rate":       "store.snapshot-bytes-per-tick",
		"snapshots-receiving": "store.snapshots-receiving-max",
		"snapshots-sending":   "store.snapshots-sending-max",
		"tick":                RoleStore.TickTunable(),
	},
}

// removedFlags lists the flags of earlier builds that no tunable has replaced.
var removedFlags = []string{"check-config", "stop-within"}

// FlagAdvice returns the advice for a flag that earlier builds had for this role, or "".
func (r Role) FlagAdvice(name string) string {
	if tunable, found := replacedFlags[r][name]; found {
		return fmt.Sprintf("use -%s %s=VALUE", setFlag, tunable)
	}
	return ""
}

// envName returns the environment variable for a flag, such as ORDEAL_LOG_FORMAT for -log-format.
func envName(flag string) string {
	return "ORDEAL_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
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
	for _, name := range slices.Sorted(maps.Keys(replacedFlags[s.Role])) {
		if _, found := env(envName(name)); found {
			l.checkReplaced(name, envName(name))
		}
	}
	for _, name := range removedFlags {
		if _, found := env(envName(name)); found {
			l.errorf("%s is no longer supported; unset it", envName(name))
		}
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
	var known, replaced []string
	l.flags.VisitAll(func(f *flag.Flag) {
		if f.Name != configFlag && f.Name != printFlag {
			known = append(known, f.Name)
		}
	})
	for _, name := range slices.Sorted(maps.Keys(values)) {
		switch {
		case replacedFlags[l.Role][name] != "":
			replaced = append(replaced, name)
		case !slices.Contains(known, name):
			l.errorf("%s: unknown key %q %s", l.Config, name, phrase.Suggest(name, known))
		default:
			if err := l.setDefault(name, flagValue(values[name])); err != nil {
				l.errorf("%s: %s: %w", l.Config, name, err)
			}
		}
	}
	for _, name := range replaced { // all tunables are known by now
		l.checkReplaced(name, l.Config+": "+name)
	}
}

// checkReplaced records an error for one of the replacedFlags, which source has set. There is no
// error if its tunable is set too, so that one configuration can suit both builds of an upgrade.
func (l *loader) checkReplaced(name, source string) {
	if _, found := l.Overrides[replacedFlags[l.Role][name]]; !found {
		l.errorf("%s is no longer supported; %s", source, l.Role.FlagAdvice(name))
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
