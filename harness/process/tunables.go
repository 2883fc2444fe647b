package process

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io/fs"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/internal/xrand"
)

// Tuner is implemented by an adapter whose server has settings that each seed chooses. Their
// purpose is to make runs reach states that are rare with the defaults, such as the installation of
// a snapshot. Traits.Milestones show whether they do.
type Tuner interface {
	// Tunables returns the settings. s has the paths of the executables, so that the adapter can
	// detect the settings that their versions lack; see Tunable.Missing.
	Tunables(s Settings) []Tunable
}

// Default is the choice that leaves a setting to the server.
const Default = "default"

// Tunable is a setting of the server. All nodes of a run start with the same value.
type Tunable struct {
	// Name identifies the setting in -set, in Settings.Values and in summaries.
	Name string
	// Choices are equally likely. Each is Default, a value, or a range of positive integers or
	// durations such as 5..5000, in which values are distributed log-uniformly. The first should be
	// the server's default.
	Choices []string
	// Flag, if not "", passes the value to the server, as an argument of the form Flag=value.
	Flag string
	// Service, if not "", is the Helper.Service that has the setting. Its Flag is then not part of
	// Settings.Args, and Adapter.Command must pass it.
	Service string
	// Missing, if not "", is the reason why this version of the server lacks the setting.
	Missing string

	// Changeable lets the fault reconfigure restart a node with another value; see Node.Setting. The
	// server must then keep all its guarantees, even if it had crashed, and even while the values of its
	// nodes differ. A value that -set has fixed never changes.
	Changeable bool
	// ChangeTo, if not empty, replaces Choices for those changes.
	ChangeTo []string
	// ChangeTogether restricts them to times at which all nodes are down. All then get the same value.
	ChangeTogether bool
}

// laterChoices returns the choices for a change of the setting.
func (t Tunable) laterChoices() []string {
	if len(t.ChangeTo) > 0 {
		return t.ChangeTo
	}
	return t.Choices
}

// fix restricts the setting to one choice, for the whole run.
func (t *Tunable) fix(choice string) {
	t.Choices = []string{choice}
	t.Changeable = false
}

// Sample returns the value of a choice at a position from 0 to 1 in its range. A choice that is not
// a range is its own value.
//
// For example, the choice "1..100" has the value "1" at position 0, "10" at 0.5 and "100" at 1.
// Durations are rounded to milliseconds. Sample returns an error for a malformed or descending
// range.
func Sample(choice string, position float64) (string, error) {
	from, to, isRange := strings.Cut(choice, "..")
	if !isRange || strings.Contains(choice, "/") { // a path may contain ".."
		return choice, nil
	}
	between := func(lo, hi int64) int64 {
		return min(hi, int64(float64(lo)*math.Pow(float64(hi+1)/float64(lo), position)))
	}

	// A bound with invalid syntax is parsed as 0, which fails the tests below.
	lo, _ := strconv.ParseInt(from, 10, 64)
	hi, _ := strconv.ParseInt(to, 10, 64)
	if 0 < lo && lo <= hi && hi < math.MaxInt64 {
		return fmt.Sprint(between(lo, hi)), nil
	}
	shortest, _ := time.ParseDuration(from)
	longest, _ := time.ParseDuration(to)
	if time.Millisecond <= shortest && shortest <= longest {
		return fmt.Sprint(between(shortest.Milliseconds(), longest.Milliseconds()), "ms"), nil
	}
	return "", fmt.Errorf("invalid range %s: want ascending positive integers or durations, "+
		"such as 5..5000 or 1ms..2s", choice)
}

// choose returns the settings of one run. Each value depends only on the seed, the workload and its
// own Tunable, so it survives shrinking and changes to other settings.
func (s Settings) choose(seed uint64, workload string) Settings {
	s.Values = map[string]string{}
	for _, t := range s.Tunables {
		s.Values[t.Name] = sampleAny(t.Choices, settingRand(seed, workload, t.Name))
	}
	s.Args = append(s.flags(), s.Args...)
	return s
}

// settingRand returns a random stream for one purpose and the setting with the given name.
func settingRand(seed uint64, purpose, name string) *rand.Rand {
	hash := fnv.New64a()
	fmt.Fprint(hash, purpose, " ", name)
	return rand.New(rand.NewPCG(seed, hash.Sum64()))
}

// sampleAny returns a random value of a random choice. The choices must be valid.
func sampleAny(choices []string, r *rand.Rand) string {
	choice := choices[r.IntN(len(choices))]
	value, _ := Sample(choice, xrand.Fraction(r))
	return value
}

// flags returns the arguments that pass s.Values to the server.
func (s Settings) flags() (flags []string) {
	for _, t := range s.Tunables {
		if value := s.Values[t.Name]; t.Flag != "" && t.Service == "" && value != Default {
			flags = append(flags, t.Flag+"="+value)
		}
	}
	return flags
}

// tune sets s.Tunables to the adapter's settings, restricted by -set and -args. It must be
// called once the executables are known.
func (c *command) tune(s *Settings) error {
	var all []Tunable
	if tuner, ok := As[Tuner](c.Adapter); ok {
		all = tuner.Tunables(*s)
	}
	var names, missing []string
	for i, t := range all {
		names = append(names, t.Name)
		if t.Missing != "" {
			all[i].fix(Default)
			missing = append(missing, t.Name)
		}
	}

	pins := splitPins(c.pins)
	// In -args, NAME=VALUE for one of the settings is equivalent to -set.
	s.Args = slices.DeleteFunc(s.Args, func(arg string) bool {
		name, _, hasValue := strings.Cut(arg, "=")
		isPin := hasValue && slices.Contains(names, name)
		if isPin {
			pins = append(pins, arg)
		}
		return isPin
	})
	if err := applyPins(all, names, pins); err != nil {
		return err
	}

	// Seeds do not choose a setting whose flag the user has passed in -args.
	isPassed := func(t Tunable) bool { return t.Flag != "" && t.Service == "" && hasFlag(s.Args, t.Flag) }
	s.Tunables = slices.DeleteFunc(slices.Clone(all), isPassed)
	if len(missing) > 0 {
		first := all[slices.Index(names, missing[0])]
		fmt.Fprintf(c.status, "warning: the runs do not vary the settings that this executable lacks: %s\n  %s: %s\n",
			strings.Join(missing, ", "), first.Name, first.Missing)
	}
	return nil
}

// splitPins splits the value of -set.
func splitPins(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

// applyPins restricts the choices of the settings in all, whose names are given in the same order.
// A pin is NAME=VALUE, or Default to select the first choice of each setting that no pin names.
func applyPins(all []Tunable, names, pins []string) error {
	if slices.Contains(pins, Default) {
		for i := range all {
			all[i].fix(all[i].Choices[0])
		}
	}
	for _, pin := range pins {
		if pin == Default {
			continue
		}
		name, value, _ := strings.Cut(pin, "=")
		if _, err := Sample(value, 0); err != nil {
			return fmt.Errorf("-set=%s: %w", pin, err)
		}
		i := slices.Index(names, name)
		if i < 0 || value == "" {
			return fmt.Errorf("-set=%s: want NAME=VALUE for one of the system's settings (%s)",
				pin, strings.Join(names, ", "))
		}
		if all[i].Missing != "" && value != Default {
			return fmt.Errorf("-set=%s: %s", pin, all[i].Missing)
		}
		all[i].fix(value)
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

// AddToSummary implements harness.Reporter. It adds the run's settings, failpoints and
// milestones.
//
// A milestone's count is the number of log lines and paths that match it. One that was never
// reached is listed with 0.
func (s *System) AddToSummary(sum *harness.Summary) {
	sum.Settings = s.settings.Values
	sum.Warnings = append(sum.Warnings, s.diskWarnings()...)
	if ids := describeOwnIDs(s.nodes); ids != "" && sum.Verdict == checker.FAIL {
		sum.Reasons = append(sum.Reasons, ids)
	}
	sum.Details, _ = json.Marshal(s.startFacts()) // cannot fail
	sum.Reached = s.points.countReached()
	s.rollout.addReached(sum.Reached)
	s.operations.addReached(sum.Reached)
	s.crashes.points.addReached(sum.Reached)
	milestones := TraitsOf(s.cfg.Adapter).Milestones
	if len(milestones) == 0 {
		return
	}

	var texts []string
	for _, m := range s.nodes {
		for _, line := range m.log.Since(0) {
			texts = append(texts, line.Text)
		}
		_ = filepath.WalkDir(m.Dir, func(path string, _ fs.DirEntry, _ error) error { // skips unreadable directories
			texts = append(texts, strings.TrimPrefix(path, m.Dir))
			return nil
		})
	}
	for name, pattern := range milestones {
		sum.Reached[name] = 0
		for _, text := range texts {
			if pattern.MatchString(text) {
				sum.Reached[name]++
			}
		}
	}
}
