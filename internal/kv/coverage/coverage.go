// Package coverage declares the states that faults can wait for. Code declares such
// states in a table and records when it reaches one. A fault that waits for a state that no run
// reaches is never injected, so each run counts the states.
//
// To find code that runs never reach, use `ordeal run -cover` instead of declaring a state.
package coverage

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
func (t *Table) Declare(name, description string) State {
	s := State{Name: name, About: description}
	*t = append(*t, s)
	return s
}
