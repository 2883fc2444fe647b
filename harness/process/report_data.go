package process

import (
	"ordeal/checker/report"
	"ordeal/world"
)

// theRegion is what a report calls the whole system, which is one group for all that is known.
const theRegion = 1

// AddToReport implements harness.Teller: it adds who led when, and what the nodes have printed.
func (s *System) AddToReport(page *report.Data) {
	if s.leaders != nil {
		page.Ranges = []report.Range{{Region: theRegion, To: report.Open}}
		for i, l := range s.leaders.all() {
			page.Leaders = append(page.Leaders, report.Leader{
				Region: theRegion, Store: world.NodeID(l.Node), From: l.Since, Term: uint64(i + 1),
			})
		}
	}
	for _, m := range s.nodes {
		page.Logs = append(page.Logs, m.log.Since(0)...)
	}
}
