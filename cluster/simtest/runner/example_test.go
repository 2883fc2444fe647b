package runner_test

import (
	"flag"
	"fmt"
	"log"

	"ordeal/cluster/simtest/runner"
)

// This example configures the store's driver from command-line flags. A program that executes the
// runs must call [runner.Child] first in main.
func Example() {
	fs := flag.NewFlagSet("run", flag.ContinueOnError)
	driver := runner.NewDriver(fs)
	if err := fs.Parse([]string{"-workload=register,scan", "-seeds=3", "-nodes=5"}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(driver.Workloads(), driver.Seeds)
	// Output: [register scan] 3
}
