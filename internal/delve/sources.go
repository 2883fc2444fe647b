package delve

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// sourcePrefixes returns the keys of p.SourceDirs. Each precedes those with which it begins.
func (p Process) sourcePrefixes() []string {
	prefixes := slices.Sorted(maps.Keys(p.SourceDirs))
	slices.Reverse(prefixes)
	return prefixes
}

// sourcePath returns the path of a source file, given its name in the executable.
func (p Process) sourcePath(name string) string {
	for prefix := name; !filepath.IsAbs(name) && prefix != ""; {
		prefix = prefix[:max(0, strings.LastIndex(prefix, "/"))]
		if dir, found := p.SourceDirs[prefix]; found {
			return filepath.Join(dir, name[len(prefix):])
		}
	}
	return name
}
