package nightlycli_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"os"

	"ordeal/checker"
	"ordeal/harness"
	"ordeal/harness/nightly/nightlycli"
	"ordeal/harness/runs"
	"ordeal/harness/search/cli"
)

// passingExecutor is an executor whose runs always pass.
type passingExecutor struct{}

func (passingExecutor) Run(context.Context, runs.Config) (*runs.Summary, error) {
	return &runs.Summary{Verdict: checker.OK}, nil
}

// Two shards run independently, and -merge combines their results into one exit code.
func ExampleMain() {
	dir, err := os.MkdirTemp("", "nightly")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	run := func(args ...string) int {
		d := cli.New("example", flag.NewFlagSet("example", flag.ContinueOnError), harness.Config{})
		d.Stdout = io.Discard
		d.Executor = passingExecutor{}
		d.Prepare = func(context.Context) error { return nil }
		return nightlycli.Main(d, append(args, "-out="+dir), false)
	}
	run("-shard=0/2", "-seeds=3", "-workload=register")
	fmt.Println("one shard missing:", run("-merge"))
	run("-shard=1/2", "-seeds=3", "-workload=register")
	fmt.Println("complete:", run("-merge"))
	// Output:
	// one shard missing: 3
	// complete: 0
}
