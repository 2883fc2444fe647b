package simtest

import (
	"slices"

	"ordeal/nemesis/target"
)

// awaitedStates lists the coverage states that random conditional faults wait for, with the fault
// variants that can cause those states. In each state, an operation is in progress that a fault may
// break. Handwritten schedules may name any declared state. A state that is listed twice is chosen
// twice as often.
//
// PD reserves IDs and timestamps constantly. A fault that waits for pd-reserved therefore always
// triggers, and it does so at a critical point.
var awaitedStates = append(slices.Repeat([]target.TriggerState{{State: "pd-reserved"}}, 8), []target.TriggerState{
	{State: "merging", By: "merge"},
	{State: "merging", By: "merge"},
	{State: "merging", By: "merge"},
	{State: "merging", By: "merge"},
	{State: "merging", By: "merge"},
	{State: "merging", By: "merge"},
	{State: "merge-catching-up", By: "merge"},
	{State: "merge-committed", By: "merge"},
	{State: "merge-rolled-back", By: "merge"},
	{State: "elected-while-merging", By: "deposed-leader/isolated"},
	{State: "snapshot-sending", By: "conf-change/replace"},
	{State: "snapshot-receiving", By: "conf-change/replace"},
	{State: "snapshot-receiving", By: "conf-change/learner"},
	{State: "snapshot-over-data", By: "partition/store isolate"},
	{State: "snapshot-of-old-range", By: "conf-change/replace"},
	{State: "peer-by-message", By: "conf-change/simple"},
	{State: "split", By: "split/single"},
	{State: "child-before-split", By: "net/delay snapshot"},
	{State: "vote-before-split", By: "split/single"},
	{State: "joint", By: "conf-change/joint"},
	{State: "joint", By: "conf-change/replace"},
	{State: "conf-change-inherited", By: "conf-change/replace"},
	{State: "leader-removed", By: "conf-change/simple"},
	{State: "second-voter-removing", By: "conf-change/simple shrink"},
	{State: "second-voter-removing", By: "conf-change/simple shrink"},
	{State: "second-voter-removed", By: "conf-change/simple shrink"},
	{State: "second-voter-removed", By: "conf-change/simple shrink"},
	{State: "removal-unsynced", By: "net/delay removal"},
	{State: "removal-unsynced", By: "net/delay removal"},
	{State: "response-unsynced"},
	{State: "vote-unsynced", By: "transfer-leader/store"},
	{State: "leader-deposed", By: "transfer-leader/store"},
	{State: "deposed-with-tail", By: "partition/store"},
	{State: "log-conflict", By: "partition/store"},
	{State: "log-truncated-early", By: "kill/store"},
	{State: "read-before-own-term", By: "transfer-leader/store"},
	{State: "lease-revoked", By: "transfer-leader/store"},
	{State: "vote-withheld", By: "kill/store"},
	{State: "hibernating"},
	{State: "woken-by-store-timeout", By: "kill/store"},
	{State: "woken-by-restart", By: "kill/store"},
	{State: "quarantined", By: "corrupt/bit-rot"},
	{State: "quarantine-ended", By: "corrupt/bit-rot"},
	{State: "pd-leader-elected", By: "kill/pd"},
	{State: "pd-operator-canceled", By: "admin/pd-operators"},
}...)
