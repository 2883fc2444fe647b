package process

import (
	"ordeal/checker/report"
	"ordeal/world"
)

// singleRegion is the region ID that reports use for the whole system, which is treated as one group.
const singleRegion = 1

// AddToReport implements harness.Reporter. It adds the history of leaders and the nodes' logs.
func (s *System) AddToReport(page *report.Data) {
	if s.leaders != nil {
		page.Ranges = []report.Range{{Region: singleRegion, To: report.Open}}
		for i, l := range s.leaders.all() {
			page.Leaders = append(page.Leaders, report.Leader{
				Region: singleRegion, Store: world.NodeID(l.Node), From: l.Since, Term: uint64(i + 1),
			})
		}
	}
	for _, m := range s.nodes {
		page.Logs = append(page.Logs, m.log.Since(0)...)
	}
}
