package simrun

import (
	"os"
	"path/filepath"
	"slices"

	"ordeal/harness/runs"
	"ordeal/servers/internal/build"
)

// blocksFile is the file in the working directory of a simulated run in which all processes of the
// server record the blocks that they enter. They map it into memory, so a crash loses nothing.
const blocksFile = "blocks"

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
func (s *Executor) addCoverage(dir string, r *runs.Summary) error {
	if len(s.Blocks) == 0 {
		return nil
	}
	entered, err := os.ReadFile(filepath.Join(dir, blocksFile))
	if err != nil {
		return err
	}
	r.Coverage = runs.Coverage{Runs: 1, Blocks: slices.Clone(s.Blocks)}
	for i := range r.Coverage.Blocks {
		r.Coverage.Blocks[i].Runs = int(entered[i])
	}
	return nil
}
