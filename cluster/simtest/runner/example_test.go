package runner_test

import (
	"flag"
	"fmt"
	"log"

	"ordeal/cluster/simtest/runner"
)

// This example configures the store's searcher from command-line flags. A program that executes the
// runs must call [runner.Child] first in main.
func Example() {
	fs := flag.NewFlagSet("run", flag.ContinueOnError)
	searcher := runner.NewCommand(fs)
	if err := fs.Parse([]string{"-workload=register,scan", "-seeds=3", "-nodes=5"}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(searcher.Workloads(), searcher.Seeds)
	// Output: [register scan] 3
}
