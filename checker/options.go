package checker

import (
	"fmt"
	"slices"
	"time"

	"ordeal/internal/phrase"
	"ordeal/world"
)

// Options configures [Check]. The zero value is valid.
type Options struct {
	// Engine selects the algorithm; "" means Auto.
	Engine Engine
	// KeyTimeout bounds each porcupine search of one key, in wall-clock time and in steps; 0 means
	// DefaultKeyTimeout. A timeout makes the verdict INCONCLUSIVE. The other engines have fixed
	// step limits.
	KeyTimeout time.Duration
	// Repeats allows a value to be written to a key more than once, as is common in imported
	// histories. Such keys require a search, which the engine Fast cannot do. If Repeats is false,
	// a repeated value indicates a broken workload, and its key is INCONCLUSIVE unless it fails.
	Repeats bool
	// Reads is the consistency level required of reads; "" means linearizable. Engine is ignored at
	// weaker levels.
	Reads Reads
	// NameAnomalies reports a violation of a weaker level as one of linearizability, which it is too, and
	// names its anomaly. It serves a caller that requires linearizability, but looks past stale reads.
	NameAnomalies bool
	// AllKeys lists and diagnoses up to a thousand failing keys instead of a few, and completes the
	// search of each key even if another has failed.
	AllKeys bool
	// AllowUnobserved lets a collection pass although no read has observed some of its acknowledged
	// updates. It serves a caller that checks a prefix, or that itself requires the final reads.
	AllowUnobserved bool
	// IsKnown, unless it is nil, makes the check of an object continue after each violation for which it
	// returns true. The result omits those violations. It still has any whose evidence cannot be removed.
	IsKnown func(*Violation) bool
	// NodeName returns the name by which messages call the node of an Op.Store. If it is nil, node
	// 2 is called s2.
	NodeName func(world.NodeID) string
	// FinalReadsStart is the time at which the final reads began, after all faults had ended, or Never
	// if they did not. Only a final read shows that a counter has lost increments. If it is 0, the
	// last reads count as final. It affects the name of an anomaly, but not the verdict.
	FinalReadsStart world.Time
	// Parallel runs the tasks 0 to n-1, in any order and possibly concurrently. Each goroutine must
	// call worker once and run its tasks with the returned function. If Parallel is nil, the tasks
	// run sequentially.
	Parallel func(n int, worker func() (do func(i int)))
}

// DefaultKeyTimeout is the default of Options.KeyTimeout.
const DefaultKeyTimeout = 10 * time.Second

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
	valid := []string{string(Auto), string(Porcupine), string(Frontier), string(Fast)}
	if !slices.Contains(valid, name) {
		return "", fmt.Errorf("unknown checker %q %s", name, phrase.Suggest(name, valid))
	}
	return Engine(name), nil
}

// runTasks runs n tasks, using o.Parallel if it is set.
func (o *Options) runTasks(n int, worker func() (do func(i int))) {
	if o.Parallel != nil {
		o.Parallel(n, worker)
		return
	}
	do := worker()
	for i := range n {
		do(i)
	}
}

// keyLimit returns the given limit on the failing keys, unless o.AllKeys lifts it.
func (o *Options) keyLimit(usual int) int {
	if o.AllKeys {
		return allKeysMax
	}
	return usual
}
