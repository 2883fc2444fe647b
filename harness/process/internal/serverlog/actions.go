package serverlog

import (
	"sync"

	"ordeal/checker/report"
	"ordeal/world"
)

// actionsMax is how many of the newest actions an actionLog keeps.
const actionsMax = 10_000

// actionLog records for the report what Ordeal does to nodes. It is safe for concurrent use, and
// its zero value is empty.
type actionLog struct {
	mu  sync.Mutex
	all []report.Action
}

// add records an action.
func (l *actionLog) add(at world.Time, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.all) == actionsMax {
		l.all = l.all[1:]
	}
	l.all = append(l.all, report.Action{At: at, Text: text})
}

// addToReport adds the actions to a page, as those of a node.
func (l *actionLog) addToReport(page *report.Data, node world.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range l.all {
		a.Node = node
		page.Actions = append(page.Actions, a)
	}
}
