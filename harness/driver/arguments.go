package driver

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ordeal/harness"
)

// ParseArgs parses flags with one or two dashes at any position and returns the positional
// arguments. Negative numbers and everything after "--" are positional. The error is either
// flag.ErrHelp or a single line that lists the valid flags or values.
//
// It discards the output of fs, so the caller must print errors and help.
func ParseArgs(fs *flag.FlagSet, args []string) (rest []string, err error) {
	fs.SetOutput(io.Discard)
	for {
		err := fs.Parse(args)
		last := "" // the last argument consumed
		if read := len(args) - fs.NArg(); read > 0 {
			last = args[read-1]
		}
		// Package flag stops at the first positional argument, but more flags may follow it.
		args = fs.Args()
		undefined := err != nil && strings.HasPrefix(err.Error(), undefinedFlag)
		switch {
		case undefined && negativeNumber.MatchString(last):
			// Package flag has consumed a negative number as an unknown flag.
			rest = append(rest, last)
			continue
		case err != nil:
			return nil, flagError(fs, err)
		case last == "--":
			return append(rest, args...), nil
		}
		if len(args) == 0 {
			return rest, nil
		}
		rest = append(rest, args[0])
		args = args[1:]
	}
}

// undefinedFlag is the prefix of package flag's error for an unknown flag.
const undefinedFlag = "flag provided but not defined: "

// negativeNumber matches the start of a negative number, which is not a flag.
var negativeNumber = regexp.MustCompile(`^-\.?[0-9]`)

// renamedFlags maps the former names of flags to the current ones.
var renamedFlags = map[string]string{"-again": "-repeat"}

// flagError rewrites an error from package flag. For an unknown flag it lists the valid ones.
func flagError(fs *flag.FlagSet, err error) error {
	if errors.Is(err, flag.ErrHelp) {
		return err
	}
	text := err.Error()
	if name, ok := strings.CutPrefix(text, undefinedFlag); ok {
		if current := renamedFlags[name]; current != "" && fs.Lookup(current[1:]) != nil {
			return fmt.Errorf("flag %s has been renamed; use %s", name, current)
		}
		var allowed []string
		fs.VisitAll(func(f *flag.Flag) { allowed = append(allowed, "-"+f.Name) })
		return fmt.Errorf("unknown flag %s (valid: %s)", name, strings.Join(allowed, " "))
	}
	return errors.New(invalidValue.ReplaceAllString(text, "-$2=$1: "))
}

// invalidValue matches the prefix of package flag's error for an invalid value.
var invalidValue = regexp.MustCompile(`^invalid value "(.*?)" for flag -(\S+): `)

// checkedFlag is a flag.Value that validates and stores its text by calling set.
type checkedFlag struct {
	// text is the last value that was set, even if it was invalid.
	text string
	// set validates and stores a value.
	set func(text string) error
}

// String implements flag.Value. It returns the text as it was given, not the parsed value.
func (v *checkedFlag) String() string { return v.text }

// Set implements flag.Value.
func (v *checkedFlag) Set(text string) error {
	v.text = text
	return v.set(text)
}

// DefineFlag defines a flag whose text is validated and stored by set. It calls set with the
// default immediately and ignores the error, because the default is validated where it is used.
func DefineFlag(fs *flag.FlagSet, name string, value any, usage string, set func(text string) error) {
	v := &checkedFlag{set: set}
	_ = v.Set(fmt.Sprint(value))
	fs.Var(v, name, usage)
}

// Number returns a set function for DefineFlag that parses an integer in [lo, hi] into *to. It
// leaves *to unchanged after an error. hi must fit in T.
func Number[T int | uint64](to *T, lo, hi uint64) func(string) error {
	return func(text string) error {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil || n < lo || n > hi {
			return fmt.Errorf("want an integer from %d to %d", lo, hi)
		}
		*to = T(n)
		return nil
	}
}

// IsSet reports whether the named flag was set on the command line. A default from SetDefault does
// not count.
func IsSet(fs *flag.FlagSet, name string) (set bool) {
	fs.Visit(func(f *flag.Flag) { set = set || f.Name == name })
	return set
}

// RejectFlags returns an error if one of the named flags was given although the condition makes it
// meaningless. The message is "-NAME does not apply " followed by context, such as "with -json". It
// returns nil if condition is false, so that a list of calls can be combined with cmp.Or.
func RejectFlags(fs *flag.FlagSet, condition bool, context string, names ...string) (err error) {
	fs.Visit(func(f *flag.Flag) {
		if condition && err == nil && slices.Contains(names, f.Name) {
			err = harness.Usagef("-%s does not apply %s; remove it", f.Name, context)
		}
	})
	return err
}

// FlagsExcept returns the names of the flags of fs other than the given ones. With RejectFlags it
// lists the flags that do apply, so that a flag added later is rejected by default.
func FlagsExcept(fs *flag.FlagSet, names ...string) (others []string) {
	fs.VisitAll(func(f *flag.Flag) {
		if !slices.Contains(names, f.Name) {
			others = append(others, f.Name)
		}
	})
	return others
}
