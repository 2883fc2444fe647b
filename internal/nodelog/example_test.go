package nodelog_test

import (
	"fmt"
	"log"

	"ordeal/internal/nodelog"
)

// A Writer without a file keeps only the newest lines, in memory.
func Example() {
	w, err := nodelog.Create("", 2)
	if err != nil {
		log.Fatal(err)
	}
	defer w.Close()
	for _, event := range []string{"started", "campaigns", "elected"} {
		w.Add(nodelog.Line{Node: "s1", Event: event})
	}
	for _, line := range w.Since(0) {
		fmt.Println(line.Node, line.Message())
	}
	// Output:
	// s1 campaigns
	// s1 elected
}
