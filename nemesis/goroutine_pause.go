package nemesis

import (
	"fmt"
	"regexp"
	"time"

	"ordeal/world"
)

// goroutinePauses stops one goroutine instead of a whole node. It
// widens a race that is known, so only cases and written plans have it.
var goroutinePauses = Variant{
	Name:  "pause/goroutine",
	About: "one goroutine of a simulated server is paused",
	lasts: true,
	needs: []requirement{needGoroutinePauses},
	forms: []form{{
		text: "pause-goroutine {Nodes} in {Site} before {Point:" + pointWords + "} by {Length:1ns..1m} " +
			"[odds({Odds:1..1000000})]",
		prototype: PauseGoroutine{GoroutinePause: GoroutinePause{Odds: 1}},
		written:   true,
		about: "pauses a goroutine of a simulated server whenever FUNCTION is about to perform such an " +
			"operation, or at one in `odds` of them. FUNCTION is a name such as `wal.(*WAL).Save`, to which " +
			"`under CALLER` may be appended. One goroutine pauses at a time, and each pause is the state `" +
			GoroutinePaused + "`",
		step: "pauses a goroutine of {Nodes} for {Length} in {Site}, before this operation: {Point}",
	}},
	precondition:     func(Options) bool { return false },
	preconditionText: "a written plan, which names the function",
}

// GoroutinePaused is the state that a store reaches when a [GoroutinePause] begins.
const GoroutinePaused = "goroutine-paused"

// Point is a kind of operation before which a goroutine can be paused.
type Point uint8

// The kinds of operations.
const (
	// AtAllocation is an allocation on the heap.
	AtAllocation Point = iota + 1
	// AtLock is the acquisition of a mutex.
	AtLock
	// AtChannel is a send, a receive, a close or a select.
	AtChannel
	// AtSync is the sync of a file or a directory.
	AtSync
	// AtFile is any other change of a file or a directory.
	AtFile
)

// pointWords lists the names of the points, in order.
const pointWords = "allocation|lock|channel|sync|file-change"

// Site is a place in the code of a Go server. Unlike an address or a line, it survives a rebuild.
type Site struct {
	// Function is the innermost function outside the standard library. Its name has the last element of
	// its package's path, and ends before any type arguments, as in "mvcc.(*store).Compact". A closure or
	// an inlined function counts as the function that contains it.
	Function string `json:"function"`
	// Caller, if not "", is a function that must be further up the stack.
	Caller string `json:"caller,omitempty"`
}

// String returns the site in schedule syntax.
func (s Site) String() string {
	if s.Caller == "" {
		return s.Function
	}
	return s.Function + " under " + s.Caller
}

// functionPattern matches the name of a function.
var functionPattern = regexp.MustCompile(`^\S+\.\S*`)

// read parses a site such as "main.syncPath under main.snapshot".
func (s *Site) read(in *scanner) bool {
	readName := func(to *string) bool {
		in.skipSpace()
		*to = in.take(functionPattern)
		return *to != "" || in.recordExpected(in.pos, "a function such as main.snapshot")
	}
	if !readName(&s.Function) {
		return false
	}
	in.skipSpace()
	return !in.literal("under") || readName(&s.Caller)
}

// GoroutinePause describes where and for how long goroutines are paused.
type GoroutinePause struct {
	Site
	// Point is the kind of operation before which a goroutine pauses.
	Point Point
	// Length is the duration of each pause. The next one begins at least as long after its end.
	Length time.Duration
	// Odds is at least 1. One in that many of the operations at the site is preceded by a pause.
	Odds uint64
}

// String returns a phrase such as "a pause of 60ms in main.snapshot, before a sync".
func (p GoroutinePause) String() string {
	operations := [...]string{
		AtAllocation: "an allocation",
		AtLock:       "acquiring a lock",
		AtChannel:    "a channel operation",
		AtSync:       "a sync",
		AtFile:       "changing a file",
	}
	place := p.Function
	if p.Caller != "" {
		place += ", called by " + p.Caller
	}
	return fmt.Sprintf("a pause of %v in %s, before %s", p.Length, place, operations[p.Point])
}

// GoroutinePauses is implemented by targets that can pause single goroutines of a node.
type GoroutinePauses interface {
	// PauseGoroutines adds a pause to a node. It also applies to the node's later processes.
	// stop removes the pause, and returns how often it has occurred.
	PauseGoroutines(n world.NodeID, p GoroutinePause) (stop func() (times uint64))
}

var needGoroutinePauses = processOnly(requirementOf[GoroutinePauses]("pauses of goroutines, which need simulated time"))

// PauseGoroutine is the fault that keeps a [GoroutinePause] in effect.
type PauseGoroutine struct {
	Nodes Selector
	GoroutinePause
}

// apply adds the pause to the selected nodes, whether or not they are up.
func (f PauseGoroutine) apply(_ world.Proc, t Target) (Evidence, error) {
	nodes := f.Nodes.resolve(t)
	f.Nodes.note(t, nodes)
	for _, n := range nodes {
		stop := capability[GoroutinePauses](t).PauseGoroutines(n, f.GoroutinePause)
		impairNode(t, world.NodeDisturbed, n, unit{"goroutine", "paused"}, stop)
	}
	return Evidence{}, nil
}
