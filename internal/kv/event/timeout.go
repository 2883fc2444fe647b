package event

import "ordeal/world"

// Timeout is a kind of timeout of a store.
type Timeout struct {
	// Description is a clause about what has happened.
	Description string
	// IsRetry is true if the design relies on the timeout to recover from one lost message. The other
	// timeouts are the last resort, for a node that is down or cut off.
	IsRetry bool
}

// The timeouts. A healthy cluster needs none of them.
var (
	TimeoutLeader   = &Timeout{Description: "a peer had no leader for an election timeout", IsRetry: true}
	TimeoutTransfer = &Timeout{Description: "a leader transfer timed out", IsRetry: true}
	TimeoutRead     = &Timeout{Description: "a read timed out", IsRetry: true}
	TimeoutPDCall   = &Timeout{Description: "a call to PD timed out", IsRetry: true}

	TimeoutWrite            = &Timeout{Description: "a proposal timed out"}
	TimeoutSnapshotSender   = &Timeout{Description: "a snapshot timed out at its sender"}
	TimeoutSnapshotReceiver = &Timeout{Description: "a snapshot timed out at its receiver"}
)

// TimedOut reports that a store has given up waiting.
type TimedOut struct {
	Store world.NodeID
	// Region is the region concerned, or 0.
	Region  uint64
	Timeout *Timeout
}
