package command

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/harness/search"
	"ordeal/internal/sandbox"
	"ordeal/internal/secret"
	"ordeal/servers"
	"ordeal/servers/internal/build"
	"ordeal/servers/internal/machines"
	"ordeal/servers/internal/simrun"
	"ordeal/servers/internal/tuning"
	"ordeal/simproc/toolchain"
)

// buildSetup holds the fields of a command on which its runs depend, apart from their
// configurations. It is stored as JSON in runs.Build.Setup.
type buildSetup struct {
	Settings  servers.Settings
	Upgrade   *machines.Upgrade `json:",omitempty"`
	Simulated bool
	Guest     string
	GuestArgs []string
	FileText  string `json:",omitempty"`
	Nodes     int
	Timeout   time.Duration
}

// describeBuild returns the files and settings that are needed to repeat a run of the command
// later.
func (c *command) describeBuild() runs.Build {
	b := runs.Build{Terms: c.describeTerms()}
	add := func(path string, needed bool) {
		// A system may be installed in a directory, or have no executable of its own.
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			b.Files = append(b.Files, runs.BuildFile{Path: path, Needed: needed})
		}
	}
	addAll := func(s servers.Settings) {
		add(s.Bin, true /* needed */)
		for _, name := range slices.Sorted(maps.Keys(s.Programs)) {
			add(s.Programs[name], true /* needed */)
		}
	}
	addAll(c.Settings)
	if c.Upgrade != nil {
		addAll(c.Upgrade.Settings)
	}
	ofSystem := len(b.Files)
	if c.simulated {
		add(c.guest, true /* needed */)
	}
	add(search.OwnExecutable(), false /* needed */)
	if c.invocation.File != "" {
		// A summary may be posted, and a hash of the whole text could confirm a guess at a password.
		public := secret.WithoutCredentials(secret.Text(c.invocation.FileText))
		hash := fmt.Sprintf("%.8x", sha256.Sum256([]byte(public)))
		b.Files = append(b.Files, runs.BuildFile{Path: c.invocation.File, Hash: hash})
	}
	for i := ofSystem; i < len(b.Files); i++ {
		b.Files[i].OfTest = c.invocation.File != "" // otherwise this program configures the system
	}

	b.Setup, _ = json.Marshal(buildSetup{ // cannot fail
		Settings:  c.Settings,
		Upgrade:   c.Upgrade,
		Simulated: c.simulated,
		Guest:     c.guest,
		GuestArgs: c.invocation.GuestArgs,
		FileText:  c.invocation.FileText,
		Nodes:     c.Nodes,
		Timeout:   c.Timeout,
	})
	return b
}

// openBuild returns an executor for a build that describeBuild has described. paths maps the
// recorded path of each file to its kept copy.
func (c *command) openBuild(box *sandbox.Sandbox, b runs.Build, paths map[string]string) (runs.Executor, error) {
	if len(b.Setup) == 0 {
		return nil, fmt.Errorf("the directory of its run has no %s", runs.PrivateFile)
	}
	var setup buildSetup
	if err := json.Unmarshal(b.Setup, &setup); err != nil {
		return nil, err
	}
	if setup.Simulated != c.simulated {
		return nil, fmt.Errorf("it needs -simulated=%t", setup.Simulated)
	}
	// The secrets of that time may differ from the current ones.
	if setup.FileText != c.invocation.FileText {
		_ = secret.Resolve(setup.FileText) // a comment may name an unset variable; the guest reports any other
		secret.AddCredentials(setup.FileText)
	}
	if err := tuning.ProtectSecrets(setup.Settings); err != nil {
		return nil, err
	}
	old := *c
	old.Settings = setup.Settings
	old.Upgrade = setup.Upgrade
	old.guest = setup.Guest
	old.invocation.GuestArgs = setup.GuestArgs
	old.invocation.FileText = setup.FileText
	old.Nodes = setup.Nodes
	old.Timeout = setup.Timeout
	old.blocks = nil
	if c.simulated {
		executor := old.newSimulator(box)
		executor.Locations = paths
		return executor, nil
	}

	relocate(&old.Settings, paths)
	if old.Upgrade != nil {
		relocate(&old.Upgrade.Settings, paths)
	}
	return realExecutor{command: &old, box: box}, nil
}

// relocate replaces the path of each executable by that of its kept copy, if paths has one.
func relocate(s *servers.Settings, paths map[string]string) {
	s.Bin = cmp.Or(paths[s.Bin], s.Bin)
	for name, path := range s.Programs {
		s.Programs[name] = cmp.Or(paths[path], path)
	}
}

// newSimulator returns the executor of the command's runs in simulated time.
func (c *command) newSimulator(box *sandbox.Sandbox) *simrun.Executor {
	return &simrun.Executor{
		Config:   c.Config,
		Sandbox:  box,
		Program:  c.guest,
		Args:     c.invocation.GuestArgs,
		FileText: c.invocation.FileText,
		Blocks:   c.blocks,
	}
}

// buildBase builds the revision of -base, and sets c.base. The version under test must have been
// built.
//
// A pull request may add the server or repair its build, so a base that exists but cannot be built
// yields only a warning. All failures then count as new.
func (c *command) buildBase(revision string) error {
	settings, err := c.buildRevision(revision)
	switch {
	case errors.Is(err, servers.ErrNoVersions) || errors.Is(err, toolchain.ErrUnknownRevision):
		return fmt.Errorf("-base=%s: %w", revision, err)
	case err != nil:
		fmt.Fprintf(c.status, "warning: all failures count as new, because -base=%s is unusable: %v\n", revision, err)
	default:
		c.base = settings
	}
	return nil
}

// buildRevision builds all programs as of a revision, and returns their settings.
func (c *command) buildRevision(revision string) (*servers.Settings, error) {
	from := source{version: revision, allPrograms: true}
	other := *c
	other.source = from
	other.Upgrade = nil
	settings, err := other.fetchSource(&from, c.simulated)
	if err != nil {
		return nil, err
	}
	other.Settings = settings
	if err := other.inspect(); err != nil {
		return nil, err
	}
	if err := tuning.Tune(other.Adapter, &other.Settings, other.pins, other.status); err != nil {
		return nil, err
	}
	return &other.Settings, nil
}

// baseExecutor returns the executor for the revision of -base. The check of the setup must be over.
func (c *command) baseExecutor(box *sandbox.Sandbox) runs.Executor {
	base := *c
	base.Settings = *c.base
	base.Settings.Simulated = c.simulated
	base.blocks = nil
	if c.simulated {
		return base.newSimulator(box)
	}
	return realExecutor{command: &base, box: box}
}

// loadBlocks sets c.blocks if -cover is set. The server must have been built.
func (c *command) loadBlocks() (err error) {
	if !c.cover {
		return nil
	}
	c.blocks, err = build.Blocks(c.Settings.Bin)
	if err != nil {
		return fmt.Errorf("-cover: read the server's blocks: %w", err)
	}
	if len(c.blocks) == 0 {
		return errors.New("-cover: the server is not instrumented: let Ordeal build it from its Go source, with " +
			"`build` in ordeal.yaml and without -bin; for Ordeal's own store, use `ordeal run -cover`")
	}
	return nil
}
