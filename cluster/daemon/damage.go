package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ordeal/cluster"
	"ordeal/internal/engine"
)

// A node with a damaged data directory may have forgotten votes and acknowledged writes, so it
// must not rejoin the cluster. The remedy is the same for all files: a new node replaces it.

// errCorruptFile is wrapped by the error for one of the daemon's own files that cannot be decoded.
var errCorruptFile = errors.New("corrupt")

// RemedyIntro separates the description of a damaged directory from the remedy.
const RemedyIntro = ". Keep the directory until the cluster is healthy again. To replace the node, "

// explainDamage returns one line with the damaged file and the remedy if err is due to a damaged
// data directory. It returns other errors unchanged.
func (s *Settings) explainDamage(err error) error {
	if description, isDamage := engine.DescribeDamage(err); isDamage {
		return s.errDamaged(fmt.Sprintf("in %s, %s", filepath.Join(s.Data, cluster.EngineDir), description))
	}
	if errors.Is(err, errCorruptFile) {
		return s.errDamaged(err.Error())
	}
	return err
}

// errDamaged returns the error for a data directory with the described damage.
func (s *Settings) errDamaged(description string) error {
	return fmt.Errorf("the data directory of %s is damaged: %s%s%s",
		s.name(), description, RemedyIntro, s.replacement())
}

// replacement returns the instructions for replacing the node.
func (s *Settings) replacement() string {
	if s.Role == RolePD {
		return fmt.Sprintf("run `ordeal ctl remove-member %s`, "+
			"and start a member with -join, a new ID and an empty directory", s.name())
	}
	return fmt.Sprintf("start a store with a new ID and an empty directory, "+
		"wait until `ordeal ctl stores` lists it, and run `ordeal ctl decommission %d`", s.ID)
}

// checkEngineExists returns an error if the node has joined a cluster, but has no engine. The
// engine would take its directory for a new one.
func (s *Settings) checkEngineExists() error {
	found, err := readIdentity(s.Data)
	if err != nil || found.Version == 0 {
		return err
	}
	dir := filepath.Join(s.Data, cluster.EngineDir)
	files, err := os.ReadDir(dir)
	if len(files) == 0 && (err == nil || errors.Is(err, fs.ErrNotExist)) {
		return s.errDamaged(dir + " is missing or empty")
	}
	return err
}

// CheckDataDir returns an error if the node must not use its data directory. It changes nothing.
func (s *Settings) CheckDataDir() error { return s.explainDamage(checkDataDir(s.Data)) }
