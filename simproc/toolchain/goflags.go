package toolchain

import (
	"context"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A flag on the command line of the go command replaces that of GOFLAGS. This file therefore combines the two.

// GoFlags holds the settings of GOFLAGS in their order, each as -name=value.
type GoFlags []string

// goFlagsWord matches a word of GOFLAGS, and captures its text. Only quotes around a whole word count.
var goFlagsWord = regexp.MustCompile(`'([^']*)'|"([^"]*)"|(\S+)`)

// ReadGoFlags returns the GOFLAGS that apply in o.Dir with o.Env, from the environment or from `go env -w`.
func ReadGoFlags(ctx context.Context, o Options) (flags GoFlags, err error) {
	text, err := builder{ctx: ctx, Options: o}.goCommand("env", "-json", "GOFLAGS")
	if err != nil {
		return nil, err
	}
	var env struct{ GOFLAGS string }
	if err := json.Unmarshal(text, &env); err != nil {
		return nil, err
	}
	for _, match := range goFlagsWord.FindAllStringSubmatch(env.GOFLAGS, -1) {
		setting := "-" + strings.TrimLeft(strings.Join(match[1:], ""), "-")
		if !strings.Contains(setting, "=") {
			setting += "=true"
		}
		flags = append(flags, setting)
	}
	return flags, nil
}

// Values returns all values of a flag.
func (f GoFlags) Values(name string) (values []string) {
	for _, setting := range f {
		if value, found := strings.CutPrefix(setting, "-"+name+"="); found {
			values = append(values, value)
		}
	}
	return values
}

// Value returns the last value of a flag, or "".
func (f GoFlags) Value(name string) string {
	if values := f.Values(name); len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// Variable returns the flags as an element of an environment. Without flags, it does not override `go env -w`.
func (f GoFlags) Variable() string {
	words := slices.Clone(f)
	for i, word := range words {
		if quote := "'"; strings.ContainsAny(word, " \t\r\n") {
			if strings.Contains(word, quote) {
				quote = `"`
			}
			words[i] = quote + word + quote
		}
	}
	return "GOFLAGS=" + strings.Join(words, " ")
}

// cheaperCompilation matches a setting that saves time in compiling, and leaves the machine code as it is.
var cheaperCompilation = regexp.MustCompile(`^-gcflags=all=( *(-dwarf=false|-c=[1-9]\d*))+$`)

// OwnGoFlags returns the variable GOFLAGS for a go command that does not build the user's code, for which the user's
// flags are meant. It keeps only those that make compiling cheaper, so that all builds share Go's cache.
func OwnGoFlags() string {
	flags, _ := ReadGoFlags(context.Background(), Options{Dir: "/"}) // that command reports the problem
	flags = slices.DeleteFunc(flags, func(setting string) bool { return !cheaperCompilation.MatchString(setting) })
	return append(flags, "-mod=readonly").Variable()
}

// SplitTags returns the elements of a value of -tags. Like the go command, it also accepts spaces between them.
func SplitTags(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return strings.ContainsRune(`, '"`, r) })
}

// Flags returns the flags for `go build`, which adds linkerFlags to the user's. Unless GOFLAGS asks for them, PGO
// profiles and VCS stamps are disabled, because they would change the executable without a source change.
func (o Options) Flags(ctx context.Context, linkerFlags string) (flags []string, err error) {
	user, err := ReadGoFlags(ctx, o)
	if err != nil {
		return nil, err
	}
	if user.Value("pgo") == "" {
		flags = append(flags, "-pgo=off")
	}
	if user.Value("buildvcs") == "" {
		flags = append(flags, "-buildvcs=false")
	}
	if o.Overlay != "" {
		flags = append(flags, "-overlay="+o.Overlay)
	}
	tags := o.Tags
	if o.Test {
		flags = append(flags, "-race="+strconv.FormatBool(o.Race))
	} else {
		tags = slices.Concat(tags, SplitTags(user.Value("tags")))
	}
	flags = append(flags, "-tags="+strings.Join(tags, ","))
	if o.Race {
		// The simulated kernel has no locks, so the detector must not see its memory.
		flags = append(flags, "-gcflags=syscall=-race=false")
	}
	// A value may begin with a pattern of packages, and only the last one that matches applies.
	for _, value := range append([]string{""}, user.Values("ldflags")...) {
		flags = append(flags, "-ldflags="+value+" "+linkerFlags)
	}
	return flags, nil
}
