// Package nats is the adapter for the key-value store of NATS JetStream 2.10 and later. It uses a
// file-backed bucket with three replicas.
//
// By default, NATS acknowledges a write before it is durable and syncs every two minutes, so a
// power failure is known to lose acknowledged writes. To test the strictest setting, pass the
// argument sync_interval=always.
package nats

import (
	_ "embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"ordeal/harness/adapters/spec"
	"ordeal/harness/process"
)

//go:embed ordeal.yaml
var file string

// New returns the adapter.
func New() process.Adapter { return adapter{spec.Embedded(file, Protocol)} }

type adapter struct{ *spec.Adapter }

// Command moves arguments of the form name=value into the JetStream section of the configuration.
func (a adapter) Command(n *process.Node) (*exec.Cmd, error) {
	const section = "jetstream {\n"
	node, settings := *n, section
	node.Settings.Args = nil
	for _, arg := range n.Settings.Args {
		if name, value, ok := strings.Cut(arg, "="); ok && !strings.HasPrefix(arg, "-") {
			settings += "  " + name + ": " + value + "\n"
		} else {
			node.Settings.Args = append(node.Settings.Args, arg)
		}
	}
	path := filepath.Join(n.Dir, "nats.conf")
	_ = os.Remove(path) // it does not exist before the first start
	cmd, err := a.Adapter.Command(&node)
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return cmd, os.WriteFile(path, []byte(strings.Replace(string(text), section, settings, 1)), 0o644)
}

var versionPattern = regexp.MustCompile(`^v2\.\d{2,}\.\d+(-[A-Za-z]+\.\d+)?$`)

// Programs rejects unsupported versions.
func (a adapter) Programs(version string) (map[string]process.GoProgram, error) {
	if version != "" && !versionPattern.MatchString(version) {
		return nil, fmt.Errorf("unsupported NATS version %q (want v2.10.0 or later)", version)
	}
	return a.Adapter.Programs(version)
}

// Documented implements process.Documenter.
func (adapter) Documented(f process.Failure) string {
	switch {
	case f.IsStaleRead() && f.Settings.Read == direct:
		return "any replica may serve a direct get (https://docs.nats.io/nats-concepts/jetstream/key-value-store); " +
			"-read=leader reads from the leader"
	case f.IsLoss() && f.PowerLoss && !slices.Contains(f.Settings.Args, "sync_interval=always"):
		return "NATS acknowledges writes at once and syncs them every two minutes " +
			"(https://github.com/nats-io/nats-server/issues/7564); -args=sync_interval=always syncs each"
	}
	return ""
}
