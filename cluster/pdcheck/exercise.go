package pdcheck

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/engine"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/pdpb"
	"ordeal/internal/proto/wire"
	"ordeal/pd"
	"ordeal/pd/schedule"
	"ordeal/world"
)

const (
	// rounds is the length of an exercise. In each round, the mock cluster changes, sends its
	// heartbeats, and executes PD's commands.
	rounds = 120
	// roundTime is the time between two rounds on PD's clock.
	roundTime = 200 * time.Millisecond
	// One in restartOdds rounds restarts PD.
	restartOdds = 40
	// memberNode is the node of the only PD member.
	memberNode = 100
	// mockNode is the sender of all messages.
	mockNode = 1
)

// Exercise runs a PD with a random configuration against mock stores, and calls report for each
// wrong decision. The result depends only on rng. It returns an error if PD cannot run.
func Exercise(rng *rand.Rand, report func(Violation)) (err error) {
	st := &stepper{cfg: randomConfig(rng), rng: rng, disk: engine.NewSimDisk()}
	defer func() { err = errors.Join(err, st.disk.Close()) }()
	Watch(st.cfg.Events, report)
	mock := newMockCluster(rng, st.cfg.Replicas)
	for range rounds {
		st.now = st.now.Add(roundTime)
		if st.member == nil || rng.IntN(restartOdds) == 0 {
			if err := st.restart(); err != nil {
				return fmt.Errorf("start PD: %w", err)
			}
		}
		for _, cmd := range st.deliver(mock.nextRound()) {
			mock.execute(cmd)
		}
	}
	return nil
}

// pick returns one of the choices at random.
func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// randomConfig returns a configuration whose timeouts last a few rounds, and whose limits are
// within reach of a few regions.
func randomConfig(rng *rand.Rand) pd.Config {
	cfg := pd.DefaultConfig()
	cfg.Events = &pd.Events{}
	cfg.Tick = roundTime
	cfg.ScheduleEvery = 2 * roundTime
	cfg.Replicas = pick(rng, 1, 2, 3, 3, 3, 3, 4, 5)
	cfg.StoreDisconnectAfter = 2 * roundTime
	cfg.StoreDownAfter = pick[time.Duration](rng, 3, 8) * roundTime
	cfg.OperatorTimeout = pick[time.Duration](rng, 6, 30, 30) * roundTime
	cfg.Limits = schedule.Limits{
		OperatorsMax:               pick(rng, 3, 16, 16),
		OperatorsPerStoreMax:       pick(rng, 2, 8, 8),
		LeaderTransfersMax:         pick(rng, 1, 4),
		LeaderTransfersPerStoreMax: pick(rng, 1, 4),
	}
	cfg.Rules = schedule.Rules{
		LocationLabels:     mockLabels[:pick(rng, 0, 0, 1, 2)],
		TolerancePercent:   pick(rng, 0, 0, 20),
		SplitBytes:         pick[uint64](rng, 0, 24*mebibyte),
		SplitKeys:          pick[uint64](rng, 0, 24),
		MergeBytes:         pick[uint64](rng, 0, 4*mebibyte),
		MergeKeys:          pick[uint64](rng, 0, 4),
		SplitMergeInterval: pick(rng, 0, 5*roundTime),
		MergeLoadMax:       pick[uint64](rng, 0, 16),
		HotBytes:           pick[uint64](rng, 0, 4, 4),
	}
	cfg.Schedulers = nil
	for _, s := range schedule.Schedulers() {
		isPerStore := s.Check == nil && s.Schedule == nil
		if !isPerStore && s.Name != string(schedule.KindScatter) && rng.IntN(4) > 0 {
			cfg.Schedulers = append(cfg.Schedulers, s.Name)
		}
	}
	return cfg
}

// stepper runs a single PD member without a simulator. Its disk syncs at once.
type stepper struct {
	cfg  pd.Config
	rng  *rand.Rand
	disk *engine.SimDisk
	// engine is nil until the first start.
	engine *engine.Engine
	member *pd.Member
	now    world.Time
	// timers holds the member's pending timers.
	timers []timer
}

// timer is a pending timer of the member.
type timer struct {
	at    world.Time
	token uint64
}

// restart replaces the member with one that knows only what is on the disk.
func (st *stepper) restart() (err error) {
	if st.engine == nil {
		st.engine, err = st.disk.Open()
		if err != nil {
			return err
		}
	}
	env := world.Env{Addr: world.Addr{Node: memberNode}, Rand: st.rng, Nonce: st.rng.Uint64()}
	st.member, err = pd.New(st.cfg, env, st.engine)
	if err != nil {
		return err
	}
	st.timers = nil
	st.step(nil)
	if st.member.Term() == 0 {
		return errors.New("the only member was not elected")
	}
	return nil
}

// deliver passes requests to the member, with the expired timers at random positions among them. It
// returns the commands in the responses.
func (st *stepper) deliver(requests []proto.Message) []*pdpb.RegionHeartbeatResponse {
	from := world.Addr{Node: mockNode}
	var events []world.Event
	for _, req := range requests {
		payload := wire.Marshal(wire.Wrap(&ordealpb.PDRequest{}, req))
		events = append(events, world.Event{Kind: world.EventMessage, From: from, Payload: payload})
	}
	var pending []timer
	for _, t := range st.timers {
		if t.at > st.now {
			pending = append(pending, t)
			continue
		}
		position := st.rng.IntN(len(events) + 1)
		events = slices.Insert(events, position, world.Event{Kind: world.EventTimer, Token: t.token})
	}
	st.timers = pending
	return st.step(events)
}

// step runs the member until it waits for no sync, and returns the commands that it has sent.
func (st *stepper) step(events []world.Event) (commands []*pdpb.RegionHeartbeatResponse) {
	for {
		var out world.Effects
		st.member.Step(st.now, events, &out)
		for _, t := range out.Timers {
			st.timers = append(st.timers, timer{at: st.now.Add(t.Delay), token: t.Token})
		}
		for _, send := range out.Sends {
			cmd := wire.MustDecode[ordealpb.StorePacket](send.Payload).GetPd().GetRegionHeartbeat()
			if cmd.GetTargetPeer() != nil {
				commands = append(commands, cmd)
			}
		}
		if len(out.Barriers) == 0 {
			return commands
		}
		events = nil
		for _, b := range out.Barriers {
			events = append(events, world.Event{Kind: world.EventSynced, Token: b.Token})
		}
	}
}
