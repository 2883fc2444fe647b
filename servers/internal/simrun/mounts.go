package simrun

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"

	"ordeal/servers"
	"ordeal/simproc"
	"ordeal/simproc/toolchain"
)

// With virtual paths, a run has the same trace for another user, with another checkout, host name and
// number of cores. These must still be equal:
//
//   - The versions of Ordeal and Go, and settings such as GOFLAGS, GOAMD64 and CGO_ENABLED. With cgo
//     or -race, that includes the C compiler and its libraries.
//   - The architecture, the page size, and the CPU features by which Go selects its code, such as
//     AES and AVX2.
//   - Other files that the program reads, such as certificates, time zones and MIME types, and
//     untracked files in the directories that it lists.
//   - Absolute paths in the user's flags, in ordeal.yaml, in go.mod and in symbolic links. A run with
//     -upgrade-to=DIR needs that flag again, with a checkout of the same name.
//   - Values that remain real, if the program prints them or acts on them: numeric IDs of users,
//     root's exemption from permissions, the modes of source files, inode numbers and resource limits.
//
// Each directory is a mount of its own, so filepath.Rel cannot lead from one to another.

// layout holds the virtual paths of a run, which are the same on all machines.
type layout struct {
	mounts simproc.Mounts
	// dir is the working directory of the run.
	dir string
	// guest and args are Executor.Program and Executor.Args.
	guest string
	args  []string
}

// mount returns the layout of the run in dir, and makes the paths in its plan virtual.
func (s *Executor) mount(dir string, p *runPlan) (l layout) {
	l.dir = l.mounts.Add(dir)
	for _, arg := range s.Args {
		if filepath.IsAbs(arg) { // the system's file, which may refer to others of its project
			l.mounts.Add(toolchain.CheckoutRoot(filepath.Dir(arg)))
		}
		l.args = append(l.args, l.mounts.Virtual(arg))
	}

	virtual := map[string]string{} // two versions may share an executable
	mountExecutable := func(path string) string {
		if virtual[path] == "" && filepath.IsAbs(path) {
			virtual[path] = l.mounts.AddFile(cmp.Or(s.Locations[path], path))
		}
		return cmp.Or(virtual[path], path)
	}
	mountVersion := func(settings *servers.Settings) {
		settings.Bin = mountExecutable(settings.Bin)
		settings.Programs = maps.Clone(settings.Programs)
		for _, name := range slices.Sorted(maps.Keys(settings.Programs)) {
			settings.Programs[name] = mountExecutable(settings.Programs[name])
		}
	}
	l.guest = mountExecutable(s.Program)
	mountVersion(&p.ServerSettings)
	if p.Upgrade != nil {
		mountVersion(&p.Upgrade.Settings)
	}
	return l
}
