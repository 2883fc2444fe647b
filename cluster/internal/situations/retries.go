package situations

import (
	"fmt"
	"strings"
	"time"

	"ordeal/internal/event"
	"ordeal/internal/proto/wire"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// The first retry of an operation is common. Its state is often reset correctly only by accident, so
// the second and the third consecutive failure count as situations.
const (
	failuresMin = 2
	failuresMax = 3
)

// task is an operation that is attempted until it succeeds.
type task struct {
	operation string
	// subject is a region or, for a request to PD, the store that sends it.
	subject uint64
}

// streak is a series of attempts at a task without a success.
type streak struct {
	// failures counts the attempts that a later one has followed.
	failures int
	// since is the start of the latest attempt.
	since world.Time
}

// Retries counts the second and third consecutive failures of each operation, by names such as
// "snapshot/3". An attempt has failed once the next one begins.
type Retries struct {
	// Counts holds the counts, even those of 0, for each operation that was attempted.
	Counts map[string]uint64

	now func() world.Time
	// gapMin is the least time between two attempts that count separately.
	gapMin time.Duration
	// streaks holds the tasks that have not succeeded.
	streaks map[task]streak
	// attempted holds the operations that have entries in Counts.
	attempted map[string]bool
}

// WatchRetries counts the failures of the stores and PD members that publish on the given buses.
// Attempts within gapMin count as one, because they are concurrent or were refused at once.
func WatchRetries(stores *event.Bus, pds *pd.Events, now func() world.Time, gapMin time.Duration) *Retries {
	r := &Retries{
		Counts:    map[string]uint64{},
		now:       now,
		gapMin:    gapMin,
		streaks:   map[task]streak{},
		attempted: map[string]bool{},
	}
	r.watchGroups(stores)
	r.watchRanges(stores)
	r.watchPD(stores, pds)
	return r
}

// watchGroups watches the operations of a Raft group.
func (r *Retries) watchGroups(bus *event.Bus) {
	event.On(&bus.StreamOpened, func(e event.SnapshotStream) { r.attempt("snapshot", e.Region) })
	event.On(&bus.SnapshotApplied, func(e event.SnapshotApplied) { r.succeed("snapshot", e.Region.GetId()) })

	// A peer publishes Campaigned whenever its hard state changes while it has its own vote.
	terms := map[uint64]uint64{}
	event.On(&bus.Campaigned, func(e event.Campaigned) {
		if e.Term > terms[e.Region] {
			terms[e.Region] = e.Term
			r.attempt("election", e.Region)
		}
	})
	event.On(&bus.LeaderTransferStarted, func(e event.LeaderTransferStarted) { r.attempt("transfer", e.Region) })
	event.On(&bus.Elected, func(e event.Elected) {
		r.succeed("election", e.Region)
		r.succeed("transfer", e.Region)
	})

	event.On(&bus.WriteReplied, func(e event.WriteReplied) {
		switch {
		case e.RegionError == nil:
			r.succeed("write", e.Region)
		case e.RegionError.GetUndeterminedResult() != nil:
			r.attempt("write", e.Region)
		}
	})
	event.On(&bus.RequestFailed, func(e event.RequestFailed) {
		if notReady := e.Error.GetReadIndexNotReady(); notReady != nil {
			r.attempt("read-index", notReady.GetRegionId())
		}
	})
	event.On(&bus.ReadConfirmed, func(e event.ReadConfirmed) { r.succeed("read-index", e.Region) })
}

// watchRanges watches splits and merges.
func (r *Retries) watchRanges(bus *event.Bus) {
	event.On(&bus.SplitIDsRequested, func(e event.SplitIDsRequested) { r.attempt("split", e.Region.GetId()) })
	event.On(&bus.Split, func(e event.Split) { r.succeed("split", e.Region.GetId()) })

	event.On(&bus.Proposed, func(e event.Proposed) {
		switch {
		case e.Command.GetPrepareMerge() != nil:
			r.attempt("merge", e.Region.GetId())
		case e.Command.GetCommitMerge() != nil:
			r.attempt("merge-commit", e.Command.GetCommitMerge().GetSource().GetId())
		case e.Command.GetRollbackMerge() != nil:
			r.attempt("merge-rollback", e.Region.GetId())
		}
	})
	event.On(&bus.MergeRolledBack, func(e event.MergeRolledBack) {
		r.succeed("merge-commit", e.Region.GetId())
		r.succeed("merge-rollback", e.Region.GetId())
	})
	event.On(&bus.MergeCommitted, func(e event.MergeCommitted) {
		r.succeed("merge", e.Source.GetId())
		r.succeed("merge-commit", e.Source.GetId())
	})
}

// watchPD watches PD's operators, and each kind of request from a store to PD.
func (r *Retries) watchPD(stores *event.Bus, pds *pd.Events) {
	event.On(&pds.OperatorStarted, func(e pd.OperatorStarted) { r.attempt("operator", e.Operator.Region) })
	event.On(&pds.OperatorEnded, func(e pd.OperatorEnded) {
		if e.Outcome == schedule.OutcomeFinished {
			r.succeed("operator", e.Operator.Region)
		}
	})

	operation := func(body string) string { return "pd-" + strings.ReplaceAll(body, "_", "-") }
	event.On(&stores.PDRequestSent, func(e event.PDRequestSent) {
		r.attempt(operation(wire.BodyName(e.Request)), uint64(e.Store))
	})
	event.On(&stores.PacketReceived, func(e event.PacketReceived) {
		if resp := e.Packet.GetPd(); resp.GetId() != 0 {
			r.succeed(operation(wire.BodyName(resp)), uint64(e.Store))
		}
	})
}

// attempt records the start of an attempt.
func (r *Retries) attempt(operation string, subject uint64) {
	if !r.attempted[operation] {
		r.attempted[operation] = true
		for failures := failuresMin; failures <= failuresMax; failures++ {
			r.Counts[failureName(operation, failures)] = 0
		}
	}

	t := task{operation: operation, subject: subject}
	s, isRetry := r.streaks[t]
	if isRetry {
		if r.now().Sub(s.since) < r.gapMin {
			return
		}
		s.failures++
		if s.failures >= failuresMin && s.failures <= failuresMax {
			r.Counts[failureName(operation, s.failures)]++
		}
	}
	s.since = r.now()
	r.streaks[t] = s
}

// succeed ends the streak of a task, if it has one.
func (r *Retries) succeed(operation string, subject uint64) {
	delete(r.streaks, task{operation: operation, subject: subject})
}

// failureName returns the key of Retries.Counts for a number of consecutive failures.
func failureName(operation string, failures int) string { return fmt.Sprint(operation, "/", failures) }
