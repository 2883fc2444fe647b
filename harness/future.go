package harness

import "ordeal/world"

// Future is another continuation of a simulated run. Up to At, the run has exactly the events that
// it has without a future. From then on, its random choices follow from Seed, and it omits the
// faults, numbered actions and steps that have not begun. It is healed and checked as usual.
//
// Futures from different times show when a failure became inevitable. If they kept the rest of the
// plan, a failure that the plan provokes reliably would be inevitable from the start.
type Future struct {
	// At is a time on the run's clock, or 0 for no future.
	At world.Time `json:"at_ns"`
	// Seed determines the random choices from then on.
	Seed uint64 `json:"seed"`
}

// isFutureDue reports whether the clock has reached a future that has not begun.
func (e *environment) isFutureDue() bool { return e.futureAt > 0 && e.Now() >= e.futureAt }

// beginFuture begins Config.Future.
func (p *player) beginFuture() {
	p.record.futureStart = p.env.Now()
	if p.cfg.OnFuture != nil {
		p.cfg.OnFuture()
	}
	p.env.Reseed(p.cfg.Future.Seed)
	p.clients.clock.End()
	for _, step := range p.record.steps {
		step.omitRest()
	}
}

// omitRest omits the step's scheduled faults and numbered actions that have not begun.
func (r *StepRun) omitRest() {
	r.clock.End()
	r.Only = []int{}
	if r.own != nil {
		r.own.Step.Only = r.Only
	}
}
