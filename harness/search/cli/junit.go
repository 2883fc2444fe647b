package cli

import (
	"os"
	"path/filepath"
	"strings"

	"ordeal/harness/search"
)

// ResetJUnit replaces the file of the flag -junit in args, if there is one, with a report of an
// unfinished command. A program calls it first, so that no error leaves the report of an earlier
// command in place, not even one in the other arguments.
func ResetJUnit(args []string) {
	for i, arg := range args {
		name, file, hasValue := strings.Cut(arg, "=")
		if name != "-junit" && name != "--junit" {
			continue
		}
		if !hasValue && i+1 < len(args) {
			file = args[i+1]
		}
		writeJUnitError(file, "the command has not finished; see its output")
	}
}

// writeJUnitError replaces a file, unless its name is "", with a report that has only an error.
func writeJUnitError(file, reason string) {
	if file == "" {
		return
	}
	junit := search.JUnit{Name: "ordeal"}
	junit.AddError("command", "start", reason)
	// Open reports an unusable path.
	_ = os.MkdirAll(filepath.Dir(file), 0o755)
	_ = junit.Write(file)
}
