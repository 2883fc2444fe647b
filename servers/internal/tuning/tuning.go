package tuning

import (
	"fmt"
	"hash/fnv"
	"io"
	"math/rand/v2"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/internal/phrase"
	"ordeal/internal/secret"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/servers"
)

// Option is the flag, and the key of runs.Config.Options, that fixes settings.
const Option = "set"

// laterChoices returns the choices for a change of the setting.
func laterChoices(t servers.Tunable) []string {
	if len(t.ChangeTo) > 0 {
		return t.ChangeTo
	}
	return t.Choices
}

// fix restricts the setting to one choice, for the whole run.
func fix(t *servers.Tunable, choice string) {
	t.Choices = []string{choice}
	t.Changeable = false
}

// Choose returns the settings of one run. Each value depends only on the seed, the workload and its
// own Tunable, so it survives shrinking and changes to other settings. References to the environment
// are expanded in Args, but not in Values, which runs record.
func Choose(s servers.Settings, seed uint64, workload string) servers.Settings {
	s.Values = map[string]string{}
	for _, t := range s.Tunables {
		s.Values[t.Name] = sampleAny(t.Choices, Rand(seed, workload, t.Name))
	}
	s.Args = append(Flags(s), xslices.Map(s.Args, secret.Expand)...)
	return s
}

// Rand returns a random stream for one purpose and the setting with the given name.
func Rand(seed uint64, purpose, name string) *rand.Rand {
	hash := fnv.New64a()
	fmt.Fprint(hash, purpose, " ", name)
	return rand.New(rand.NewPCG(seed, hash.Sum64()))
}

// sampleAny returns a random value of a random choice. The choices must be valid.
func sampleAny(choices []string, r *rand.Rand) string {
	choice := choices[r.IntN(len(choices))]
	value, _ := servers.Sample(choice, xrand.Fraction(r))
	return value
}

// Flags returns the arguments that pass s.Values to the server.
func Flags(s servers.Settings) (flags []string) {
	for _, t := range s.Tunables {
		if value := s.Values[t.Name]; t.Flag != "" && t.Service == "" && value != servers.Default {
			flags = append(flags, t.Flag+"="+secret.Expand(value))
		}
	}
	return flags
}

// Tune sets s.Tunables to the adapter's settings, restricted by s.Args and by set, which is the
// value of -set. It must be called once the executables are known.
func Tune(a servers.Adapter, s *servers.Settings, set string, warnings io.Writer) error {
	var all []servers.Tunable
	if tuner, ok := servers.As[servers.Tuner](a); ok {
		all = tuner.Tunables(*s)
	}
	var names, missing []string
	for i, t := range all {
		names = append(names, t.Name)
		if t.Missing != "" {
			fix(&all[i], servers.Default)
			missing = append(missing, t.Name)
		}
	}

	pins := SplitPins(set)
	// In -args, NAME=VALUE for one of the settings is equivalent to -set.
	s.Args = slices.DeleteFunc(s.Args, func(arg string) bool {
		name, _, hasValue := strings.Cut(arg, "=")
		isPin := hasValue && slices.Contains(names, name)
		if isPin {
			pins = append(pins, arg)
		}
		return isPin
	})
	if err := ApplyPins(all, pins); err != nil {
		return err
	}

	// Seeds do not choose a setting whose flag the user has passed in -args.
	isPassed := func(t servers.Tunable) bool { return t.Flag != "" && t.Service == "" && hasFlag(s.Args, t.Flag) }
	s.Tunables = slices.DeleteFunc(slices.Clone(all), isPassed)
	if len(missing) > 0 {
		first := all[slices.Index(names, missing[0])]
		fmt.Fprintf(warnings, "warning: the runs do not vary the settings that this executable lacks: %s\n  %s: %s\n",
			strings.Join(missing, ", "), first.Name, first.Missing)
	}
	return nil
}

// ProtectSecrets makes secrets of the values in the arguments of s, of the credentials among its fixed
// settings, and of the variables to which either refer. It returns an error if one of those is not set.
func ProtectSecrets(s servers.Settings) error {
	texts := slices.Clone(s.Args)
	for _, t := range s.Tunables {
		texts = slices.Concat(texts, t.Choices, t.ChangeTo)
		if len(t.Choices) == 1 {
			secret.AddSetting(t.Name, t.Choices[0])
		}
	}
	err := secret.Resolve(strings.Join(texts, " "))
	secret.AddLiterals(strings.Join(s.Args, " "))
	return err
}

// SplitPins splits the value of -set.
func SplitPins(list string) []string { return secret.Items(list) }

// ApplyPins restricts the choices of the settings in all.
// A pin is NAME=VALUE, or Default to select the first choice of each setting that no pin names.
func ApplyPins(all []servers.Tunable, pins []string) error {
	names := xslices.Map(all, func(t servers.Tunable) string { return t.Name })
	if slices.Contains(pins, servers.Default) {
		for i := range all {
			fix(&all[i], all[i].Choices[0])
		}
	}
	for _, pin := range pins {
		if pin == servers.Default {
			continue
		}
		name, value, _ := strings.Cut(pin, "=")
		if _, err := servers.Sample(value, 0); err != nil {
			return fmt.Errorf("-set=%s: %w", pin, err)
		}
		i := slices.Index(names, name)
		if i < 0 && len(phrase.Similar(name, names)) > 0 {
			return fmt.Errorf("-set=%s: unknown setting %q %s", pin, name, phrase.Suggest(name, names))
		}
		if i < 0 || value == "" {
			return fmt.Errorf("-set=%s: want NAME=VALUE for one of the system's settings (%s)",
				pin, strings.Join(names, ", "))
		}
		if all[i].Missing != "" && value != servers.Default {
			return fmt.Errorf("-set=%s: %s", pin, all[i].Missing)
		}
		fix(&all[i], value)
	}
	return nil
}

// hasFlag reports whether args contains a flag, with or without a value. Leading dashes are
// ignored.
func hasFlag(args []string, flag string) bool {
	prefix := strings.TrimLeft(flag, "-") + "="
	return slices.ContainsFunc(args, func(arg string) bool {
		return strings.HasPrefix(strings.TrimLeft(arg, "-")+"=", prefix)
	})
}

// PinnedFor returns s with the values that a run prescribes, in Config.Settings or in its option -set. A
// setting that this version lacks stays as it is, and so does one that only the flags have fixed.
// Config.Settings prescribes only the first value of a changeable setting.
func PinnedFor(s servers.Settings, c runs.Config) servers.Settings {
	pins := SplitPins(c.Options[Option])
	s.Tunables = slices.Clone(s.Tunables)
	for i, t := range s.Tunables {
		value, isPrescribed := c.Settings[t.Name]
		isPrescribed = isPrescribed && !secret.IsSetting(t.Name, value) // as in a replay, whose summary omits it
		if t.Missing != "" || (!isPrescribed && len(t.Choices) == 1 && !t.Changeable) {
			continue
		}
		isPinned := false
		for _, pin := range pins {
			if pinned, ok := strings.CutPrefix(pin, t.Name+"="); ok {
				value = pinned
				isPinned = true
			}
		}
		switch {
		case isPinned:
			fix(&s.Tunables[i], value)
		case isPrescribed && slices.Contains(pins, servers.Default):
			fix(&s.Tunables[i], t.Choices[0])
		case isPrescribed:
			s.Tunables[i].ChangeTo = laterChoices(t)
			s.Tunables[i].Choices = []string{value}
		}
	}
	return s
}

// otherValueTries bounds the samples among which OtherValue looks for a new value.
const otherValueTries = 32

// OtherValue returns a value to which the setting can change, or current if it finds none.
func OtherValue(t servers.Tunable, current string, r *rand.Rand) string {
	for range otherValueTries {
		if value := sampleAny(laterChoices(t), r); value != current {
			return value
		}
	}
	return current
}
