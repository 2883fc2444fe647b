package daemon

import "runtime"

// ballastBytes is the minimum amount that a store can allocate between garbage collections.
const ballastBytes = 12 << 20

// ballast inflates the heap size seen by the garbage collector, which runs when the heap has
// doubled. It is never written, so it uses no physical memory. A store has a small live heap but
// allocates a lot per request, so without ballast the collector would run tens of times per second
// under load.
var ballast []byte

// allocBallast allocates the heap ballast.
func allocBallast() {
	ballast = make([]byte, ballastBytes)
	runtime.KeepAlive(ballast)
}
