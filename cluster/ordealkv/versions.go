package ordealkv

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime/debug"
	"slices"

	"ordeal"
	"ordeal/cluster/journal"
	"ordeal/harness/runs"
	"ordeal/internal/failpoint"
	"ordeal/internal/kv/version"
	"ordeal/servers"
)

// Programs implements servers.Builder. A version is a Git revision of Ordeal's source tree, or the
// path of another checkout. The default version is this program, which needs no build.
func (adapter) Programs(revision string) (map[string]servers.GoProgram, error) {
	if revision == "" {
		return nil, nil
	}
	tree, err := failpoint.ModuleRoot(".")
	tree = cmp.Or(tree, ordeal.Checkout())
	if tree == "" {
		return nil, fmt.Errorf("another version of the store requires Ordeal's Git repository: %w", err)
	}
	server := servers.GoProgram{
		Name:    "ordeal",
		Dir:     tree,
		Package: "./cmd/ordeal",
		Version: revision,
		Cgo:     usesCgo(),
	}
	return map[string]servers.GoProgram{servers.Server: server}, nil
}

// usesCgo reports whether this program was built with cgo. A build with the same setting finds the
// dependencies in Go's cache.
func usesCgo() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "1"})
}

// alarms holds the store's last defenses against a change that lacks a version. Clients may never
// notice either condition: the cluster replaces a replica that differs, and a snapshot can take an
// old node past an entry at which it has stopped.
var alarms = map[string]*regexp.Regexp{
	"a replica differs from the majority": regexp.MustCompile(`\b` + journal.Inconsistent + `\b.* majority=`),
	"the versions cannot work together":   regexp.MustCompile(regexp.QuoteMeta(version.ErrIncompatible.Error() + ":")),
}

// Traits implements servers.Describer.
func (a adapter) Traits() servers.Traits {
	t := a.Adapter.Traits()
	t.Alarms = alarms
	return t
}

// Version implements servers.Inspector. Without another executable, it is that of this program.
func (a adapter) Version(s servers.Settings, built string) (string, error) {
	if s.Bin == "" {
		return cmp.Or(built, runs.Revision()), nil
	}
	return a.Adapter.Version(s, built)
}
