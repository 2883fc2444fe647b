package servers

import (
	"os"
	"slices"

	"ordeal/servers/internal/simulated"
)

// ReadFile returns the content of the file that describes a system. In a simulated run, that is the
// copy that the search made at its start, so an edit of the file affects neither a search in progress
// nor the replay of an earlier build's run.
func ReadFile(path string) ([]byte, error) {
	if os.Getenv(simulated.Variable) != "" && slices.Contains(os.Args[1:], path) {
		path = simulated.SystemFile
	}
	return os.ReadFile(path)
}
