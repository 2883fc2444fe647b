package machines

import (
	"context"
	"math/rand/v2"
	"syscall"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/servers"
	"ordeal/servers/internal/wait"
	"ordeal/simproc"
	"ordeal/world"
)

// Single file operations fail in a series of short attempts on each node. An attempt sets a trap for some
// types of operations. A server reads, creates and renames files mostly when it starts or works on a
// snapshot, so some attempts also restart the node or send it an admin command. The others meet the starts
// and the snapshots that other faults cause.

// failedOperations is the group of the trapPoints at which operations have failed.
const failedOperations = "errors of file operations"

const (
	// An attempt lasts for an election time divided by errorAttemptDivisor.
	errorAttemptDivisor = 2
	// Of errorProvocationOdds attempts, one restarts the node, and one sends an admin command.
	errorProvocationOdds = 3
	// Reads fail with odds of a power of two below 2^readOddsBits, because files differ widely in length.
	readOddsBits = 5
	// errorExitsMax is the number of consecutive exits after which a node gets no errors until it serves.
	// It is well below crashLoopExits.
	errorExitsMax = 3
	// A power loss follows one in errorPowerLossOdds errors of changes. It shows whether the node has
	// relied on the change.
	errorPowerLossOdds = 2
	// survivalMin and the election time bound the time for which a process runs on after an error.
	survivalMin = 20 * time.Millisecond
)

// errnoNames holds the names of the injected errors.
var errnoNames = map[syscall.Errno]string{syscall.EIO: "EIO", syscall.ENOSPC: "ENOSPC"}

// StartFileErrors implements target.FileErrors.
func (s disks) StartFileErrors(ids []world.NodeID) (stop func() (failed uint64, last string)) {
	group := s.cluster.crashes.Group()
	for _, m := range xslices.Map(ids, s.cluster.node) {
		group.Repeat(func(ctx context.Context) string { return attemptFileError(ctx, m) })
	}
	return group.End
}

// attemptFileError makes at most one file operation of a node fail, and describes it.
func attemptFileError(ctx context.Context, m *Machine) (description string) {
	length := m.cluster.params.Election / errorAttemptDivisor
	isSpared := m.Exits().consecutive >= errorExitsMax || m.cluster.lacksData(world.NodeID(m.ID))
	if isSpared || !m.hasErrorTrap.CompareAndSwap(false, true) {
		wait.Sleep(ctx, length)
		return ""
	}
	defer m.hasErrorTrap.Store(false)

	attempt, end := context.WithTimeout(ctx, length)
	defer end()
	provocation := rand.IntN(errorProvocationOdds)
	// A restart at the very start of the faults would find no data to read.
	restarts := provocation == 0 && wait.Sleep(ctx, length/2) && m.served.Load()
	trap := randomErrorTrap(m, restarts)
	failed := make(chan string, 1)
	onError := func(location string) {
		description := errnoNames[trap.Errno] + " " + location
		m.cluster.crashes.points.add(failedOperations, location)
		noteFileError(m, description)
		failed <- description + " on " + m.Name
		end()
	}

	m.backend.SetErrorTrap(trap, onError)
	if restarts {
		restartForFileError(m, false /* powerLoss */)
	} else if provocation == 1 {
		runRandomCommand(attempt, m)
	}
	<-attempt.Done()
	m.backend.SetErrorTrap(simproc.ErrorTrap{}, onError)
	if len(failed) == 0 {
		return ""
	}
	followFileError(ctx, m, trap.Ops&simproc.Reads == 0 && rand.IntN(errorPowerLossOdds) == 0)
	return <-failed
}

// randomErrorTrap returns a trap that prefers rare operations. forStart is set if the node is about to start.
func randomErrorTrap(m *Machine, forStart bool) simproc.ErrorTrap {
	newTrap := func(errno syscall.Errno, ops simproc.FileOps, odds uint64, interval time.Duration) simproc.ErrorTrap {
		return simproc.ErrorTrap{Trap: simproc.Trap{Ops: ops, Odds: odds, Interval: interval}, Errno: errno}
	}
	anyOperation := newTrap(syscall.EIO, simproc.AllFileOps|simproc.Openings, trapOdds, rareInterval)
	allocation := newTrap(syscall.ENOSPC, simproc.Creations|simproc.Writes, trapOdds, rareInterval)
	// The appends to a log are routine, but their errors matter too.
	routine := newTrap(syscall.EIO, simproc.Writes|simproc.Syncs, trapOdds, 0 /* interval */)
	read := newTrap(syscall.EIO, simproc.Reads, 1<<rand.IntN(readOddsBits), 0 /* interval */)

	choices := []simproc.ErrorTrap{anyOperation, anyOperation, allocation, read, read, read, read}
	if !forStart {
		choices = append(choices, routine)
	}
	trap := choices[rand.IntN(len(choices))]
	trap.Dir = m.Dir
	if rand.IntN(newPointOdds) == 0 {
		trap.Skip = m.cluster.crashes.points.known(failedOperations)
	}
	return trap
}

// runRandomCommand sends an admin command to a store, if the system has any.
func runRandomCommand(ctx context.Context, m *Machine) {
	admin, ok := servers.As[servers.Maintenance](m.cluster.cfg.Adapter)
	if !ok || m.Role != target.RoleStore {
		return
	}
	if names := admin.AdminCommands(); len(names) > 0 {
		_ = runAdminCommand(ctx, m, admin, names[rand.IntN(len(names))]) // the error makes the command fail
	}
}

// noteFileError records that a file operation of the current process has failed. From now on, that explains
// an exit of the process, or that it does not serve. It must not acquire m.mu, which is held during a start.
func noteFileError(m *Machine, description string) {
	m.causesMu.Lock()
	defer m.causesMu.Unlock()
	m.log.NoteError(description)
	m.diskError = diskErrorCause
	m.diskFails = true
	m.survived = true
	m.hadFileError = true
	m.noteSurvivor(true /* isSurvivor */)
}

// followFileError gives the process time to act on an error, and restarts it if it has exited or the power
// must fail. It otherwise keeps running, with whatever the error has left in its memory.
func followFileError(ctx context.Context, m *Machine, powerLoss bool) {
	survival := m.cluster.params.Election
	if powerLoss { // a later sync could repair the damage
		survival = logUniform(min(survivalMin, survival), survival)
	}
	for end := time.Now().Add(survival); m.IsUp() && time.Now().Before(end); {
		if !wait.Sleep(ctx, survivalMin) {
			break
		}
	}

	m.causesMu.Lock()
	isSameProcess := m.hadFileError
	m.causesMu.Unlock()
	if !m.IsUp() {
		if m.UnexpectedExit() != "" {
			_ = m.Start() // healing restarts the node and reports any error
		}
	} else if isSameProcess && powerLoss {
		restartForFileError(m, powerLoss)
	}
}

// restartForFileError restarts a node, unless another fault has stopped or paused it.
func restartForFileError(m *Machine, powerLoss bool) {
	if !m.IsUp() || m.paused.Load() {
		return
	}
	if err := m.crashAndRestart(target.StopAtFileError, powerLoss); err != nil {
		m.log.Note(err.Error()) // healing restarts the node and reports any error
	}
}
