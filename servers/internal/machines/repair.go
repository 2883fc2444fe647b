package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/damage"
	"ordeal/servers/internal/wait"
	"ordeal/simproc"
	"ordeal/world"
)

// A data fault damages a node's files or takes its disk away. A correct server may then refuse to
// start, so the fault cannot simply be healed by a restart. Instead, each affected node gets an
// operator: a goroutine that does what a human operator would. If the node stops serving, it uses
// the first of these repairs that the system supports:
//
//  1. Remove the member, and add an empty one.
//  2. Restart the node with an empty directory.
//  3. Undo the damage.

// repairState tracks a node from the loss of data until its repair.
type repairState struct {
	// impaired is set while the node may lack data that it has acknowledged. Only a replacement
	// clears it, because no probe shows that a server has noticed the loss and has caught up.
	impaired atomic.Bool
	// suspect is set while the node must be repaired if it stops serving.
	suspect atomic.Bool
	// lost is set while the node must be replaced. It prevents starts.
	lost atomic.Bool
	// removed is set from the node's removal from the cluster until it is added again. It prevents
	// starts too.
	removed atomic.Bool
	// operated is set once an operator watches the node.
	operated atomic.Bool

	// repairMu is held during a data fault or a repair, and guards the fields below.
	repairMu sync.Mutex
	// undo holds the functions that restore the damaged files, newest first.
	undo []func(refuses bool) error
	// attempts counts the attempts at the current replacement.
	attempts int
}

// tolerances returns the adapter's claims, or the zero value if it makes none.
func (s *processes) tolerances() servers.Tolerances {
	return servers.TraitsOf(s.cluster.cfg.Adapter).Tolerances
}

// Tolerates implements target.Processes.
func (s *processes) Tolerates(f target.DataFault) bool {
	switch f {
	case target.LoseDisk:
		_, ok := servers.As[servers.Members](s.cluster.cfg.Adapter)
		return ok
	case target.WipeInPlace:
		return s.tolerances().Wipe
	}
	return len(damage.Patterns(s.tolerances(), f)) > 0
}

// InjectDataFault implements target.Processes.
//
// A node that has lost its disk stays down until its operator replaces it. After the other faults,
// the node restarts immediately. description is "" if no eligible file has data.
func (s *processes) InjectDataFault(
	id world.NodeID, f target.DataFault, choice uint64,
) (description string, err error) {
	m := s.cluster.node(id)
	m.repairMu.Lock()
	defer m.repairMu.Unlock()
	if err := s.cluster.Members.checkReplicasIntact(); err != nil {
		return "", err
	}
	switch f {
	case target.LoseDisk:
		m.lost.Store(true)
		s.markSuspect(m)
		err = m.Kill()
		return "lost its disk", err
	case target.WipeInPlace:
		err = s.wipeInPlace(m)
		return "restarted with an empty directory", err
	}

	err = m.whileStopped(func() (err error) {
		var file string
		var undo func(bool) error
		choice += uint64(len(m.undo)) // a repeated fault hits other files
		description, file, undo, err = damage.File(s.tolerances(), m.Dir, f, choice)
		if description != "" {
			m.undo = slices.Insert(m.undo, 0, undo)
			m.log.NoteLoss(world.PartOfFile, description, file)
			m.expectExitsUntilWiped("damaged file")
			s.cluster.state.Damage.Store(true)
			s.markSuspect(m)
		}
		return err
	})
	return description, err
}

// wipeInPlace restarts a node with an empty directory under its old identity. The node is no longer
// suspect, because the system claims to recover from this by itself. m.repairMu must be held.
func (s *processes) wipeInPlace(m *Machine) error {
	s.cluster.state.Damage.Store(true)
	m.impaired.Store(true)
	m.suspect.Store(false)
	m.undo = nil
	m.log.NoteLoss(world.AllFiles, "wiped")
	return m.whileStopped(m.wipe)
}

// wipe deletes all data of the node, including its temporary directory, which the next start creates
// again. It must be called through whileStopped.
func (m *Machine) wipe() error {
	m.setCause(&m.untilWiped, "")
	m.setCause(&m.removal, "")
	m.setCause(&m.diskError, "")
	m.setCause(&m.failedSync, "")

	removeErr := errors.Join(os.RemoveAll(m.Dir), os.RemoveAll(m.Dir+simproc.TempSuffix))
	mkdirErr := os.Mkdir(m.Dir, 0o755)
	return errors.Join(removeErr, mkdirErr)
}

// whileStopped kills the node's process, changes its files and starts it, atomically with respect
// to other faults.
func (m *Machine) whileStopped(change func() error) error {
	m.powerMu.Lock()
	defer m.powerMu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.killLocked(); err != nil {
		return err
	}
	m.backend.Close() // otherwise a later power loss could revert the change
	m.lastExits.Store(nil)

	// The node is restarted even if the change has failed.
	changeErr := change()
	startErr := m.startLocked()
	return cmp.Or(changeErr, startErr)
}

// Impaired implements target.Processes.
func (s *processes) Impaired() []world.NodeID {
	return IDsOf(xslices.Filter(s.cluster.Stores(), func(m *Machine) bool {
		return m.impaired.Load() || m.CheckMember() != nil || s.cluster.resizer.isChanging(m)
	}))
}

// lacksData implements target.Traits.LacksData. Unlike Impaired, it omits a node that was wiped in
// place, from which the system claims to recover by itself.
func (s *Cluster) lacksData(id world.NodeID) bool {
	m := s.node(id)
	isSpare := !slices.Contains(s.Stores(), m)
	awaitsRepair := !isSpare && (m.suspect.Load() || m.lost.Load() || m.removed.Load())
	return awaitsRepair || m.CheckMember() != nil || s.resizer.isChanging(m)
}

// RepairStatus implements target.Processes.
//
// It describes the latest repair since the previous call, and the suspect nodes that keep exiting.
func (s *processes) RepairStatus() string {
	var all []string
	if repairs, last := s.operators.Take(); repairs > 0 {
		all = append(all, last)
	}
	for _, m := range s.cluster.Stores() {
		if e := m.Exits(); m.suspect.Load() && e.consecutive > 0 {
			all = append(all, fmt.Sprintf("%s %v", m.Name, e))
		}
	}
	return strings.Join(all, "; ")
}

const (
	// repairInterval is the interval at which an operator checks a suspect node.
	repairInterval = 300 * time.Millisecond
	// repairExits is the number of recent exits after which the node needs a repair.
	repairExits = 2
	// repairElections is the number of election times without serving after which it needs one.
	repairElections = 3
)

// markSuspect marks a node as impaired and suspect, and starts its operator. Repairs wait until all
// nodes that are not impaired serve, and are retried until the end of the run.
func (s *processes) markSuspect(m *Machine) {
	m.impaired.Store(true)
	m.suspect.Store(true)
	hasOperator := m.operated.Swap(true)
	if hasOperator {
		return
	}

	healthyAt := time.Now() // when the node last gave no reason for a repair
	// A repair could otherwise remove the last copy of some data.
	intactButDown := func(o *Machine) bool { return !o.impaired.Load() && o.CheckServing() != nil }
	s.operators.Repeat(func(ctx context.Context) string {
		if !wait.Sleep(ctx, repairInterval) {
			return ""
		}
		// The time that the node spends down because of another fault does not count.
		killed := !m.IsUp() && m.UnexpectedExit() == ""
		if !m.suspect.Load() || killed || m.CheckServing() == nil {
			healthyAt = time.Now()
		}
		stalled := time.Since(healthyAt) > repairElections*s.cluster.params.Election
		awaitsReplacement := m.lost.Load() || m.removed.Load()
		broken := awaitsReplacement || stalled || m.Exits().recent >= repairExits
		if !broken || !m.suspect.Load() || slices.ContainsFunc(s.cluster.Stores(), intactButDown) {
			return ""
		}

		method, err := s.repair(m)
		if err != nil {
			m.log.Note("repair: " + err.Error())
			return ""
		}
		m.log.NoteAction("repair: " + method)
		return m.Name + " " + method
	})
}

// removalAttemptsMax is the number of failed removals after which a node is repaired in another
// way, because a system need not be able to remove a member that is down.
const removalAttemptsMax = 3

// repair repairs a node in the best way that the system supports.
func (s *processes) repair(m *Machine) (method string, err error) {
	m.repairMu.Lock()
	defer m.repairMu.Unlock()
	if !m.suspect.Load() {
		return "was replaced meanwhile", nil
	}

	// Once the member has been removed, only adding it again can bring the node back.
	keepTrying := m.attempts < removalAttemptsMax || m.removed.Load()
	if s.Tolerates(target.LoseDisk) && keepTrying {
		m.attempts++
		m.lost.Store(true)
		killErr := m.Kill()
		replaceErr := s.cluster.Members.replace(m)
		return "was replaced by a new member", cmp.Or(killErr, replaceErr)
	}

	m.attempts = 0
	m.lost.Store(false) // its files are kept until the removal
	if s.Tolerates(target.WipeInPlace) {
		err = s.wipeInPlace(m)
		return "was wiped", err
	}

	m.suspect.Store(s.Tolerates(target.LoseDisk)) // a removal may yet take effect
	refuses := m.Exits().consecutive > 0
	err = m.whileStopped(func() (first error) {
		for _, undo := range m.undo {
			err := undo(refuses)
			first = cmp.Or(first, err)
		}
		m.undo = nil
		return first
	})
	return "got its files back", err
}
