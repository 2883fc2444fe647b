package costs_test

import (
	"fmt"

	"ordeal/internal/kv/event"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/world"
)

// requestMeter measures how the cluster serves requests, and counts its timeouts.
type requestMeter struct {
	*script
	// leaders holds the store on which each region has last elected a leader.
	leaders map[uint64]world.NodeID
	// The following counts restart with each measurement.
	retries, lastResorts      reading
	followerReads, leaseReads int
}

func newRequestMeter(s *script) *requestMeter {
	m := &requestMeter{script: s, leaders: map[uint64]world.NodeID{}}
	stores := s.cfg.Store.Events
	event.On(&stores.TimedOut, func(e event.TimedOut) {
		counter := &m.lastResorts
		if e.Timeout.IsRetry {
			counter = &m.retries
		}
		m.countTimeout(counter, fmt.Sprintf("%s on s%d", e.Timeout.Description, e.Store))
	})
	event.On(&s.cfg.PD.Events.OperatorEnded, func(e pd.OperatorEnded) {
		if e.Outcome == schedule.OutcomeExpired {
			m.countTimeout(&m.lastResorts, fmt.Sprintf("the operator %v expired", e.Operator))
		}
	})
	event.On(&stores.Elected, func(e event.Elected) { m.leaders[e.Region] = e.Store })
	event.On(&stores.ReadExecuted, func(e event.ReadExecuted) {
		if e.Store != m.leaders[e.Region] {
			m.followerReads++
		}
	})
	event.On(&stores.LeaseRead, func(event.LeaseRead) { m.leaseReads++ })
	return m
}

func (m *requestMeter) reset() { *m = requestMeter{script: m.script, leaders: m.leaders} }

func (m *requestMeter) metrics() map[string]metric {
	return map[string]metric{
		// The operations of clients that have succeeded.
		"operations": func() reading { return count(m.served.operations) },
		// The timeouts on which the design relies to recover from one lost message.
		"retries": func() reading { return m.retries },
		// The other timeouts, which abandon a proposal, a snapshot or an operator.
		"last-resorts":   func() reading { return m.lastResorts },
		"follower-reads": func() reading { return count(m.followerReads) },
		// The turns in which a leader has served reads under its lease.
		"lease-reads": func() reading { return count(m.leaseReads) },
	}
}

// countTimeout increments a counter, whose detail describes its first timeout.
func (m *requestMeter) countTimeout(counter *reading, description string) {
	if counter.value++; counter.value == 1 {
		counter.detail = fmt.Sprintf("first during %s: %s", m.d.Pos, description)
	}
}
