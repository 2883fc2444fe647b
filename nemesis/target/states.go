package target

import (
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/world"
)

// StateWatch is implemented by targets that can report immediately when a node reaches a state or a
// failpoint.
type StateWatch interface {
	// States returns the state names that Await accepts.
	States() []string
	// Await registers a callback that runs once, in its own proc, at the moment the condition
	// becomes true. If the condition is restricted to one region, region is the ID of that region.
	// Calling the returned function cancels the wait.
	Await(c Condition, region uint64, then func(world.Proc, Match)) (cancel func(), err error)
}

// AnyState is a state that a target with Traits.Triggers reaches together with any other. It prefers
// those that have been rare in the run.
const AnyState = "any"

// The states of a server on which generated schedules rely.
const (
	// Elected is the state that a store reaches when it becomes the leader.
	Elected = "elected"
	// Leading is like Elected, but a wait for it ends at once if a store leads already.
	Leading = "leading"
	// Transfer is reached when a request for a leader transfer has been sent.
	Transfer = "transfer"
	// MemberChange is reached when a request that adds, promotes or removes a member has been sent.
	MemberChange = "member-change"
	// InstallsSnapshot is reached when a store logs that it receives or restores a snapshot.
	InstallsSnapshot = "installs-snapshot"
	// MentionsSnapshot is reached when a store logs a message about a snapshot.
	MentionsSnapshot = "mentions-snapshot"
)

// TriggerState is a state that can trigger a fault.
type TriggerState struct {
	// State is the state's name, as in StateWatch.States.
	State string
	// By is the name of the variant that can cause the state, or "" if it occurs in normal
	// operation. If only one form of the variant causes it, By continues as the text of that form does
	// after its verb, as in "conf-change/simple shrink".
	By string
	// HasPeer is set if the matches of the state have a Match.Peer.
	HasPeer bool
}

// Condition is the trigger of a conditional fault: a state that a store reaches in one of its
// regions, a failpoint, or a step of a client.
type Condition struct {
	// State is one of StateWatch.States or, if AtFailpoint is set, one of
	// FailpointControl.Failpoints.
	State string
	// AtFailpoint makes State the name of a failpoint.
	AtFailpoint bool
	// AtClient makes State one of Internals.ClientSteps. The client that takes the step is held
	// until the fault has been injected.
	AtClient bool
	// SingleRegion restricts the condition to one region.
	SingleRegion bool
	// Region is the index of that region, in order of start key, at the time when the wait begins.
	Region uint64
	// Then, unless it is "", is a second state that some store must reach afterward. The Match is that
	// of the second state.
	Then string
	// Skip is the number of occurrences of Then that are passed over.
	Skip uint64
	// After is the time from the match to the fault.
	After time.Duration
}

// String returns the condition in schedule syntax.
func (c Condition) String() string {
	text := c.State
	if c.AtFailpoint {
		text = "at " + text
	}
	if c.AtClient {
		text = "client " + text
	}
	if c.SingleRegion {
		text += fmt.Sprintf(" region(%d)", c.Region)
	}
	if c.Then != "" {
		text += " then " + c.Then
	}
	if c.Skip > 0 {
		text += fmt.Sprintf(" skip(%d)", c.Skip)
	}
	if c.After > 0 {
		text += " after " + phrase.Seconds(c.After)
	}
	return text
}

// Match identifies where a condition became true.
type Match struct {
	// Store is the store that reached the state, or 0 if it was not a store.
	Store world.NodeID
	// Peer is the store that a request to Store concerns, such as the target of a transfer or the
	// member to remove, or 0 if there is none.
	Peer world.NodeID
	// Region is the ID of the region that reached the state, or 0 if there is none.
	Region uint64
	// Other is the ID of a second region involved, such as the target of a merge or the child of a
	// split, or 0 if there is none.
	Other uint64
	// Detail is more specific than the awaited state, such as the name of an operation. It may be "".
	Detail string
	// Call is the call at which a client is held, or nil if the condition is not a client's step.
	Call HeldCall
}

// HeldCall is a call whose client is blocked until Release. The target may limit that time.
type HeldCall interface {
	// Keys returns the keys that the client is working on, sorted and encoded like region
	// boundaries. There is at least one. If isRange is true, they are the bounds of a range, of
	// which the upper one may be missing.
	Keys() (keys [][]byte, isRange bool)
	// Send makes the client send the request, and waits for the response, which the client does not
	// see yet. It reports whether there was one.
	Send() bool
	// SendCopy sends the request from p, and reports whether there was a response.
	SendCopy(p world.Proc) bool
	// Expire ends the time limit of the client's operation.
	Expire()
	// Release lets the client continue, and reports whether it was still blocked. If err is nil, the
	// call proceeds normally. Otherwise it returns err.
	Release(err error) bool
}
