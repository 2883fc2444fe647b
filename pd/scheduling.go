package pd

import (
	"ordeal/internal/kv/event"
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

	snap := m.cluster.View(m.now)
	round := m.newRound(snap)
	for _, end := range m.ctl.Sweep(snap) {
		m.onOperatorEnded(end)
		if r := snap.Region(end.Operator.Region); r != nil {
			m.planner.Inspect(round, r)
		}
	}
	checked := m.patrolRegions(round)
	m.rep.publishMeasured(event.LimitPDCheckedRegions, uint64(len(checked)), uint64(m.cfg.RegionsPerTick))
	m.planner.Tick(round)
	m.publishScheduled(snap)

	m.requestHeartbeats(snap, checked)
	m.announceMembers(snap.Stores())
}

// patrolRegions runs the checkers on the next batch of regions, and returns that batch. They also
// run at each heartbeat and when a store's condition changes, but the mere passing of time can give
// a hibernating region work, such as a merge.
func (m *Member) patrolRegions(round *schedule.Round) []*core.RegionInfo {
	// A short batch has reached the last region, so the next tick starts over.
	regions := round.Snapshot.Scan(m.cursor, nil, m.cfg.RegionsPerTick)
	m.cursor = nil
	if n := len(regions); n == m.cfg.RegionsPerTick {
		m.cursor = regions[n-1].Region.GetEndKey()
	}
	for _, r := range regions {
		m.planner.Inspect(round, r)
	}
	return regions
}

// newRound returns a round of scheduling decisions on snap.
func (m *Member) newRound(snap *core.Snapshot) *schedule.Round {
	start := func(o *schedule.Operator) bool { return m.addOperator(o) == "" }
	return &schedule.Round{Input: m.scheduleInput(snap), Schedulers: m.schedulers, Start: start}
}

// scheduleInput returns the input of the scheduling decisions on snap.
func (m *Member) scheduleInput(snap *core.Snapshot) schedule.Input {
	rules := m.cfg.Merging.addTo(m.cfg.Rules, m.cfg.Stores)
	rules.LocationLabels = schedule.LabelsInUse(rules.LocationLabels, snap)
	rules.EvictLeaderStores = append(m.schedulers.Stores(schedule.KindEvictLeader), rules.EvictLeaderStores...)
	return schedule.Input{
		Snapshot:          snap,
		Running:           m.ctl.Running(snap),
		Rand:              m.env.Rand,
		NextID:            func() uint64 { return m.ids.allocate(1, m.saveIDs) },
		Replicas:          m.cfg.Replicas,
		Timeout:           m.cfg.OperatorTimeout,
		Rules:             rules,
		Busy:              schedule.BusyLimit(m.cfg.BusyPercent),
		GrantLeaderStores: m.schedulers.Stores(schedule.KindGrantLeader),
	}
}

// addOperator starts an operator. It returns "" on success, or the reason for the rejection.
func (m *Member) addOperator(o *schedule.Operator) (reason string) {
	reason = m.ctl.Add(o)
	if reason != "" {
		return reason
	}
	m.counters.OperatorsStarted++
	m.awaitHeartbeat(o.Region)
	if event.HasSubscribers(&m.cfg.Events.OperatorStarted) {
		event.Publish(&m.cfg.Events.OperatorStarted, OperatorStarted{
			Member:   m.rep.id(),
			Operator: o,
			Input:    m.scheduleInput(m.cluster.View(m.now)),
		})
	}
	return ""
}

// onOperatorEnded counts and publishes an operator's outcome, and offers its slot to the next one.
// A zero record means that no operator has ended, and is ignored.
func (m *Member) onOperatorEnded(e schedule.OperatorRecord) {
	if e.Operator == nil {
		return
	}
	m.planner.OnEnded(e.Operator)
	switch e.Outcome {
	case schedule.OutcomeFinished:
		m.counters.OperatorsFinished++
	case schedule.OutcomeCanceled:
		m.counters.OperatorsCanceled++
		m.rep.recordState(stateOperatorCanceled, e.Operator.Region)
	case schedule.OutcomeExpired:
		m.counters.OperatorsExpired++
	}
	event.Publish(&m.cfg.Events.OperatorEnded, OperatorEnded{Member: m.rep.id(), OperatorRecord: e, Cluster: m.cluster})
}
