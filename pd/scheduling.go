package pd

import (
	"ordeal/internal/event"
	"ordeal/pd/core"
	"ordeal/pd/schedule"
)

// scheduleTick does the leader's periodic work, once every Config.ScheduleEvery.
func (m *Member) scheduleTick() {
	m.flushRegions()
	m.expireVersionReports()
	if !m.bootstrapped {
		return
	}
	m.updateProvisional()
	if !m.awaitsRegions() {
		m.raiseVersion()
		m.storeFirstSettings()
	}
	m.counters.ScheduleTicks++
	m.tombstoneEmptyStores()

	// Ended operators free their share of the limits, and repairs get that share before balancing.
	snap := m.cluster.View(m.now)
	for _, end := range m.ctl.Sweep(snap) {
		m.onOperatorEnded(end)
	}
	checked := m.patrolRegions(snap)
	m.runSchedulers(snap)

	m.requestHeartbeats(snap, checked)
	m.announceMembers(snap.Stores())
}

// patrolRegions runs the checkers on the next batch of regions, and returns that batch. They also
// run at each heartbeat, but a hibernating region seldom sends one.
func (m *Member) patrolRegions(snap *core.Snapshot) []*core.RegionInfo {
	// A short batch has reached the last region, so the next tick starts over.
	regions := snap.Scan(m.cursor, nil, m.cfg.RegionsPerTick)
	m.cursor = nil
	if n := len(regions); n == m.cfg.RegionsPerTick {
		m.cursor = regions[n-1].Region.GetEndKey()
	}
	for _, r := range regions {
		o := m.schedulers.Check(m.scheduleInput(snap), r)
		m.tryAddOperator(o)
	}
	return regions
}

// runSchedulers starts the operators of the schedulers that are not paused.
func (m *Member) runSchedulers(snap *core.Snapshot) {
	for _, s := range m.schedulers.Running(m.now) {
		for range m.cfg.SchedulerOperatorsPerTick {
			o := s.Schedule(m.scheduleInput(snap))
			if !m.tryAddOperator(o) {
				break
			}
		}
	}
}

// scheduleInput returns the input of one scheduling decision. It must be rebuilt after an operator
// is added, since it includes the running operators.
func (m *Member) scheduleInput(snap *core.Snapshot) schedule.Input {
	rules := m.cfg.Merging.addTo(m.cfg.Rules, m.cfg.Stores)
	rules.LocationLabels = schedule.LabelsInUse(rules.LocationLabels, snap)
	rules.EvictLeaderStores = append(m.schedulers.EvictLeaderStores(), rules.EvictLeaderStores...)
	return schedule.Input{
		Snapshot: snap,
		Running:  m.ctl.Running(snap),
		Rand:     m.env.Rand,
		NextID:   func() uint64 { return m.ids.allocate(1, m.saveIDs) },
		Replicas: m.cfg.Replicas,
		Timeout:  m.cfg.OperatorTimeout,
		Rules:    rules,
	}
}

// tryAddOperator starts o, which may be nil, and reports whether it was accepted.
func (m *Member) tryAddOperator(o *schedule.Operator) bool {
	return o != nil && m.addOperator(o) == ""
}

// addOperator starts an operator. It returns "" on success, or the reason for the rejection.
func (m *Member) addOperator(o *schedule.Operator) (reason string) {
	reason = m.ctl.Add(o)
	if reason != "" {
		return reason
	}
	m.counters.OperatorsStarted++
	if event.HasSubscribers(&m.cfg.Events.OperatorStarted) {
		event.Publish(&m.cfg.Events.OperatorStarted, OperatorStarted{
			Member:   m.rep.id(),
			Operator: o,
			Input:    m.scheduleInput(m.cluster.View(m.now)),
		})
	}
	return ""
}

// onOperatorEnded counts and publishes an operator's outcome. A zero record means that no operator
// has ended, and is ignored.
func (m *Member) onOperatorEnded(e schedule.OperatorRecord) {
	if e.Operator == nil {
		return
	}
	switch e.Outcome {
	case schedule.OutcomeFinished:
		m.counters.OperatorsFinished++
	case schedule.OutcomeCanceled:
		m.counters.OperatorsCanceled++
		m.rep.recordState(stateOperatorCanceled, e.Operator.Region)
	case schedule.OutcomeExpired:
		m.counters.OperatorsExpired++
	}
	event.Publish(&m.cfg.Events.OperatorEnded, OperatorEnded{Member: m.rep.id(), OperatorRecord: e})
}
