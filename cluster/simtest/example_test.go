package simtest_test

import (
	"fmt"
	"log"
	"time"

	"ordeal/cluster/simtest"
)

// This example runs the register workload against a simulated cluster and crashes the leader once.
func Example() {
	cfg := simtest.Config{
		Workload: "register", Seed: 1, Duration: 500 * time.Millisecond,
		Stores: 3, Replicas: 3, Regions: 1, Clients: 2,
		Schedule: "+0.100s for 0.200s kill leader(0)\n",
	}
	summary, err := simtest.Execute(cfg.Encode())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(summary.Verdict)
	// Output: OK
}
