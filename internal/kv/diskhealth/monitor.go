// Package diskhealth decides whether a node's disk is much slower than those of its peers. Stores
// and PD's members use it to give up their leadership.
//
// # The measure
//
// The delay of a disk at a moment is the duration of the longest operation that is then in progress.
// A [Monitor] averages that delay over time, not over operations, because a request is more likely to
// arrive during a long operation than during a short one. A disk that stalls for 1 s in every 10 s
// thus has a mean delay of 100 ms, like one that always takes 100 ms, however many fast syncs come in
// between.
//
// # The verdict
//
// A disk becomes slow if its mean delay, without its worst hiccup, is noticeable and several times that
// of half of its peers. It recovers once the mean, with that hiccup, is below half of this threshold.
//
// # Probes
//
// A node without load would take long to confirm a suspicion, and would mistake its silence for a
// recovery. It therefore probes its disk in each tick while the disk is suspect or slow, and so do its
// peers, for comparison. An idle cluster with healthy disks makes no probes.
//
// # Limits
//
// Flushes and compactions count only once they delay a commit, because a healthy disk also takes
// long to sync a large table. Simulated reads take no time, so runs test only slow syncs.
package diskhealth

import (
	"slices"
	"time"

	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/xslices"
	"ordeal/world"
)

const (
	// WindowPeriods is the number of periods over which the delay is averaged. A period lasts one
	// election timeout.
	WindowPeriods = 30
	// NoticeableDelay is the least mean delay of a slow disk.
	NoticeableDelay = 20 * time.Millisecond
	// SlowFactor is the least ratio between the mean delays of a slow disk and of its peers.
	SlowFactor = 4
	// marginFactor is the ratio between the thresholds at which a disk becomes slow and recovers. A
	// node with a slow disk also hands its leadership only to a peer whose disk is this many times
	// faster.
	marginFactor = 2
	// relapsePeriods is the time after a recovery within which a new verdict counts as a relapse. The
	// next recovery then takes another window.
	relapsePeriods = 4 * WindowPeriods
	// reportLifetimePeriods is the age at which the report of a peer is forgotten.
	reportLifetimePeriods = 3
)

// Report is a message that carries the results of its sender's [Monitor.Report].
type Report interface {
	GetSyncMillis() uint32
	GetDiskHealth() ordealpb.DiskHealth
}

// peer is the latest report of another node.
type peer struct {
	id uint64
	// at is the value of window.elapsed when the report arrived.
	at time.Duration
	// delay is the mean delay of the node's disk, or 0 if it is unknown.
	delay  time.Duration
	health ordealpb.DiskHealth
}

// Monitor measures the disk of one node, and compares it with the reports of other nodes. It is
// deterministic, and not safe for concurrent use.
type Monitor struct {
	window window
	// peers holds the recent reports, in no particular order.
	peers []peer
	// typical is the delay that half of the peers do not exceed. It keeps its value while no peer reports
	// one, and is 0 before the first report.
	typical time.Duration

	// longest is the duration of the longest operation that has ended since the last tick.
	// hasSynced is set if any of those operations was a sync.
	longest   time.Duration
	hasSynced bool
	// isProbing is set from the request of a probe until its sync has ended.
	isProbing bool
	// usedAt is the value of window.elapsed at the last use of the disk that was not a probe.
	usedAt time.Duration

	// isSlow is the verdict.
	isSlow bool
	// calmPeriods counts the consecutive periods in which a slow disk was below the threshold of recovery.
	// It recovers once they exceed probationPeriods.
	calmPeriods      int
	probationPeriods int
	// relapseUntil is the value of window.elapsed before which a new verdict is a relapse.
	relapseUntil time.Duration
}

// NewMonitor returns a monitor for a node with the given tick interval and election timeout.
func NewMonitor(tick time.Duration, electionTicks int) *Monitor {
	return &Monitor{window: window{tick: tick, period: tick * time.Duration(electionTicks)}}
}

// OnSynced records a completed sync. wait is the time since the start of the turn that requested it,
// and so includes the reads and writes that have blocked the node meanwhile.
func (m *Monitor) OnSynced(wait time.Duration) {
	m.longest = max(m.longest, wait)
	m.hasSynced = true
	if !m.isProbing {
		m.usedAt = m.window.elapsed
	}
	m.isProbing = false
}

// OnRead records the longest read of a file since the last tick, or 0. It must precede [Monitor.Tick].
func (m *Monitor) OnRead(wait time.Duration) {
	// A fast read may come from the page cache, and proves nothing about the disk.
	if wait < NoticeableDelay {
		return
	}
	m.longest = max(m.longest, wait)
	if !m.needsProbes() {
		m.usedAt = m.window.elapsed
	}
}

// OnReport records the report in a message of another node.
func (m *Monitor) OnReport(from uint64, r Report) {
	p := m.findPeer(from)
	if p == nil {
		m.peers = append(m.peers, peer{id: from})
		p = &m.peers[len(m.peers)-1]
	}
	p.at = m.window.elapsed
	p.delay = time.Duration(r.GetSyncMillis()) * time.Millisecond
	p.health = r.GetDiskHealth()
}

// findPeer returns the recent report of a node, or nil.
func (m *Monitor) findPeer(id uint64) *peer {
	for i := range m.peers {
		if m.peers[i].id == id {
			return &m.peers[i]
		}
	}
	return nil
}

// Tick must be called at each tick of the node. isBusy must be set while a sync is pending, and
// keeps Tick from requesting another. Tick returns the probes that the node must make in this turn.
func (m *Monitor) Tick(now world.Time, isBusy bool) Probes {
	m.window.advance(now)
	if m.hasSynced || m.longest > 0 {
		m.window.record(m.longest)
	}
	m.longest = 0
	m.hasSynced = false
	if m.window.isPeriodOver() {
		m.window.endPeriod()
		m.updateTypical()
		m.updateVerdict()
	}
	if !m.needsProbes() {
		return Probes{}
	}
	m.isProbing = m.isProbing || !isBusy
	return Probes{Read: true, Sync: !isBusy}
}

// Probes lists the operations with which a node must measure its disk.
type Probes struct {
	// Read requests a call of engine.Engine.ProbeRead.
	Read bool
	// Sync requests a commit, which may be empty, and a sync.
	Sync bool
}

// needsProbes reports whether the disk of this node or of a peer is suspect or slow.
func (m *Monitor) needsProbes() bool {
	isInDoubt := func(p peer) bool { return p.health != ordealpb.DiskHealth_DISK_SOUND }
	return m.health() != ordealpb.DiskHealth_DISK_SOUND || slices.ContainsFunc(m.peers, isInDoubt)
}

// updateTypical forgets old reports, and computes m.typical from the others.
func (m *Monitor) updateTypical() {
	oldest := m.window.elapsed - reportLifetimePeriods*m.window.period
	m.peers = slices.DeleteFunc(m.peers, func(p peer) bool { return p.at < oldest })
	hasDelay := func(p peer) bool { return p.delay > 0 }
	delays := xslices.Select(m.peers, hasDelay, func(p peer) time.Duration { return p.delay })
	if len(delays) > 0 {
		slices.Sort(delays)
		m.typical = delays[(len(delays)-1)/2]
	}
}

// updateVerdict decides whether the disk is slow.
func (m *Monitor) updateVerdict() {
	threshold := max(NoticeableDelay, SlowFactor*m.typical)
	if m.isSlow {
		m.updateRecovery(threshold / marginFactor)
		return
	}
	isComparable := slices.ContainsFunc(m.peers, func(p peer) bool { return p.delay > 0 })
	if !isComparable || m.window.sustainedDelay() < threshold {
		return
	}
	m.isSlow = true
	m.calmPeriods = 0
	m.probationPeriods = 0
	if m.window.elapsed < m.relapseUntil {
		m.probationPeriods = WindowPeriods
	}
}

// updateRecovery ends the verdict once the mean delay has been below threshold for long enough.
func (m *Monitor) updateRecovery(threshold time.Duration) {
	if m.window.meanDelay == 0 || m.window.meanDelay >= threshold {
		m.calmPeriods = 0
		return
	}
	m.calmPeriods++
	if m.calmPeriods > m.probationPeriods {
		m.isSlow = false
		m.relapseUntil = m.window.elapsed + relapsePeriods*m.window.period
	}
}

// health returns the state of this node's disk. Probes alone keep a disk suspect for at most one window,
// or an idle cluster of equally slow disks would never come to rest.
func (m *Monitor) health() ordealpb.DiskHealth {
	switch {
	case m.isSlow:
		return ordealpb.DiskHealth_DISK_SLOW
	case m.window.excess > 0 && m.window.elapsed-m.usedAt < m.window.length():
		return ordealpb.DiskHealth_DISK_SUSPECT
	}
	return ordealpb.DiskHealth_DISK_SOUND
}

// Report returns the fields for a message to a peer: the mean delay, rounded up to milliseconds or 0 if
// it is unknown, and the state of the disk.
func (m *Monitor) Report() (syncMillis uint32, health ordealpb.DiskHealth) {
	return uint32((m.window.meanDelay + time.Millisecond - 1).Milliseconds()), m.health()
}

// IsSlow reports whether this node's disk is slow.
func (m *Monitor) IsSlow() bool { return m.isSlow }

// IsPeerSlow reports whether another node has recently reported a slow disk.
func (m *Monitor) IsPeerSlow(id uint64) bool {
	p := m.findPeer(id)
	return p != nil && p.health == ordealpb.DiskHealth_DISK_SLOW
}

// Prefers reports whether this node should hand its leadership to another one because of their disks.
// Two nodes never prefer each other once their reports have arrived.
func (m *Monitor) Prefers(id uint64) bool {
	p := m.findPeer(id)
	return m.isSlow && p != nil && p.delay > 0 && !m.IsPeerSlow(id) && marginFactor*p.delay <= m.window.meanDelay
}
