package target

import (
	"time"

	"ordeal/world"
)

// GoroutinePauses is implemented by targets that can pause single goroutines of a node.
type GoroutinePauses interface {
	// PauseGoroutines adds a pause to a node. It also applies to the node's later processes.
	// stop removes the pause, and returns how often it has occurred.
	PauseGoroutines(n world.NodeID, p world.GoroutinePause) (stop func() (times uint64))
	// HoldGoroutine requests a hold of one goroutine on any of the nodes, including their later
	// processes. It returns an error if too many holds have not been ended.
	HoldGoroutine(nodes []world.NodeID, h GoroutineHold) (PendingHold, error)
}

// GoroutinePaused is the state that a store reaches when a [world.GoroutinePause] begins.
const GoroutinePaused = "goroutine-paused"

// GoroutineHeld is the state that a store reaches when a [GoroutineHold] catches a goroutine.
const GoroutineHeld = "goroutine-held"

// Code classifies the places of a server by how often they run.
type Code uint8

// The kinds of code.
const (
	// RareCode runs for the first time, or a few times per election time at most.
	RareCode Code = iota + 1
	// BusyCode runs more often.
	BusyCode
)

// Place is an operation in the code of a Go server.
type Place struct {
	world.Site
	Point world.Point
	// Skip is the number of such operations that pass first.
	Skip uint64
}

// GoroutineHold selects the place at which one goroutine is held.
type GoroutineHold struct {
	// Code, if not 0, restricts the hold to one kind of code.
	Code Code
	// Place is zero if Pick selects the place.
	Place
	// Pick, which is below HoldPicks, selects one of the places of Code that the nodes reach.
	Pick uint64
	// Synced makes Pick pass over all places until a node syncs a file after a time without syncs. It
	// has then made a decision, such as a vote.
	Synced bool
}

// HoldPicks is the number of values of GoroutineHold.Pick.
const HoldPicks = 1000

// HeldGoroutine describes the goroutine that a hold has caught.
type HeldGoroutine struct {
	Node world.NodeID
	// Place would select the same operation in the same run.
	Place Place
	// Stack lists the goroutine's functions, innermost first, in the form of Site.Function.
	Stack []string
}

// PendingHold controls a hold that has been requested.
type PendingHold struct {
	// Wait blocks for up to timeout, and reports whether a goroutine was caught. It does so only once.
	Wait func(timeout time.Duration) (HeldGoroutine, bool)
	// Announce makes a node reach the state GoroutineHeld.
	Announce func(world.NodeID)
	// End continues the goroutine, or cancels the hold if it has caught none.
	End func()
}
