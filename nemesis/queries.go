package nemesis

import (
	"bytes"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// These queries work on any target. If it lacks a capability, they return the result for
// a system in which the corresponding faults never happen.

// callOptional calls a capability's method, or returns the zero value if the target lacks the
// capability.
func callOptional[P, R any](t target.Target, method func(P) R) (result R) {
	if p, ok := target.As[P](t); ok {
		return method(p)
	}
	return result
}

func storesOf(t target.Target) []world.NodeID  { return target.NodesOf(t, target.RoleStore) }
func pdsOf(t target.Target) []world.NodeID     { return target.NodesOf(t, target.RolePD) }
func clientsOf(t target.Target) []world.NodeID { return target.NodesOf(t, target.RoleClient) }

// nonVotersOf returns the stores that never vote; see target.Node.NonVoter. t may be nil.
func nonVotersOf(t target.Target) []world.NodeID {
	if t == nil {
		return nil
	}
	return xslices.Difference(storesOf(t), target.VotersOf(t))
}

// electableFollowers returns the followers of r, except the stores that never vote. It includes
// other learners, which a promotion may turn into voters at any time.
func electableFollowers(t target.Target, r target.Region) []world.NodeID {
	return xslices.Difference(r.Followers(), nonVotersOf(t))
}

// implicitRegionID is the ID of the single implicit region of a target without a RegionMap.
const implicitRegionID = 1

// regionsOf returns the target's regions. A target without a RegionMap is treated as one region.
func regionsOf(t target.Target) []target.Region {
	if r, ok := target.As[target.RegionMap](t); ok {
		return r.Regions()
	}
	whole := target.Region{ID: implicitRegionID, Leader: callOptional(t, target.Leaders.Leader)}
	for _, n := range t.Nodes() {
		if n.Role == target.RoleStore {
			whole.Peers = append(whole.Peers, target.Peer{ID: uint64(n.ID), Store: n.ID, Learner: n.NonVoter})
		}
	}
	return []target.Region{whole}
}

func pdLeader(t target.Target) world.NodeID { return callOptional(t, target.PDLeaders.PDLeader) }

func failpointsOf(t target.Target) []string {
	return callOptional(t, target.FailpointControl.Failpoints)
}

func statesOf(t target.Target) []string { return callOptional(t, target.StateWatch.States) }

// decommissionedStores returns the stores that are being or have been decommissioned.
func decommissionedStores(t target.Target) []world.NodeID {
	return callOptional(t, target.Losses.Decommissioning)
}

func lostStores(t target.Target) []world.NodeID {
	return callOptional(t, target.Losses.DestroyedStores)
}

func wipedStores(t target.Target) []target.WipedStore {
	return callOptional(t, target.Losses.WipedStores)
}

func damagesOf(t target.Target) []target.Damage { return callOptional(t, target.Losses.Damages) }

// joinedCount returns the number of replacement stores that have joined.
func joinedCount(t target.Target) int { return callOptional(t, target.Losses.Joined) }

// replacementOf returns the store that replaced a discarded one, or 0.
func replacementOf(t target.Target, n world.NodeID) world.NodeID {
	return callOptional(t, func(r target.Losses) world.NodeID { return r.ReplacementOf(n) })
}

func upOnly(t target.Target, nodes []world.NodeID) []world.NodeID { return xslices.Filter(nodes, t.Up) }

// canLoseStore reports whether a majority of the voters stays up if one more goes down.
func canLoseStore(t target.Target) bool {
	voters := target.VotersOf(t)
	return len(upOnly(t, voters))-1 > len(voters)/2
}

// The following helpers query regions. Each call takes a new snapshot from the target, and a
// region may split, merge or move during any call that blocks. A fault therefore resolves its index
// once, and refers to the region by ID from then on.

// regionsFrom returns the regions in the order in which a fault with the index k tries them. It starts at
// the k-th by start key and wraps around, but idle regions come last.
func regionsFrom(t target.Target, k uint64) []target.Region {
	regions := regionsOf(t)
	var busy, idle []target.Region
	for i := range regions {
		if r := xslices.Nth(regions, k+uint64(i)); r.Idle {
			idle = append(idle, r)
		} else {
			busy = append(busy, r)
		}
	}
	return append(busy, idle...)
}

// regionAt returns the first of regionsFrom, or the zero Region if there is none.
func regionAt(t target.Target, k uint64) target.Region {
	if regions := regionsFrom(t, k); len(regions) > 0 {
		return regions[0]
	}
	return target.Region{}
}

// SelectRegion is like regionAt, but skips the fault if the region or its replicas are unknown.
func (s *Scope) SelectRegion(k uint64) target.Region {
	r := regionAt(s.Target, k)
	if len(r.Peers) == 0 {
		s.Skipf("no region is known")
	}
	s.NoteRegion(r)
	return r
}

// SelectRegionWithLeader is like regionWithLeader, but skips the fault if there is no such region.
func (s *Scope) SelectRegionWithLeader(k uint64) target.Region {
	r, ok := regionWithLeader(s.Target, k)
	if !ok {
		s.Skipf("no region has a known leader")
	}
	s.NoteRegion(r)
	return r
}

// regionWithLeader returns the first of regionsFrom whose leader is known and up.
func regionWithLeader(t target.Target, k uint64) (target.Region, bool) {
	for _, r := range regionsFrom(t, k) {
		if hasLiveLeader(t, r) {
			return r, true
		}
	}
	return target.Region{}, false
}

func hasLiveLeader(t target.Target, r target.Region) bool { return r.Leader != 0 && t.Up(r.Leader) }

func regionByID(t target.Target, id uint64) (target.Region, bool) {
	for _, r := range regionsOf(t) {
		if r.ID == id {
			return r, true
		}
	}
	return target.Region{}, false
}

// precedes reports whether region a ends where b starts.
func precedes(a, b target.Region) bool { return len(a.End) > 0 && bytes.Equal(a.End, b.Start) }

func areAdjacent(a, b target.Region) bool { return precedes(a, b) || precedes(b, a) }

// spareStores returns the stores that can take a new replica of r: those that are up, are not being
// decommissioned, and have none.
func spareStores(t target.Target, r target.Region) []world.NodeID {
	inService := xslices.Difference(storesOf(t), decommissionedStores(t))
	return upOnly(t, xslices.Difference(inService, r.Stores()))
}

// SelectSpareStore returns the k-th spare store, wrapping around, as the choice of a field. It skips
// the fault if there is none.
func (s *Scope) SelectSpareStore(field string, r target.Region, k uint64) world.NodeID {
	spare := s.NonEmpty(spareStores(s.Target, r), "every running store already has a replica of region %d", r.ID)
	return s.ChooseNode(field, spare, k)
}

// attractClients announces to the clients that a fault is about to affect a region.
func attractClients(t target.Target, r target.Region) {
	clients, hasClients := target.As[target.Clients](t)
	feed, hasFeed := target.As[target.ChangeFeed](t)
	if hasClients && hasFeed {
		c := feed.KeysOf(r)
		c.Kind = world.Disturbance
		clients.Attract(c)
	}
}

// After an admin command is accepted, a fault polls for its effect settlePolls times, at intervals
// of settleInterval scaled by the target's pace. This also bounds the delay of a fault that waits
// for it.
const (
	settlePolls    = 10
	settleInterval = 20 * time.Millisecond
)

// waitUntil calls done at the given interval until it reports true, or until the time limit has
// passed. It returns the last result.
func waitUntil(p world.Proc, limit, every time.Duration, done func() bool) bool {
	for end := p.Now().Add(limit); !done(); p.Sleep(every) {
		if p.Now() >= end {
			return false
		}
	}
	return true
}

// awaitRegion polls the region until the changed function returns true, at most settlePolls times,
// and returns the region's last state. ok is false if the change was not observed. Callers pass
// wait=false after a failed command. The region is then still checked once, because a failed
// command may have had an effect.
func awaitRegion(s *Scope, id uint64, wait bool, changed func(target.Region) bool) (now target.Region, ok bool) {
	every := timeScaleOf(s.Target).scale(settleInterval)
	polls := settlePolls
	if target.TraitsOf(s.Target).WatchLeaders != nil { // a poll is free, and the next leader may follow soon
		every, polls = settleInterval, int(settlePolls*every/settleInterval)
	}
	for poll := 0; ; poll++ {
		if r, exists := regionByID(s.Target, id); exists {
			now = r
			if changed(r) {
				return now, true
			}
		}
		if !wait || poll == polls {
			return now, false
		}
		s.Sleep(every)
	}
}

// onState calls then once, in a proc of its own, when a store reaches a state in the region with
// the given ID, or in any region if that is 0. cancel ends the wait.
func onState(
	t target.Target, state string, region uint64, then func(world.Proc, target.Match),
) (cancel func(), err error) {
	return capability[target.StateWatch](t).Await(target.Condition{State: state}, region, then)
}

// servingTimeout is the time to wait for a restarted node to serve, both within a fault and after
// HealAll, and servingPoll is the polling interval. Java programs take ten seconds to start on a
// busy machine.
const (
	servingTimeout = 20 * time.Second
	servingPoll    = 50 * time.Millisecond
)

// awaitServing waits until a restarted node is serving, and returns false on timeout. If the target
// does not implement Processes, it waits for the usual startup time.
func awaitServing(s *Scope, n world.NodeID) bool {
	processes, ok := target.As[target.Processes](s.Target)
	if !ok {
		s.Sleep(timeScaleOf(s.Target).scale(restartUp))
		return true
	}
	return waitUntil(s, servingTimeout, servingPoll, func() bool { return processes.Serves(s, n) })
}

// Before all nodes of a real system lose power, the nemesis waits up to workloadWaitTimeout for the
// system to serve, and then lets it run for workloadDuration. A system with no recent writes has
// nothing to lose.
const (
	workloadWaitTimeout = 5 * time.Second
	workloadDuration    = 500 * time.Millisecond
)

// awaitWorkload lets the clients of a real system write before a blackout, and dates the fault to
// the end of that wait.
func awaitWorkload(s *Scope) {
	if !isPaced(s.Target) {
		return
	}
	// Stores that are down stay down meanwhile, and without a majority the others cannot serve.
	voters := target.VotersOf(s.Target)
	up := upOnly(s.Target, voters)
	if 2*len(up) <= len(voters) {
		return
	}
	processes, ok := target.As[target.Processes](s.Target)
	idle := func(n world.NodeID) bool { return ok && !processes.Serves(s, n) }
	waitUntil(s, workloadWaitTimeout, servingPoll, func() bool { return !slices.ContainsFunc(up, idle) })
	s.Sleep(workloadDuration)
	s.MarkBegin()
}

// firstNotServing returns the first store that is down or known not to be serving, or 0.
func firstNotServing(p world.Proc, t target.Target) world.NodeID {
	s, ok := target.As[target.Processes](t)
	return xslices.Find(storesOf(t), func(n world.NodeID) bool { return !t.Up(n) || ok && !s.Serves(p, n) })
}

// restartPauseMax bounds the pause between the restarts of awaitAllServing, which doubles each time.
// The starts of a store that keeps exiting would otherwise cost more than the rest of the run.
const restartPauseMax = 2 * time.Second

// awaitAllServing waits until all stores are serving, and restarts any that exit meanwhile, because
// a process may only now notice a disk fault. A store that never recovers is not an error here; the
// clients and checkers detect that.
func awaitAllServing(p world.Proc, t target.Target, tb *Table) (evidence Evidence) {
	if !has[target.Processes](t) {
		return evidence
	}
	pause := servingPoll
	nextRestart := p.Now()
	for end := p.Now().Add(servingTimeout); firstNotServing(p, t) != 0; p.Sleep(servingPoll) {
		if p.Now() >= end {
			name := NameOf(t, firstNotServing(p, t))
			return evidence.merge(withoutEffect("%s is not serving after %v", name, servingTimeout))
		}
		allUp := len(upOnly(t, storesOf(t))) == len(storesOf(t))
		if allUp || p.Now() < nextRestart {
			continue
		}
		again, _ := tb.startUnheld(storesOf(t)) // failures are retried
		evidence = evidence.merge(again)
		nextRestart = p.Now().Add(pause)
		pause = min(2*pause, restartPauseMax)
	}
	return evidence
}
