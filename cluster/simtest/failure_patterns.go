package simtest

import (
	"strings"

	"ordeal/checker"
)

// Other packages say in words why a cluster does not recover, or what a client saw. These are the checks that they stand for.
var (
	checkBatches = phaseCheck("torn batch (read skew)", "store (reads)", "system/store/read.go:answerRead",
		"What is written at one moment is seen whole or not at all.")
	checkOneMoment = phaseCheck("a read of several keys sees a region at two moments", "scans and batches (client and store)",
		"system/kvclient/batch.go:BatchGet", "What a read of several keys sees in one region is of one moment.")
	checkJointEnds = phaseCheck("a region stays in its joint configuration", inMembers, "raft/confchange.go:ApplyConfChange",
		"The leader ends a joint configuration.")
	checkLogOnDisk = phaseCheck("a store does not start: its log is damaged", "raft log", "raft/log.go:loadLog", "The log on a disk has no gaps.")
	checkCatchUp   = phaseCheck("a replica does not catch up", inReplicas, "system/store/snapsend.go:pump",
		"Every replica catches up, by the log or a snapshot.")
)

// causes are found in a failure by their words. The first that fits counts.
var causes = []struct {
	words string
	check *check
}{
	{"torn batch", checkBatches},
	{"saw one region at two moments", checkOneMoment},
	{"is reported as not executed, and has deleted", phaseCheck("a deletion takes effect in part though reported as not executed",
		"client", "system/kvclient/batch.go:DeleteRange", "What is reported as not executed has changed nothing.").countedAs(checkAttempts)},
	{"stays in its joint configuration", checkJointEnds},
	{"log on disk", checkLogOnDisk},
	{"not split into", phaseCheck("the cluster does not start", "store (requests to the placement driver)", "system/store/pd_client.go:register",
		"A cluster starts, whatever answers get lost.").countedAs(checkCatchUp)},
	{"is about to be merged", phaseCheck("a merge does not end", "merge", "system/store/merge_drive.go:advance",
		"A merge that was prepared is committed or rolled back soon.").countedAs(checkCatchUp)},
	{"merging since", phaseCheck("a region takes no requests: it stays frozen for a merge", "merge", "system/store/merge_drive.go:advance",
		"A merge that was prepared is committed or rolled back soon.").countedAs(checkServes)},
	{"quarantined peer", phaseCheck("a damaged replica is not replaced", "store (damaged disks)", "system/store/quarantine.go:requestRemoval",
		"A replica that is quarantined is replaced.").countedAs(checkCatchUp)},
	{"has an empty peer", phaseCheck("a replica gets no data", inReplicas, "system/store/snapsend.go:pump",
		"A new replica gets a snapshot.").countedAs(checkCatchUp)},
	{"which was told to leave", phaseCheck("the removal of a store does not end", inPDPolicy, "pd/store_state.go:removeStore",
		"A store stays offline until its peers have moved, and then becomes a tombstone.").countedAs(checkCatchUp)},
	{"has not noticed the damage", phaseCheck("a store does not notice damage on its disk", "store (damaged disks)",
		"internal/engine/wal/recover.go:read", "A store notices a damaged block or log record when it reads it.").countedAs(checkCatchUp)},
	{"lags behind", checkCatchUp},
	{"have not applied alike", checkCatchUp},
	{"has not the replicas", phaseCheck("a region does not get its replicas back", inReplicas, "system/store/snapsend.go:pump",
		"A region has all its replicas again soon after a fault.").countedAs(checkCatchUp)},
	{"has no leader", phaseCheck("a region has no leader after everything was healed", "raft", "raft/group.go:Step",
		"A region whose peers can reach each other elects a leader.").countedAs(checkCatchUp)},
	{"does not take", checkServes},
	{"the placement driver", checkPDIdle},
}

// noPanic is the promise that a panic breaks. It is looked after at every event.
var noPanic = checker.Property{Title: "panic", Component: "all of it", Text: "No node panics, whatever strikes it."}

// explainFailure says what a failure that comes as words is about. It is harness.More.Explain.
func explainFailure(v *checker.Violation, stack []string) {
	if len(stack) > 0 {
		v.File = panicPlace(stack)
		v.Component, v.Promise = componentOf(v.File), noPanic.Text
		if !strings.HasPrefix(stack[0], "system/") && !strings.HasPrefix(stack[0], "pd/") {
			v.Symptom = checker.LostData // Raft and the engine panic when they miss what they have written
		}
		return
	}
	for _, c := range causes {
		if strings.Contains(v.Message, c.words) {
			if v.Of(c.check.Property); c.check == checkBatches || c.check == checkOneMoment {
				v.Anomaly = checkBatches.Title
			}
			return
		}
	}
	v.Symptom = checker.WrongState
}
