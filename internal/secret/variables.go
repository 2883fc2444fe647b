package secret

import (
	"reflect"
	"regexp"
	"strings"
)

// A Go test inherits the whole environment, and nothing says which of its variables are secret. Their values do not
// become secrets of the process, since they are often parts of the paths and names that Ordeal reads back.

// credentialPart matches a name that has that of a credential anywhere.
var credentialPart = regexp.MustCompile(`(?i)` + credentialNames)

// IsPublic reports whether a variable, as NAME=value, may be posted. That is one which is empty, a switch, or a
// quantity that is not named like a credential.
func IsPublic(variable string) bool {
	name, value, _ := strings.Cut(variable, "=")
	return value == "" || switchValue.MatchString(value) || (isPlain(value) && !credentialPart.MatchString(name))
}

// WithoutVariables is like [Value], but masks the values of some variables, which are given as NAME=value.
func WithoutVariables[T any](v T, variables []string) T {
	if len(variables) == 0 {
		return v
	}
	var s set
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		s.addVariable(name, value)
		s.addCredentials(variable)
	}
	if masked, changed := s.maskValue(reflect.ValueOf(v), true /* isFree */); changed {
		return masked.Interface().(T)
	}
	return v
}
