package harness

import (
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/harness/runs"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/nemesis/target"
	"ordeal/workloads"
	"ordeal/world"
)

const (
	// backlogStream separates the random numbers of the backlogs from others of the same seed.
	backlogStream = 0x6c6167
	// backlogMin and backlogMax bound the operations that the clients make at once while a node is
	// absent.
	backlogMin = 12
	backlogMax = 160
	// sparseWaveDivisor divides the number of keys that sparse clients fill. They would never use
	// most.
	sparseWaveDivisor = 16
	// Sparse clients are silent at the start of one in silentTermOdds terms.
	silentTermOdds = 3
)

// transitions passes the elections and faults of a server with a single group to its clients. Its
// methods need the run's lock.
type transitions struct {
	workloads.Transitions
	env *environment
	rng *rand.Rand
	// lastFault is the fault that has begun last.
	lastFault world.FaultRecord
	// alarm wakes the clients.
	alarm
}

// followLeaders counts the changes of leader, and makes the clients react to them, if the system
// reports them.
func (cl *clients) followLeaders() {
	watch := target.TraitsOf(cl.env.target).WatchLeaders
	if watch == nil || len(cl.record.homes) < 2 {
		return
	}
	t := &transitions{env: cl.env}
	t.rng = rand.New(rand.NewPCG(runs.WorkloadSeed(cl.cfg.Seed, cl.cfg.Workload), backlogStream))
	t.Election = target.ElectionOf(cl.env.target)
	t.NodeOf = cl.record.homeOf
	t.Sleep, t.Wake = t.sleep, t.wake
	isLong := cl.cfg.Duration >= generate.LongRunElections*t.Election || cl.record.plan.Schedule.FollowsLeaders()
	t.Sparse = isLong && cl.cfg.Bursts && cl.record.main().Load.IsKeyValue()
	if t.Sparse {
		cl.knobs.WaveKeys /= sparseWaveDivisor
	}
	cl.transitions = t
	watch(func(leader world.NodeID) {
		cl.env.Locked(func() {
			if t.Leader() != 0 && t.Leader() != leader {
				cl.record.leaderChanges++
			}
			t.Elected(cl.env.Now(), leader, t.backlog())
			if t.Sparse && xrand.OneIn(t.rng, silentTermOdds) {
				t.Silence()
			}
			if cl.env.Now().Sub(t.lastFault.From()) < time.Millisecond && t.cutsOff(t.lastFault) {
				t.CutOff(cl.env.Now()) // the fault that this election has triggered was reported first
			}
		})
	})
}

// backlog returns a random number of operations that an absent node should miss.
func (t *transitions) backlog() int { return xrand.LogBetween(t.rng, backlogMin, backlogMax) }

// forClients returns workloads.Ctx.Transitions. t may be nil.
func (t *transitions) forClients() *workloads.Transitions {
	if t == nil {
		return nil
	}
	return &t.Transitions
}

// beginSchedule announces the lasting faults of a schedule that begins now. t may be nil.
func (t *transitions) beginSchedule(s nemesis.Schedule) {
	if t == nil {
		return
	}
	t.setPatient(t.Sparse)
	lasts := func(e fault.Entry) bool { return e.For > 0 }
	t.Planned.Before = nemesis.RequestLead
	t.Planned.Expect(xslices.Select(s, lasts, func(e fault.Entry) world.Time { return t.env.Now().Add(e.At) }))
}

// endSchedule restores the clients' usual pace, on which the steps rely. t may be nil.
func (t *transitions) endSchedule() {
	if t != nil {
		t.Sparse = false
		t.setPatient(false)
		t.wake()
	}
}

// setPatient sets wallScheduler.isPatient. Its polls would be a quarter of the turns of a sparse
// run.
func (t *transitions) setPatient(isPatient bool) {
	if wall, ok := t.env.scheduler.(*wallScheduler); ok {
		wall.isPatient = isPatient
	}
}

// noteFault reports that the fault of an entry has begun or ended. t may be nil.
func (t *transitions) noteFault(e fault.Entry, r world.FaultRecord) {
	isOfNode := func(i world.Impairment) bool { return i.Kind != world.ClientImpaired }
	isOnlyOfClients := len(r.Impairments) > 0 && !slices.ContainsFunc(r.Impairments, isOfNode)
	if t == nil || e.For == 0 || r.Skipped != "" || isOnlyOfClients {
		return
	}
	if r.Active {
		t.lastFault = r
	}
	stores := target.NodesOf(t.env.target, target.RoleStore)
	switch {
	case r.Active && t.cutsOff(r):
		t.CutOff(t.env.Now())
	case r.Active && len(r.Nodes) < len(stores) && e.For >= t.Election/4:
		t.Disturbed(t.env.Now(), t.backlog())
	default:
		t.Disturbed(t.env.Now(), 0 /* backlog */)
	}
}

// cutsOff reports whether a fault takes the quorum from the leader.
func (t *transitions) cutsOff(r world.FaultRecord) bool {
	voters := target.VotersOf(t.env.target)
	lost := xslices.Count(voters, func(n world.NodeID) bool { return n != t.Leader() && separates(r, t.Leader(), n) })
	return 2*lost >= len(voters)
}

// separates reports whether a fault keeps two nodes from exchanging messages.
func separates(r world.FaultRecord, a, b world.NodeID) bool {
	return slices.ContainsFunc(r.Impairments, func(i world.Impairment) bool {
		if i.Kind == world.LinksCut {
			return (i.Node == a && slices.Contains(i.Peers, b)) || (i.Node == b && slices.Contains(i.Peers, a))
		}
		return (i.Kind == world.NodeDown || i.Kind == world.NodePaused) && (i.Node == a || i.Node == b)
	})
}

// deposingVariants lists the variants of faults from which a change of leader is expected.
var deposingVariants = []string{
	"kill/store", "pause/node", "partition/store", "transfer-leader/store", "deposed-leader/isolated",
}

// countLeaderChanges returns Summary.LeaderChanges.
func (rec *record) countLeaderChanges() *int {
	n := rec.leaderChanges + xslices.Count(rec.changeLog.list(), func(c datedChange) bool {
		return c.Done && (c.Kind == world.Election || c.Kind == world.LeaderTransfer)
	})
	isWatched := rec.changeLog.since != 0 || target.TraitsOf(rec.env.target).WatchLeaders != nil
	deposes := func(v fault.Variant) bool { return slices.Contains(deposingVariants, v.Name) }
	if n == 0 && !(isWatched && len(rec.homes) > 1 && slices.ContainsFunc(rec.plan.variants(), deposes)) {
		return nil
	}
	return &n
}
