package command

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
	"ordeal/internal/sandbox"
	"ordeal/servers"
	"ordeal/servers/internal/build"
	"ordeal/servers/internal/tuning"
	"ordeal/simproc/toolchain"
)

// source selects the server's executable. The zero value selects the adapter's default.
type source struct {
	// version is a version of the source code, as in GoProgram.Version.
	version string
	// bin is the path of an existing executable.
	bin string
	// allPrograms applies version to all programs that are built from directories, not only to the
	// server.
	allPrograms bool
	// built describes the version that was built, once the source has been fetched.
	built string
}

// fetch locates the system's executables, and fetches and builds them if necessary. With
// forSimulation, the results can run in both simulated and real time. A dry run builds nothing,
// unless it lists variants.
func (c *command) fetch(forSimulation bool) error {
	settings, err := c.fetchSource(&c.source, forSimulation)
	if err != nil {
		return err
	}
	c.Settings = settings
	if c.upgradeTo == "" {
		return nil
	}
	return c.fetchUpgrade(forSimulation)
}

// resolveVersion returns the version to pass to Builder.Programs. It makes the path of a checkout
// absolute, also in s.
//
// s.version may be "" or "latest" for the adapter's default, a path, or anything else that
// GoProgram.Version accepts. A release may omit its v, as in 3.5.4.
func (s *source) resolveVersion() (string, error) {
	if s.version == "" || s.version == "latest" {
		return "", nil
	}
	if build.IsPath(s.version) {
		path, err := filepath.Abs(s.version)
		if err != nil {
			return "", err
		}
		s.version = path
		return path, nil
	}
	// A commit may start with a digit too, but has no dot.
	startsWithDigit := '0' <= s.version[0] && s.version[0] <= '9'
	if startsWithDigit && strings.Contains(s.version, ".") {
		return "v" + s.version, nil
	}
	return s.version, nil
}

// fetchSource returns a copy of c.Settings with the executables and failpoints of a source. It
// replaces a branch in from with its commit, and makes the path of a checkout absolute.
func (c *command) fetchSource(from *source, forSimulation bool) (s servers.Settings, err error) {
	version, err := from.resolveVersion()
	if err != nil {
		return s, err
	}
	var programs map[string]servers.GoProgram
	if b, ok := c.Adapter.(servers.Builder); ok {
		programs, err = b.Programs(version)
	} else if from.version != "" {
		err = servers.ErrNoVersions
	}
	if err != nil {
		return s, err
	}

	paths := map[string]string{}
	if from.bin != "" {
		if from.version != "" {
			return s, errors.New("want a version or -bin, not both")
		}
		paths[servers.Server], err = filepath.Abs(from.bin)
		if err != nil {
			return s, err
		}
		if _, err := os.Stat(from.bin); err != nil {
			return s, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(programs)) {
		if paths[name] != "" {
			continue // -bin replaces the server, but not the other programs
		}
		p := programs[name]
		if from.allPrograms && p.Dir != "" {
			p.Version = version
		}
		p, err := build.Pin(p, c.status)
		if err != nil {
			return s, err
		}
		if name == servers.Server && version != "" && p.Version != version {
			from.version = p.Version
		}
		if name == servers.Server {
			from.built = p.Describe()
			p.RecordsBlocks = forSimulation
		}
		if c.DryRun && !c.listsVariants {
			paths[name] = build.Lookup(p, forSimulation)
			continue
		}
		paths[name], err = build.Cached(p, forSimulation, c.status)
		if err != nil {
			return s, err
		}
	}

	s = c.Settings
	s.Args = slices.Clone(s.Args)
	s.Failpoints = build.Failpoints(paths[servers.Server])
	// A dry run lists the faults that depend on failpoints even if the server has not been built.
	if _, ok := programs[servers.Server]; ok && paths[servers.Server] == "" {
		fmt.Fprintln(c.status, "crash/at requires gofail failpoints; add -v to build the server and look for them")
		s.Failpoints = []string{"unknown"}
	}
	s.Bin = paths[servers.Server]
	delete(paths, servers.Server)
	s.Programs = paths
	return s, nil
}

// inspect sets c.subject and the operations of the client. The programs must have been built.
func (c *command) inspect() (err error) {
	c.subject = runs.Subject{Name: cmp.Or(c.traits.Name, c.invocation.System), Version: c.built}
	a, ok := c.Adapter.(servers.Inspector)
	if !ok {
		if c.Settings.Bin == "" { // the server is usually part of this program
			c.subject.Version = runs.Revision()
		}
		return nil
	}
	c.subject.Version, err = a.Version(c.Settings, c.built)
	if err != nil {
		return err
	}
	c.Settings.Operations, err = a.Operations(c.Settings)
	return err
}

// builtVariable passes the results of build into the sandbox.
const builtVariable = "ORDEAL_BUILT"

// build builds all executables of the runs, and determines their settings.
func (c *command) build(d *cli.Command) error {
	// The sandbox may have no network, so it cannot repeat the build. These are the fields that a
	// build changes.
	results := []any{&c.Settings, &c.simulated, &c.guest, &c.version, &c.Upgrade, &c.upgradeTo, &c.subject, &c.base}
	if sandbox.Inside() {
		return json.Unmarshal([]byte(os.Getenv(builtVariable)), &results)
	}

	if err := c.buildOrFallBack(); err != nil {
		return err
	}
	if !c.DryRun {
		if err := c.inspect(); err != nil {
			return err
		}
		warnings := c.status
		if d.ReplayPath != "" {
			warnings = io.Discard // a replay varies no settings
		}
		if err := tuning.Tune(c.Adapter, &c.Settings, c.pins, warnings); err != nil {
			return err
		}
		if c.Upgrade != nil {
			if err := tuning.Tune(c.Adapter, &c.Upgrade.Settings, c.pins, warnings); err != nil {
				return err
			}
		}
	}
	if d.BaseRevision != "" {
		if err := c.buildBase(d.BaseRevision); err != nil {
			return err
		}
	}
	text, err := json.Marshal(results)
	if err != nil {
		return err
	}
	return os.Setenv(builtVariable, string(text))
}

// buildOrFallBack builds for the selected kind of time. If the user has left that open, it selects
// real time for a system that can be built only for that.
func (c *command) buildOrFallBack() error {
	if !c.simulated {
		return c.fetch(false /* forSimulation */)
	}
	simulationErr := c.buildForSimulation()
	if simulationErr == nil || !c.automatic {
		return simulationErr
	}
	if err := c.fetch(false /* forSimulation */); err != nil {
		return err
	}
	return c.useRealTime(simulationErr.Error(), true /* announce */)
}

// buildForSimulation builds the system and, except in a dry run, the guest.
func (c *command) buildForSimulation() (err error) {
	if err := c.fetch(true /* forSimulation */); err != nil {
		return err
	}
	if !c.DryRun {
		c.guest, err = c.buildGuest()
	}
	return err
}

// buildGuest builds the guest and returns its path.
func (c *command) buildGuest() (string, error) {
	locate := c.invocation.GuestDir
	// The user's settings are meant for another module. Neither a checkout's workspace nor a C compiler
	// may change the guest, or its runs would differ between machines.
	env := []string{toolchain.OwnGoFlags(), "GOWORK=off", "CGO_ENABLED=0"}
	if locate == nil {
		env = nil
		locate = build.MainDir
	}
	dir, err := locate()
	if err != nil {
		return "", err
	}
	return build.Guest(dir, env, c.status)
}
