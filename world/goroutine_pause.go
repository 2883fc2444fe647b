package world

import (
	"fmt"
	"time"
)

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
		AtAtomic:     "an atomic operation",
		AtWake:       "continuing after waking a goroutine",
	}
	place := p.Function
	if p.Caller != "" {
		place += ", called by " + p.Caller
	}
	return fmt.Sprintf("a pause of %v in %s, before %s", p.Length, place, operations[p.Point])
}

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
	// AtAtomic is an operation of package sync/atomic, or one that is built on it, such as WaitGroup.Add.
	AtAtomic
	// AtWake is the return from an operation that has started or woken another goroutine.
	AtWake
)
