package formats

import (
	"fmt"
	"slices"
	"strings"
)

// NotUnderstoodError reports an unknown field or operation. The message gives the first line on
// which it occurs, and a command that maps it.
type NotUnderstoodError struct{ error }

// notUnderstood returns a NotUnderstoodError. The message should end with a command that resolves
// the problem.
func notUnderstood(format string, args ...any) error {
	return &NotUnderstoodError{error: fmt.Errorf(format, args...)}
}

// command returns a command line that checks the same files with the given flags added. If
// Options.Try finds that the command is refused, the result is the reason instead.
func (f *File) command(flags ...string) string {
	flags = slices.Concat(f.Flags, flags)
	line := Command(flags, f.files)
	if f.Try == nil {
		return line
	}
	if f.suggestions[line] == "" {
		completed, err := f.Try(flags)
		f.suggestions[line] = Command(completed, f.files)
		if err != nil {
			reason, _, _ := strings.Cut(err.Error(), "\n")
			f.suggestions[line] = fmt.Sprintf("the history is still refused (%.160s)", reason)
		}
	}
	return f.suggestions[line]
}

// Command returns an `ordeal check` command line that can be pasted into a shell. Repeated -fields
// and -ops flags are merged.
func Command(flags, files []string) string {
	words := []string{"ordeal", "check"}
	for _, flag := range flags {
		name, list, _ := strings.Cut(flag, "=")
		at := slices.IndexFunc(words, func(w string) bool { return strings.HasPrefix(w, name+"=") })
		if at >= 0 && (name == "-fields" || name == "-ops") {
			words[at] += "," + list
		} else {
			words = append(words, flag)
		}
	}
	words = append(words, files...)
	for i, w := range words {
		if w == stdinName {
			words[i] = "-"
		} else if strings.ContainsAny(w, " \t\n\"'\\$`!*?[](){}<>|&;#~") {
			words[i] = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
