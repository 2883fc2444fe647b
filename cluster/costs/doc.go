// Package costs tests that the store does not waste resources or time. It has only tests.
//
// A store can return correct results at a cost that no operator would accept. Random runs cannot
// bound such costs, because a cost depends on what else the cluster is doing. Each script in
// testdata therefore controls a simulated cluster with a fixed seed, fixed settings and fixed
// faults, and compares its metrics with bounds that follow from the design:
//
//	measure
//	----
//
//	put n=20 size=32768
//	----
//
//	# An entry is sent once, and again if the leader probes the follower.
//	check
//	bytes-sent-per-byte <= 2.5
//	----
//	ok
//
// A script prints a value only if the value violates its bound, so a change of the store's timing
// changes no output. The script controls.txt and planted bugs show that the metrics can violate
// their bounds.
//
// The function script.run lists the commands, and the method metrics of each meter lists its
// metrics. The flag -v logs all values:
//
//	go test ./cluster/costs -v -run=TestScripts/idle
package costs
