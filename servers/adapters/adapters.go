// Package adapters provides the adapters of the bundled systems, such as etcd, and of the systems
// that an ordeal.yaml describes. [Load] returns either kind.
//
// The bundled systems are described by such files too. Their packages, below internal, add in Go
// only what a file cannot express, such as the client of a protocol.
package adapters

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/internal/phrase"
	"ordeal/servers"
	"ordeal/servers/adapters/internal/etcd"
	"ordeal/servers/adapters/internal/httpkv"
	"ordeal/servers/adapters/internal/nats"
	"ordeal/servers/adapters/internal/redis"
	"ordeal/servers/adapters/internal/sqldb"
	"ordeal/servers/adapters/internal/tinykv"
	"ordeal/servers/adapters/internal/zookeeper"
	"ordeal/servers/adapters/spec"
)

// FileName is the name of the file that describes the system in a directory.
const FileName = "ordeal.yaml"

// IsDirectory reports whether the argument of `ordeal test` has the form of a path.
func IsDirectory(system string) bool {
	return strings.ContainsRune(system, os.PathSeparator) || system == "." || system == ".."
}

// SplitVersion splits the argument of `ordeal test` into the system and its version, which may be
// "". The path of a system may itself contain an @. Therefore the longest prefix that names an
// existing file is taken as the system, and only otherwise the text before the first @.
func SplitVersion(argument string) (system, version string) {
	if _, err := os.Stat(argument); err == nil {
		return argument, ""
	}
	for i := strings.LastIndex(argument, "@"); i > 0; i = strings.LastIndex(argument[:i], "@") {
		if _, err := os.Stat(argument[:i]); err == nil {
			return argument[:i], argument[i+1:]
		}
	}
	system, version, _ = strings.Cut(argument, "@")
	return system, version
}

// File returns the YAML file that the argument of `ordeal test` selects, or "". That is the
// argument itself if it ends in .yaml or .yml in any case, or FileName in the directory that it names.
// A bare name such as etcd is always a built-in system, even if such a directory exists.
func File(system string) string {
	if ext := strings.ToLower(filepath.Ext(system)); ext == ".yaml" || ext == ".yml" {
		return system
	}
	if !IsDirectory(system) {
		return ""
	}
	file := filepath.Join(system, FileName)
	if _, err := os.Stat(file); err != nil {
		return ""
	}
	return file
}

// bundled maps the names of the built-in systems to their adapters.
var bundled = map[string]func() servers.Adapter{
	"etcd":          etcd.New,
	"nats":          nats.New,
	"redis":         redis.New,
	"redis-cluster": redis.NewCluster,
	"zookeeper":     zookeeper.New,
	"postgres":      sqldb.NewPostgres,
}

// Bundled returns the names of the built-in systems in alphabetical order.
func Bundled() []string { return slices.Sorted(maps.Keys(bundled)) }

// protocols holds the clients that an ordeal.yaml can select.
var protocols = []spec.Protocol{
	etcd.Protocol, httpkv.Protocol, nats.Protocol, redis.Protocol, sqldb.Protocol, tinykv.Protocol,
	zookeeper.Protocol,
}

// Load returns the adapter of a bundled system or of a file. system has no version. A file can also select
// one of the extra protocols.
func Load(system string, extra ...spec.Protocol) (servers.Adapter, error) {
	if file := File(system); file != "" {
		return spec.Load(file, slices.Concat(protocols, extra)...)
	}
	newAdapter, ok := bundled[system]
	if !ok {
		valid := append(Bundled(), "ordeal")
		advice := "want " + strings.Join(valid, ", ") + ", a YAML file from `ordeal init`, or a directory, such as ./mine"
		return nil, fmt.Errorf("unknown system %q %s", system, phrase.SuggestOr(system, valid, advice))
	}
	return newAdapter(), nil
}
