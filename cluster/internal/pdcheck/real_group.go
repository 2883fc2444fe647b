package pdcheck

import (
	"math"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/cluster"
	"ordeal/internal/engine/simdisk"
	"ordeal/internal/proto/metapb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
	"ordeal/internal/version"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/pd"
	"ordeal/world"
	"ordeal/world/sim"
)

// Under random faults, a call may fail and a member may be late, so a PD that needs a timeout for
// everything would pass. ExerciseRealGroup instead performs one action at a time on a group that is
// otherwise healthy. Each outcome is then known, and so is the number of ticks that it may take.

// The properties of ExerciseRealGroup.
var (
	// PromptCalls covers the calls of a healthy PD.
	PromptCalls = checker.Property{
		Title: "call of PD has no prompt effect",
		Text:  "A healthy PD performs each valid call without any timeout, and after one lost message with one retry.",
	}
	// Failover covers the faults after which PD must serve again.
	Failover = checker.Property{
		Title: "PD does not recover in time",
		Text:  "PD replaces a failed leader, updates a lagging member and rebuilds lost data in time, and keeps its state.",
	}
	// Admission covers the disks with which members start.
	Admission = checker.Property{
		Title: "PD member runs on a wrong disk",
		Text:  "A member takes no part with a disk that is empty, outdated or not its own.",
	}
	// Founding covers the start of a cluster, and its upgrade.
	Founding = checker.Property{
		Title: "PD founds or upgrades a cluster wrongly",
		Text:  "PD starts a cluster and raises its version exactly when it may, and chooses settings that protect data.",
	}
)

// The designed durations, in ticks. They repeat those in package pd, so that a change there is
// noticed.
const (
	raftHeartbeatTicks = 2
	raftElectionTicks  = 10
	// snapshotResendTicks is the time after which a leader repeats a snapshot.
	snapshotResendTicks = 3 * raftElectionTicks
	// failoverTicks covers two randomized election timeouts, since the first candidate may have an
	// older log than the others.
	failoverTicks = 4 * raftElectionTicks
	// schedulingTicks is the interval between the scheduling ticks in the exercise.
	schedulingTicks = 2
	// disconnectTicks is the silence after which a store counts as stopped in the exercise.
	disconnectTicks = 10
)

// lossWindow bounds the position of the lost packet among those of an action.
const lossWindow = 24

// RealGroupVariants lists the variants of the faults of ExerciseRealGroup.
var RealGroupVariants = []string{
	restartVariant, isolated.variant, lossy.variant, slowDisk.variant, wipedDisk.variant, olderDisk.variant,
	lostData.variant,
}

// realGroup is an exercise of real members, with a model of the state that they must have.
type realGroup struct {
	realNetwork
	// cfg is the configuration of a new member.
	cfg pd.Config
	// voters lists the current members, and retired those that the current action has removed.
	voters, retired []*realMember
	// lastRequest is the ID of the latest request.
	lastRequest uint64
	// posted holds the requests that collect has yet to wait for.
	posted []*ordealpb.PDRequest

	// clusterID is 0 until the first response.
	clusterID uint64
	// stores lists all registered stores. Their IDs count from 1.
	stores []*reportingStore
	// region is the next heartbeat of the only region.
	region     *pdpb.RegionHeartbeatRequest
	settings   pd.Settings
	version    *ordealpb.ClusterVersion
	safePoints *pdpb.GCState
	recovery   *ordealpb.RecoveryRecord
	// lastID and lastTimestamp are the highest that PD has allocated.
	lastID, lastTimestamp uint64
}

// reportingStore is a mock store that keeps PD's checkpoints.
type reportingStore struct {
	meta       *metapb.Store
	versions   *ordealpb.NodeVersions
	checkpoint *ordealpb.PDCheckpoint
	// watermark is the one in the store's last heartbeat, and echoed that in PD's last message.
	watermark, echoed uint64
}

// groupAction is an action of ExerciseRealGroup. It begins and ends with a healthy group.
type groupAction struct {
	property checker.Property
	// needs is the fault without which the action is omitted, or nil.
	needs   *fault
	perform func(*realGroup)
}

// ExerciseRealGroup founds a group of real PD members, performs validCalls and memberFaults in a
// random order, and returns the first wrong or late outcome as a *checker.Violation. The result
// depends only on the step.
func ExerciseRealGroup(env Env) error {
	return newRealGroup(env).run(slices.Concat(validCalls, memberFaults))
}

// newRealGroup returns an exercise without members.
func newRealGroup(env Env) *realGroup {
	g := &realGroup{cfg: pd.DefaultConfig(), safePoints: &pdpb.GCState{}, recovery: &ordealpb.RecoveryRecord{}}
	g.realNetwork = realNetwork{
		exercise:      newExercise(env),
		property:      Founding,
		ticks:         1, // PD takes the time 0 for "never"
		responses:     map[uint64]*ordealpb.PDResponse{},
		onStorePacket: g.onPacket,
	}
	g.cfg.Events = env.Events
	g.cfg.ClusterID = xrand.Pick[uint64](g.rng, 0, 1)
	g.cfg.Tick = roundTime
	g.cfg.ScheduleEvery = schedulingTicks * roundTime
	g.cfg.StoreDisconnectAfter = disconnectTicks * roundTime
	g.cfg.StoreDownAfter = time.Hour
	g.cfg.ClockOrigin = 24 * time.Hour
	g.cfg.LogEntriesMax = xrand.Pick(g.rng, 2, g.cfg.LogEntriesMax)
	offset := g.rng.Uint64N(raftElectionTicks)
	g.cfg.Jitter = func(member, term uint64) int { return int((offset + 3*member + term) % raftElectionTicks) }
	return g
}

// run performs the exercise with the given actions.
func (g *realGroup) run(actions []groupAction) (err error) {
	defer func() {
		g.healAll()
		if r := recover(); r == (abandoned{}) {
			err = g.violation
		} else if r != nil {
			panic(r)
		}
		for _, m := range g.members {
			m.powerOff()
		}
	}()
	order := g.rng.Perm(len(actions))
	g.foundCluster()
	for _, i := range order {
		g.round++
		if a := actions[i]; a.needs == nil || g.Step.Allows(a.needs.variant) {
			g.act(requestAction, func() { g.perform(a) })
		}
	}
	g.notes = nil // they cannot explain the failure of a later step
	return nil
}

// perform performs an action, and checks the resulting state. Half of the calls lose a packet. A
// fault first gets enough members for a majority to remain.
func (g *realGroup) perform(a groupAction) {
	g.property = a.property
	for a.needs != nil && a.needs != lostData && len(g.voters) < 3 {
		g.addMember()
	}
	if a.property == PromptCalls && len(g.voters) > 1 && g.Step.Allows(lossy.variant) && xrand.OneIn(g.rng, 2) {
		g.impair(lossy, g.leader())
		g.packetsUntilLoss = 1 + g.rng.IntN(lossWindow)
	}
	a.perform(g)
	g.verifyState()
	g.healAll()
	g.verifyMembers()
	g.retryTicks, g.hasSentSnapshot = 0, false
}

// impair gives a member a fault until healAll, in place of any other.
func (g *realGroup) impair(f *fault, m *realMember) { g.inject(f, m.id, math.MaxInt) }

// healAll ends all faults.
func (g *realGroup) healAll() {
	g.endFaults(func(activeFault) bool { return true })
	g.packetsUntilLoss = 0
}

// newMember returns a member with an empty disk, which has not started.
func (g *realGroup) newMember() *realMember {
	m := &realMember{id: cluster.PDNode + world.NodeID(len(g.members)), cfg: g.cfg, disk: simdisk.New()}
	g.members = append(g.members, m)
	return m
}

// addresses returns the addresses of the voters.
func (g *realGroup) addresses() []world.Addr {
	return xslices.Map(g.voters, func(m *realMember) world.Addr { return world.Addr{Node: m.id} })
}

// leader returns the voter that leads in the highest term, or nil.
func (g *realGroup) leader() (leader *realMember) {
	for _, m := range g.voters {
		if m.Member != nil && m.Term() != 0 && (leader == nil || m.Term() > leader.Term()) {
			leader = m
		}
	}
	return leader
}

// anyFollower returns a random voter other than the leader.
func (g *realGroup) anyFollower() *realMember {
	return xrand.Pick(g.rng, xslices.Without(g.voters, g.leader())...)
}

// isSettled reports whether there is a leader, whose members are the voters, and whose log all
// running voters without a fault have applied.
func (g *realGroup) isSettled() bool {
	leader := g.leader()
	isVoter := func(listed *ordealpb.PDMember, m *realMember) bool {
		return listed.GetId() == uint64(m.id) && !listed.GetLearner()
	}
	lags := func(m *realMember) bool {
		isExcused := m.Member == nil || g.suffers(m, isolated)
		return !isExcused && m.Applied() != leader.Applied()
	}
	return leader != nil && slices.EqualFunc(leader.Members().GetMembers(), g.voters, isVoter) &&
		!slices.ContainsFunc(g.voters, lags)
}

// awaitSettled waits until isSettled holds, for at most limit ticks.
func (g *realGroup) awaitSettled(limit int) {
	g.await(limit, g.isSettled, "agreeing on a leader, on the members and on the log")
}

// idle lets ticks pass, during which the leader must not change.
func (g *realGroup) idle(ticks int) {
	leader := g.leader()
	term := leader.Term()
	for range ticks {
		g.tick()
	}
	g.require(leader.Term() == term, "%s has lost its leadership without a cause", mention(leader.id))
}

// sendTo sends a request to a member, and returns its ID. Stores send messages, and others calls.
func (g *realGroup) sendTo(m *realMember, from world.NodeID, req *ordealpb.PDRequest) uint64 {
	g.require(m != nil, "PD has no leader for %s", wire.BodyName(req))
	g.lastRequest++
	req.Id = g.lastRequest
	ev := world.Event{Kind: world.EventMessage, From: world.Addr{Node: from}, Payload: wire.Marshal(req)}
	kind := sim.KindMessage
	if from == adminNode {
		ev.Kind, ev.Call, kind = world.EventRequest, world.CallID(req.Id), sim.KindRequest
	}
	g.World.TraceDelivery(kind, from, m.id, ev.Call, ev.Payload)
	m.inbox = append(m.inbox, ev)
	return req.Id
}

// post calls the leader, and leaves the response to collect.
func (g *realGroup) post(body proto.Message) {
	req := wire.Wrap(&ordealpb.PDRequest{}, body)
	g.sendTo(g.leader(), adminNode, req)
	g.posted = append(g.posted, req)
}

// postAs is like post, for the message of a store.
func (g *realGroup) postAs(s *reportingStore, body proto.Message) {
	req := wire.Wrap(&ordealpb.PDRequest{SenderVersions: s.versions, Checkpoint: s.checkpoint}, body)
	if req.GetStoreHeartbeat() != nil {
		s.watermark++
		req.SenderWatermark = s.watermark
	}
	g.sendTo(g.leader(), world.NodeID(s.meta.GetId()), req)
	g.posted = append(g.posted, req)
}

// onPacket passes a message of PD to a store.
func (g *realGroup) onPacket(to world.NodeID, p *ordealpb.StorePacket) {
	s := g.stores[to-1]
	s.echoed = p.GetReceiverWatermark()
	s.versions.Cluster = max(s.versions.GetCluster(), p.GetClusterVersion())
	if c := p.GetPd().GetCheckpoint(); wire.IsNewerCheckpoint(c, s.checkpoint) {
		s.checkpoint = c
	}
}

// collect returns the responses to the posted requests, all of which must have the given outcome.
// They must arrive without a tick, except that the leader polls once for the end of a membership
// change.
func (g *realGroup) collect(want pdpb.ErrorType) (responses []*ordealpb.PDResponse) {
	for _, req := range g.posted {
		limit := 0
		if req.GetChangePdMember() != nil {
			limit = 1
		}
		name := wire.BodyName(req)
		g.await(limit, func() bool { return g.responses[req.GetId()] != nil }, "the response to %s", name)
		resp := g.responses[req.GetId()]
		g.require(wire.BodyName(resp) == name, "PD's leader responded {%v} to %s", resp, name)
		header := wire.Inner(resp).(interface{ GetHeader() *pdpb.ResponseHeader }).GetHeader()
		g.require(header.GetError().GetType() == want, "PD responded {%v} to {%v}, want %s",
			header, wire.Inner(req), want)
		if g.clusterID == 0 {
			g.clusterID = header.GetClusterId()
		}
		g.require(header.GetClusterId() == g.clusterID, "the cluster ID is %d, want %d",
			header.GetClusterId(), g.clusterID)
		responses = append(responses, resp)
	}
	g.posted = nil
	return responses
}

// call makes a call that PD must accept, and returns its response.
func (g *realGroup) call(body proto.Message) *ordealpb.PDResponse {
	g.post(body)
	return g.collect(pdpb.ErrorType_OK)[0]
}

// callInVain makes a call that PD must refuse with an error that clients retry.
func (g *realGroup) callInVain(body proto.Message) {
	g.post(body)
	g.collect(pdpb.ErrorType_UNKNOWN)
}

// requireEqual compares a message, which name describes, with the expected one.
func (g *realGroup) requireEqual(name string, got, want proto.Message) {
	difference := wire.Difference(got, want)
	g.require(difference == "", "in %s, %s", name, difference)
}

// clusterVersion returns the record of a version that is not held.
func clusterVersion(v version.Version) *ordealpb.ClusterVersion {
	return &ordealpb.ClusterVersion{Version: uint32(v)}
}
