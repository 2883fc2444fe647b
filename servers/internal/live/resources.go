package live

import (
	"slices"
	"sync"
	"sync/atomic"

	"ordeal/world"
)

// Resources holds what an adapter keeps in the harness's process for the duration of a run. It is
// shared by the nodes of that run.
type Resources struct {
	// IsCut reports whether a partition has cut a link.
	IsCut func(from, to world.NodeID) bool
	// proxyPorts counts the calls of NewProxyPort.
	proxyPorts atomic.Int32

	// mu guards the fields below.
	mu sync.Mutex
	// all has at most one value of each type.
	all []Closer
	// closed is set at the end of the run.
	closed bool
}

// FindResource returns the value of type T, which the first call creates. ok is false if r is nil or
// closed.
func FindResource[T Closer](r *Resources, create func() T) (value T, ok bool) {
	if r == nil {
		return value, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return value, false
	}
	for _, kept := range r.all {
		if found, ok := kept.(T); ok {
			return found, true
		}
	}
	value = create()
	r.all = append(r.all, value)
	return value, true
}

// Close closes all values, the newest first. r may be nil.
func (r *Resources) Close() {
	if r == nil {
		return
	}
	r.mu.Lock()
	all := r.all
	r.all = nil
	r.closed = true
	r.mu.Unlock()
	for _, value := range slices.Backward(all) {
		value.Close()
	}
}
