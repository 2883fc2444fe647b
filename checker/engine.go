package checker

import "fmt"

// Engine selects the algorithm that checks the history of a key.
type Engine string

// The supported engines.
const (
	// Auto uses package linear, and falls back to package frontier for keys that it cannot decide.
	Auto Engine = "auto"
	// Porcupine uses porcupine, which decides every history given enough time and memory.
	Porcupine Engine = "porcupine"
	// Frontier uses only package frontier.
	Frontier Engine = "frontier"
	// Fast uses only package linear.
	Fast Engine = "fast"
)

// ParseEngine returns the engine with the given name, or an error that lists the valid names.
func ParseEngine(name string) (Engine, error) {
	e := Engine(name)
	switch e {
	case Auto, Porcupine, Frontier, Fast:
		return e, nil
	}
	return "", fmt.Errorf("unknown checker %q (valid: auto, porcupine, frontier, fast)", name)
}
