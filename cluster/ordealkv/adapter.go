// Package ordealkv describes Ordeal's own store as a system of processes. Its ordeal.yaml starts
// the stores and PD, and lists and changes the regions. The package adds the client, and lets the
// current executable stand in for a build.
package ordealkv

import (
	_ "embed"
	"os"
	"os/exec"

	"ordeal/servers"
	"ordeal/servers/adapters/spec"
)

//go:embed ordeal.yaml
var file string

// New returns the adapter of `ordeal test ordeal`.
func New() servers.Adapter { return adapter{spec.Embedded(file, Protocol)} }

// adapter extends the file with versions and alarms.
type adapter struct{ *spec.Adapter }

// Command implements servers.Adapter. Unless a version was built, a node runs this executable.
func (a adapter) Command(n *servers.Node) (*exec.Cmd, error) {
	if n.Settings.Bin != "" {
		return a.Adapter.Command(n)
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	withSelf := *n
	withSelf.Settings.Bin = self
	return a.Adapter.Command(&withSelf)
}

// IsClientOf reports whether an adapter comes from a file that selects [Protocol].
func IsClientOf(a servers.Adapter) bool {
	described, ok := a.(interface{ Uses(spec.Protocol) bool })
	return ok && described.Uses(Protocol)
}
