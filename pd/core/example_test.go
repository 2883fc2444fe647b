package core_test

import (
	"errors"
	"fmt"

	"ordeal/pd/core"
	"ordeal/pd/internal/pdtest"
)

// A delayed heartbeat from before a split does not replace the newer regions.
func Example() {
	c := core.NewCluster(core.Liveness{})
	for _, heartbeat := range []string{
		"r1 [,m) v2 c1 {s1:11} leader=1 term=1",
		"r2 [m,) v2 c1 {s1:12} leader=1 term=1",
		"r1 [,) v1 c1 {s1:11} leader=1 term=1",
	} {
		_, err := c.ProcessHeartbeat(pdtest.MustRegion(heartbeat))
		fmt.Println("stale:", errors.Is(err, core.ErrStale))
	}
	fmt.Println(c.RegionByKey([]byte("z")))
	// Output:
	// stale: false
	// stale: false
	// stale: true
	// r2 [m,) v2 c1 {s1:12} leader=1 term=1
}
