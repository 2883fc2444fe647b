package audit

// Node is a store or a PD member.
type Node interface {
	// Audit compares the copies of all facts that the node holds twice.
	Audit(*Report)
}

// Pacer audits a node after some of its steps. The larger the node, the fewer audits it gets, so
// that they add the same average cost to each step. The zero value audits after the next step.
type Pacer struct {
	// debt is the work that further steps must pay for before the next audit.
	debt int
}

// AfterStep counts a step of the node, which pays for the given amount of Report.Work. It returns
// the report of an audit if one was due, and nil otherwise.
func (p *Pacer) AfterStep(node Node, work int) *Report {
	p.debt -= work
	if p.debt > 0 {
		return nil
	}
	report := &Report{}
	node.Audit(report)
	p.debt = report.Work
	return report
}
