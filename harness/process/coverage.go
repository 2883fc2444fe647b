package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"ordeal/harness"
	"ordeal/harness/internal/build"
)

// blocksFile is the file in the working directory of a simulated run in which all processes of the
// server record the blocks that they enter. They map it into memory, so a crash loses nothing.
const blocksFile = "blocks"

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

// createBlocksFile creates an empty blocksFile in a run's directory, and returns its path.
func createBlocksFile(dir string) (string, error) {
	path := filepath.Join(dir, blocksFile)
	if err := os.WriteFile(path, nil, 0o644); err != nil {
		return "", err
	}
	return path, os.Truncate(path, build.BlocksMax)
}

// addCoverage adds the contents of the blocksFile in a run's directory to its summary, if -cover is
// set.
func (s *simulator) addCoverage(dir string, r *harness.Summary) error {
	if len(s.blocks) == 0 {
		return nil
	}
	entered, err := os.ReadFile(filepath.Join(dir, blocksFile))
	if err != nil {
		return err
	}
	r.Coverage = harness.Coverage{Runs: 1, Blocks: slices.Clone(s.blocks)}
	for i := range r.Coverage.Blocks {
		r.Coverage.Blocks[i].Runs = int(entered[i])
	}
	return nil
}
