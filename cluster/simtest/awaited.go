package simtest

import (
	"slices"

	"ordeal/nemesis"
)

// awaitedStates lists the coverage states that random conditional faults wait for, with the fault
// families that can cause those states. In each state, an operation is in progress that a fault may
// break. Handwritten schedules may name any declared state. A state that is listed twice is chosen
// twice as often.
//
// PD reserves IDs and timestamps constantly. A fault that waits for pd-reserved therefore always
// triggers, and it does so at a critical moment.
var awaitedStates = append(slices.Repeat([]nemesis.TriggerState{{State: "pd-reserved"}}, 8), []nemesis.TriggerState{
	{State: "merging", By: "merge"},
	{State: "merging", By: "merge"},
	{State: "merging", By: "merge"},
	{State: "merging", By: "merge"},
	{State: "merging", By: "merge"},
	{State: "merging", By: "merge"},
	{State: "merge-catching-up", By: "merge"},
	{State: "merge-committed", By: "merge"},
	{State: "merge-rolled-back", By: "merge"},
	{State: "elected-while-merging", By: "deposed-leader"},
	{State: "snapshot-sending", By: "replace"},
	{State: "snapshot-receiving", By: "replace"},
	{State: "snapshot-receiving", By: "learner"},
	{State: "snapshot-over-data", By: "snapshot-crash"},
	{State: "snapshot-of-old-range", By: "replace"},
	{State: "peer-by-message", By: "conf-change"},
	{State: "split", By: "split"},
	{State: "child-before-split", By: "delay-messages snapshot"},
	{State: "vote-before-split", By: "split"},
	{State: "joint", By: "joint"},
	{State: "joint", By: "replace"},
	{State: "conf-change-inherited", By: "replace"},
	{State: "leader-removed", By: "conf-change"},
	{State: "second-voter-removing", By: "conf-change shrink"},
	{State: "second-voter-removing", By: "conf-change shrink"},
	{State: "second-voter-removed", By: "conf-change shrink"},
	{State: "second-voter-removed", By: "conf-change shrink"},
	{State: "removal-unsynced", By: "delay-messages removal"},
	{State: "removal-unsynced", By: "delay-messages removal"},
	{State: "response-unsynced"},
	{State: "vote-unsynced", By: "transfer-leader"},
	{State: "leader-deposed", By: "transfer-leader"},
	{State: "deposed-with-tail", By: "partition"},
	{State: "log-conflict", By: "partition"},
	{State: "log-truncated-early", By: "kill"},
	{State: "read-before-own-term", By: "transfer-leader"},
	{State: "lease-revoked", By: "transfer-leader"},
	{State: "vote-withheld", By: "kill"},
	{State: "hibernating"},
	{State: "woken-by-store-timeout", By: "kill"},
	{State: "woken-by-restart", By: "kill"},
	{State: "quarantined", By: "bit-rot"},
	{State: "quarantine-ended", By: "bit-rot"},
	{State: "pd-leader-elected", By: "pd-kill"},
	{State: "pd-operator-canceled", By: "pd-operator-burst"},
}...)
