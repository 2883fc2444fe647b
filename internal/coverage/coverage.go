// Package coverage declares and counts the states that faults can wait for. Code declares such
// states in a table and records when it reaches one. A fault that waits for a state that no run
// reaches is never injected, so each run counts the states.
//
// To find code that runs never reach, use `ordeal run -cover` instead of declaring a state.
package coverage

import (
	"fmt"
)

// State describes a situation that a run can reach.
type State struct {
	// Name consists of lower-case words joined by hyphens, and is unique across all tables.
	Name string
	// About is a one-line description of the state.
	About string
}

// Table lists states in the order of their declaration.
type Table []State

// Declare adds a state to t and returns it. Call it only to initialize package-level variables.
func (t *Table) Declare(name, about string) State {
	s := State{Name: name, About: about}
	*t = append(*t, s)
	return s
}

// Counts maps each state's name to the number of times one run reached it. It has an entry for
// every declared state, including those never reached.
type Counts map[string]uint64

// NewCounts returns a zero count for every state in tables.
func NewCounts(tables ...[]State) Counts {
	c := Counts{}
	for _, t := range tables {
		for _, s := range t {
			c[s.Name] = 0
		}
	}
	return c
}

// Reached increments the count of a state. It panics if the state was not passed to NewCounts,
// because its count would never be reported.
func (c Counts) Reached(name string) {
	n, ok := c[name]
	if !ok {
		panic(fmt.Sprintf("coverage: state %q is not declared", name))
	}
	c[name] = n + 1
}
