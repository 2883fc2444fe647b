package daemon

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"ordeal/cluster"
)

// outdatedFile marks a data directory that lacks writes which its node has acknowledged. Only a
// leader that received those acknowledgments notices the loss. Without the mark, the node could
// rejoin after the next election, and vote for a leader that lacks committed writes.
const outdatedFile = "outdated.json"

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
	return fmt.Errorf("data directory %s is an older copy, or its disk has lost writes, so %s must not rejoin "+
		"the cluster (%s). Start the node with its latest directory. If that is lost, %s. "+
		"Only if the other replicas are lost too, delete %s to use this directory anyway",
		s.Data, s.name(), evidence, s.replacement(), filepath.Join(s.Data, outdatedFile))
}
