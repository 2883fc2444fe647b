package secret

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// referenceSyntax matches ${env NAME}. Its group is the name.
const referenceSyntax = `\$\{env +([A-Za-z_]\w*)\}`

// referencePattern matches a reference, or an escaped dollar sign, which starts none.
var referencePattern = regexp.MustCompile(`\$\$|` + referenceSyntax)

// forwardedPrefix precedes the names in the result of Forward, so that a variable such as GODEBUG
// does not affect the process that receives it.
const forwardedPrefix = "ORDEAL_ENV_"

// lookup returns the value of a variable, and whether it is set.
func lookup(name string) (string, bool) {
	if value, ok := os.LookupEnv(forwardedPrefix + name); ok {
		return value, true
	}
	return os.LookupEnv(name)
}

// References returns the sorted names of the variables to which text refers as ${env NAME}.
func References(text string) (names []string) {
	for _, m := range referencePattern.FindAllStringSubmatch(text, -1) {
		if m[1] != "" {
			names = append(names, m[1])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Resolve makes secrets of the variables to which text refers. Each is masked as ${NAME}. The error
// has a line for each variable that is not set. An empty value is valid.
func Resolve(text string) error {
	var errs []error
	for _, name := range References(text) {
		if value, ok := lookup(name); ok {
			process.addVariable(name, value)
		} else {
			errs = append(errs, fmt.Errorf("${env %s}: the environment variable is not set; "+
				"run `export %[1]s=...` first, or pass it to your CI job as a secret", name))
		}
	}
	return errors.Join(errs...)
}

// Expand replaces the references in a text that Resolve has accepted with their values. It changes
// nothing else, not even $$.
func Expand(text string) string { return ExpandWith(text, func(value string) string { return value }) }

// ExpandWith is like Expand, but passes each value through escape.
func ExpandWith(text string, escape func(value string) string) string {
	if !strings.Contains(text, "${env") {
		return text
	}
	return referencePattern.ReplaceAllStringFunc(text, func(match string) string {
		if match == "$$" {
			return match
		}
		value, _ := lookup(References(match)[0]) // Resolve has checked that it is set
		return escape(value)
	})
}

// Forward returns the environment in which a process that inherits nothing can resolve text.
func Forward(text string) (env []string) {
	for _, name := range References(text) {
		if value, ok := lookup(name); ok {
			env = append(env, forwardedPrefix+name+"="+value)
		}
	}
	return env
}

// TooShort returns the names of the resolved variables whose values are shorter than LengthMin, but
// not empty.
func TooShort() []string {
	process.mu.RLock()
	defer process.mu.RUnlock()
	return slices.Compact(slices.Sorted(slices.Values(process.tooShort)))
}

// addVariable adds the value of a variable, and those of its parts that may appear alone: its lines,
// and the credentials in it.
func (s *set) addVariable(name, value string) {
	mask := "${" + name + "}"
	for _, own := range []string{mask, "${env " + name + "}"} {
		// The mask and the reference map to themselves, so that masking a text twice changes nothing.
		s.insert(pattern{text: own, mask: own, distinctive: true})
	}
	value = strings.TrimSpace(value)
	s.add(value, mask)
	for line := range strings.Lines(value) {
		s.add(strings.TrimSpace(line), mask)
	}
	s.addCredentials(value)
	if value != "" && len(value) < LengthMin {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.tooShort = append(s.tooShort, name)
	}
}

// inherited lists the variables that a program under test takes from Ordeal's environment. A simulated
// process has the same ones, with fixed values.
var inherited = []string{"PATH", "HOME", "TMPDIR"}

// Environment returns the environment of a program under test that starts in dir, which may be "". Any
// other variable of this process may be a secret of which nothing knows, and the program may log it.
func Environment(dir string) []string {
	env := []string{"TZ=UTC"}
	for _, name := range inherited {
		if value, ok := os.LookupEnv(name); ok {
			env = append(env, name+"="+value)
		}
	}
	if filepath.IsAbs(dir) {
		env = append(env, "PWD="+dir)
	}
	return env
}
