package search_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"ordeal/checker"
	"ordeal/harness/runs"
	"ordeal/harness/search"
)

// racyExecutor stands in for a system with a bug that needs at least two clients.
type racyExecutor struct{}

func (racyExecutor) Run(_ context.Context, c runs.Config) (*runs.Summary, error) {
	if c.Clients < 2 {
		return &runs.Summary{Verdict: checker.OK}, nil
	}
	return &runs.Summary{Verdict: checker.FAIL, Kind: "lost update"}, nil
}

func ExampleSearcher_Shrink() {
	d := search.Searcher{Executor: racyExecutor{}, Workers: 1}
	large, err := d.Run(context.Background(), runs.Config{
		Workload: "register",
		Nemesis:  "none",
		Duration: 10 * time.Second,
		Clients:  16,
	})
	if err != nil {
		log.Fatal(err)
	}
	small, err := d.Shrink(context.Background(), large, time.Minute)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(small.Config.Clients, "clients for", small.Config.Duration)
	// Output: 2 clients for 20ms
}
