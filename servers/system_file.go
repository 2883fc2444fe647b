package servers

import (
	"os"
	"slices"

	"ordeal/servers/internal/simulated"
)

// ReadFile returns the content of the file that describes a system. If a simulation has started this
// process for that file, the content is command.Invocation.FileText. A search is thus unaffected by an edit of the
// file, and the runs of an earlier build can be repeated after one.
func ReadFile(path string) ([]byte, error) {
	if os.Getenv(simulated.Variable) != "" && slices.Contains(os.Args[1:], path) {
		path = simulated.SystemFile
	}
	return os.ReadFile(path)
}
