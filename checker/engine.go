package checker

import "fmt"

// Engine names what judges the steps of a key.
type Engine string

// The engines.
const (
	// Auto asks package linear, and package frontier about what that cannot decide.
	Auto Engine = "auto"
	// Porcupine asks porcupine, which decides everything, if it has the time and the memory.
	Porcupine Engine = "porcupine"
	// Frontier asks package frontier alone.
	Frontier Engine = "frontier"
	// Fast asks package linear alone.
	Fast Engine = "fast"
)

// ParseEngine returns the engine with the given name.
func ParseEngine(name string) (Engine, error) {
	switch e := Engine(name); e {
	case Auto, Porcupine, Frontier, Fast:
		return e, nil
	}
	return "", fmt.Errorf("unknown checker %q: want one of auto, porcupine, frontier, fast", name)
}
