package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"ordeal/cluster"
	"ordeal/internal/kv/engine"
	"ordeal/raft/watermark"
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

const (
	// outdatedFile marks a data directory that lacks writes which its node has acknowledged.
	// Without the mark, the node could rejoin while the nodes that know of the loss are down.
	outdatedFile = "outdated.json"
	// useAnywayFile is the name that an operator gives outdatedFile to accept the loss.
	useAnywayFile = "use-anyway"
)

// applyUseAnyway makes the other nodes accept the data directory if it has useAnywayFile. It
// removes the file, so that they notice a later loss.
func (s *Settings) applyUseAnyway() error {
	path := filepath.Join(s.Data, useAnywayFile)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	disk := engine.NewDirDisk(filepath.Join(s.Data, cluster.EngineDir))
	eng, err := disk.Open()
	if err != nil {
		return err
	}
	overrideErr := watermark.Override(eng)
	syncErr := disk.Sync()
	closeErr := disk.Close()
	if err := errors.Join(overrideErr, syncErr, closeErr, s.markOriginal()); err != nil {
		return fmt.Errorf("apply %s: %w", path, err)
	}
	return os.Remove(path)
}

// explainStop records the error that stops the node if it is cluster.ErrOutdated, and adds the
// remedy. It returns other errors unchanged.
func (s *Settings) explainStop(err error) error {
	if !errors.Is(err, cluster.ErrOutdated) {
		return err
	}
	markErr := writeAtomic(filepath.Join(s.Data, outdatedFile), err.Error())
	return errors.Join(s.errOutdated(err.Error()), markErr)
}

// checkNotOutdated returns an error if the data directory was found to be outdated.
func (s *Settings) checkNotOutdated() error {
	var evidence string
	err := readJSON(filepath.Join(s.Data, outdatedFile), &evidence)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return err
	}
	return s.errOutdated(evidence)
}

// errOutdated returns the error for an outdated data directory.
func (s *Settings) errOutdated(evidence string) error {
	replacement := s.replacement()
	if s.Role == RolePD {
		replacement += ". If the other members are no majority, rebuild PD as `ordeal ctl -at=STORE doctor` advises"
	}
	return fmt.Errorf("data directory %s is an older copy, or its disk has lost writes, so %s must not rejoin "+
		"the cluster (%s). Start the node with its latest directory. If that is lost, %s. "+
		"Only if the other replicas are lost too, rename its file %s to %s, and start it again",
		s.Data, s.name(), evidence, replacement, outdatedFile, useAnywayFile)
}
