package report_test

import (
	"fmt"
	"log"
	"strings"

	"ordeal/checker"
	"ordeal/checker/report"
)

// A report is built from a history and the result of its check.
func ExampleWrite() {
	h := &checker.History{Ops: []checker.Op{
		{ID: 1, Client: 1, Kind: checker.Put, Key: "x", Value: "1", Invoke: 10, Return: 20, Outcome: checker.Ok},
		{ID: 2, Client: 2, Kind: checker.Get, Key: "x", Invoke: 30, Return: 40, Outcome: checker.Ok},
	}}
	r := checker.Check(h, checker.Options{})

	var page strings.Builder
	err := report.Write(&page, report.Data{
		Source:     "history.jsonl",
		Workload:   "register",
		Verdict:    r.Verdict,
		Reasons:    r.Notes(),
		Violations: r.Violations,
		History:    h,
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(strings.Contains(page.String(), "Lost write"))
	// Output: true
}
