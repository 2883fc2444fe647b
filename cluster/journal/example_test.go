package journal_test

import (
	"fmt"

	"ordeal/cluster/journal"
	"ordeal/internal/kv/event"
	"ordeal/internal/nodelog"
	"ordeal/pd"
	"ordeal/world"
)

// This example turns an election event into a log line.
func Example() {
	now := func() world.Time { return 0 }
	j := journal.New(now, func(l nodelog.Line) { fmt.Println(l.Node, l.Message()) })
	stores := &event.Bus{}
	j.Listen(stores, &pd.Events{}, func(world.NodeID) string { return "pd" })

	event.Publish(&stores.Elected, event.Elected{Store: 2, Region: 7, Term: 5})
	// Output: s2 elected term=5
}
