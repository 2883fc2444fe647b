package catalog_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
	"ordeal/world/sim"
)

// fakeMessages delays messages. Each fault affects one message.
type fakeMessages struct {
	delays  map[[2]world.NodeID]time.Duration
	delayed map[[2]world.NodeID]uint64
}

func (m *fakeTarget) DropMessages(selector target.DropSelector) func() uint64 {
	d := catalog.MessageDrop(selector)
	m.drops = append(m.drops, d)
	return func() uint64 {
		m.drops = xslices.Without(m.drops, d)
		return 1
	}
}

func (m *fakeMessages) Delay(from, to world.NodeID, late time.Duration) {
	if m.delays == nil {
		m.delays, m.delayed = map[[2]world.NodeID]time.Duration{}, map[[2]world.NodeID]uint64{}
	}
	link := [2]world.NodeID{from, to}
	if delete(m.delays, link); late > 0 {
		m.delays[link] = late
		m.delayed[link]++
	}
}

func (m *fakeMessages) MessagesDelayed(from, to world.NodeID) uint64 {
	return m.delayed[[2]world.NodeID{from, to}]
}

func (m *fakeTarget) GarbleMessages(*rand.Rand) func() uint64 {
	m.garbles = true
	return func() uint64 {
		m.garbles = false
		return 1
	}
}

// idleClients is a target.Clients without any client. A fake overrides the methods that it observes.
type idleClients struct{ target.Clients }

func (idleClients) ClientCount() int { return 0 }

func (idleClients) CanHold() bool { return false }

func (idleClients) Attract(target.Change) {}

// stepBed is a target for steps, in a simulated world of its own. Its three regions are on the first three
// of its five stores.
type stepBed struct {
	*fakeTarget
	*fakeMessages
	idleClients
	w  *sim.World
	in *nemesis.Injector
	// noted holds the numbers of the actions that have called Injector.Note.
	noted []int
	// notify is the watcher of the changes, or nil.
	notify func(target.Change)
	// visits holds all visits so far, and visiting counts those that have not ended.
	visits   []target.Visit
	visiting int
	table    *fault.Table
}

// newStepBed returns the bed of a step. parts adds capabilities.
func newStepBed(t *testing.T, step nemesis.Step, parts ...any) *stepBed {
	b := &stepBed{fakeTarget: newFake(5), fakeMessages: &fakeMessages{}, w: sim.New(sim.Config{})}
	t.Cleanup(func() { require.NoError(t, b.w.Close()) })
	b.regions = newFake(3).regions
	system := target.With(b, parts...)
	b.table = fault.NewTable(system, func() world.Time { return max(b.w.Now(), b.p.Now()) })
	b.in = nemesis.NewInjector(system, b.table, step)
	b.in.Go = func(f func(world.Proc)) { b.w.Go(1, "action", f) }
	b.in.Failed = func() bool { return false }
	b.in.Note = func(action int, _ phrase.Text) { b.noted = append(b.noted, action) }
	return b
}

// records returns the records of the step's faults.
func (b *stepBed) records() []world.FaultRecord { return recordsOf(b.table) }

func recordsOf(tb *fault.Table) []world.FaultRecord {
	var all []world.FaultRecord
	for _, r := range tb.All {
		all = append(all, r)
	}
	return all
}

// perform runs f in a proc, and waits for it.
func (b *stepBed) perform(t *testing.T, f func(world.Proc)) {
	running := true
	b.in.Go(func(p world.Proc) {
		f(p)
		running = false
	})
	require.True(t, b.w.RunWhile(func() bool { return running }, b.w.Now().Add(time.Hour)))
}

func (b *stepBed) WatchChanges(notify func(target.Change)) (cancel func()) {
	b.notify = notify
	return func() { b.notify = nil }
}

func (*stepBed) KeysOf(r target.Region) target.Change {
	return target.Change{Region: r.ID, Keys: world.KeyRange{Start: string(r.Start), End: string(r.End)}}
}

func (b *stepBed) Visit(v target.Visit) (leave func()) {
	b.visits = append(b.visits, v)
	b.visiting++
	return func() { b.visiting-- }
}

func (*fakeTarget) HoldApply(world.NodeID, uint64) func() uint64 { return func() uint64 { return 1 } }

func (*fakeTarget) HoldTasks(world.NodeID) func() uint64 { return func() uint64 { return 1 } }

func (*fakeTarget) Throttle(world.NodeID, time.Duration) uint64 { return 0 }

func (*fakeTarget) StartFileErrors([]world.NodeID) func() (uint64, string) {
	return func() (uint64, string) { return 1, "a sync" }
}

func (*fakeTarget) ClientSteps() []string { return nil }

func (m *fakeTarget) ForceCompaction(region uint64) error {
	m.recordCall("compact %d", region)
	return nil
}

func TestInjectorRefusesOtherFamilies(t *testing.T) {
	t.Parallel()
	b := newStepBed(t, nemesis.Step{Nemesis: []string{"kill/store", "admin/command"}})
	unsupported, err := ParseFault("admin-command compact store(1)")
	require.NoError(t, err)
	for _, f := range []fault.Fault{catalog.Isolation(b, 1), unsupported, nil} {
		refused := b.in.Inject(b.p, 1, f)
		require.False(t, refused.Accepted())
		refused.Heal(b.p)
	}
	require.Empty(t, b.records())
	require.Empty(t, b.calls)
	require.Empty(t, b.cuts)
	require.True(t, b.in.Inject(b.p, 1, catalog.PowerLoss(b, 1)).Accepted())
}

// fatalTarget panics when a node crashes.
type fatalTarget struct{ target.Target }

func (fatalTarget) Crash(world.NodeID) (target.LostWrites, error) { panic("the system is broken") }

func TestInjectorRecordsBeforeItInjects(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	tb := fault.NewTable(fatalTarget{f}, f.p.Now)
	in := nemesis.NewInjector(fatalTarget{f}, tb, nemesis.Step{})
	require.PanicsWithValue(t, "the system is broken", func() { in.Inject(f.p, 7, catalog.PowerLoss(f, 2)) })
	log := recordsOf(tb)
	require.Len(t, log, 1)
	outcome := log[0]
	require.Equal(t, "kill store(2)", outcome.Fault)
	require.Equal(t, fault.NoEntry, outcome.Entry)
	require.Equal(t, 7, outcome.Action)
}

func TestInjectorHeals(t *testing.T) {
	t.Parallel()
	b := newStepBed(t, nemesis.Step{})
	loss := b.in.Inject(b.p, 1, catalog.PowerLoss(b, 2))
	b.in.Inject(b.p, 2, catalog.Isolation(b, 3))
	b.in.Inject(b.p, 3, catalog.DiskFaultOn(1, world.DiskFault{Slow: time.Millisecond}))
	require.False(t, b.Up(2))

	b.p.Sleep(time.Second)
	loss.Heal(b.p)
	loss.Heal(b.p)
	require.Equal(t, []string{"crash 2", "disk fault 1", "restart 2"}, b.calls)
	require.Equal(t, at(time.Second), b.records()[0].To())
	require.True(t, b.isCut(3, 1), "the other families continue")
	require.True(t, b.records()[1].Active)

	b.p.Sleep(time.Second)
	b.in.HealAll(b.p)
	require.Empty(t, b.cuts)
	for _, r := range b.records()[1:] {
		require.Equal(t, at(2*time.Second), r.To())
		require.True(t, r.TookEffect, "%v", r)
	}
}

// slowMembers makes a target concurrent, and each removal of a replica take a second.
type slowMembers struct {
	target.Members
}

func (*slowMembers) SetTraits(traits *target.Traits) { traits.Go = func(func(world.Proc)) {} }

func (m *slowMembers) RemovePeer(p world.Proc, region uint64, from world.NodeID) error {
	p.Sleep(time.Second)
	return m.Members.RemovePeer(p, region, from)
}

func TestInjectorChangesReplicasOneAtATime(t *testing.T) {
	t.Parallel()
	members := &slowMembers{}
	b := newStepBed(t, nemesis.Step{}, members)
	members.Members = b
	r := b.regions[0]
	var removal, early, transfer, late nemesis.Injection
	b.in.Go(func(p world.Proc) { removal = b.in.Inject(p, 1, catalog.RemoveFrom(b, r, 3)) })
	b.perform(t, func(p world.Proc) {
		p.Sleep(time.Second / 2)
		early = b.in.Inject(p, 2, catalog.AddOn(b, r, 4))
		transfer = b.in.Inject(p, 3, catalog.TransferTo(b, r, 2))
		p.Sleep(time.Second)
		late = b.in.Inject(p, 4, catalog.AddOn(b, b.regions[0], 4))
	})
	require.Equal(t, "another change of replicas is in progress", early.Skipped)
	require.True(t, removal.Accepted() && transfer.Accepted() && late.Accepted())
	require.Equal(t, []string{"transfer 1001 to 2", "remove 1001 from 3", "add 1001 on 4"}, b.calls)
}

// TestFormsOfSteps checks the text, the effect and the evidence of the faults that only steps choose.
func TestFormsOfSteps(t *testing.T) {
	t.Parallel()
	type links = map[[2]world.NodeID]time.Duration
	type cuts = map[[2]world.NodeID]bool
	cutsOf := func(b *stepBed) any { return b.cuts }
	for _, c := range []struct {
		text     string
		effect   func(*stepBed) any
		want     any
		evidence string
	}{
		{
			text:     "net slow from store(1) to store(2) by 0.080s",
			effect:   func(b *stepBed) any { return b.delays },
			want:     links{{1, 2}: 80 * time.Millisecond},
			evidence: "1 message delayed",
		},
		{
			text:     "net garble pick(3)",
			effect:   func(b *stepBed) any { return b.garbles },
			want:     true,
			evidence: "1 packet garbled",
		},
		{
			text:     "drop-messages MsgApp of(1002) to(3)",
			effect:   func(b *stepBed) any { return b.drops },
			want:     []catalog.MessageDrop{{Type: catalog.LogMessages, Region: 1002, To: 3}},
			evidence: "1 message dropped",
		},
		{
			text:     "hold-messages log of(1002) to(3)",
			effect:   func(b *stepBed) any { return b.held },
			want:     []target.MessageSelector{{Kind: target.HeldLog, Region: 1002, Store: 3}},
			evidence: "1 packet delayed",
		},
		{
			text:     "partition store(2) from node(77)",
			effect:   cutsOf,
			want:     cuts{{2, 77}: true, {77, 2}: true},
			evidence: "s2 | node 77",
		},
		{
			text:     "pd-partition leader from node(77) oneway",
			effect:   cutsOf,
			want:     cuts{{100, 77}: true},
			evidence: "pd1 | node 77",
		},
	} {
		f, err := ParseFault(c.text)
		require.NoError(t, err)
		require.Equal(t, c.text, fault.Text(f))
		b := newStepBed(t, nemesis.Step{})
		injection := b.in.Inject(b.p, 1, f)
		require.Equal(t, c.want, c.effect(b), c.text)

		b.p.Sleep(time.Second)
		injection.Heal(b.p)
		require.Empty(t, c.effect(b), c.text)
		require.True(t, b.records()[0].TookEffect, c.text)
		require.Contains(t, b.records()[0].Evidence, c.evidence)
	}
}

func TestEachDropEndsSeparately(t *testing.T) {
	t.Parallel()
	b := newStepBed(t, nemesis.Step{})
	snapshots := catalog.MessageDrop{Type: "snapshot-chunk"}
	log := b.in.Inject(b.p, 1, catalog.MessageDrop{Type: catalog.LogMessages})
	b.in.Inject(b.p, 2, snapshots)
	log.Heal(b.p)
	require.Equal(t, []catalog.MessageDrop{snapshots}, b.drops)
	require.True(t, b.records()[1].Active)
}

// TestOrderedMove relies on the fake, which starts only every other operator.
func TestOrderedMove(t *testing.T) {
	t.Parallel()
	f := newFake(4)
	records := run(t, f, "+1s pd-operator-burst move region(0) 1->0\n+2s pd-operator-burst move region(0) 1->0")
	require.True(t, records[0].TookEffect)
	require.False(t, records[1].TookEffect, "PD has started nothing")

	withoutSpare := newFake(3)
	run(t, withoutSpare, "+1s pd-operator-burst move region(0) 1->0")
	order := func(r target.OperatorRequest) string { return fmt.Sprintf("order %+v", r) }
	require.Equal(t, order(target.OperatorRequest{Kind: target.OperatorMovePeer, Region: 1001, From: 2, To: 4}), f.calls[0])
	require.Equal(t, order(target.OperatorRequest{Kind: target.OperatorTransferLeader, Region: 1001, To: 2}), withoutSpare.calls[0])
}

// TestStopOfAStepIsNotBlamedOnEarlierDamage replaces a node whose files an earlier fault has damaged.
func TestStopOfAStepIsNotBlamedOnEarlierDamage(t *testing.T) {
	t.Parallel()
	f := newFake(3)
	tb, watcher := watchedTable(f.p, f)
	repair := fault.Risk{Nodes: []world.NodeID{2}, Causes: []target.StopCause{target.StopForRepair}, Outlasts: true}
	newScope(tb, f.p, f).AddRisk(repair)
	// impairments returns those of the damage, and those of the step.
	impairments := func() (all [][]world.Impairment) {
		for _, r := range tb.All {
			all = append(all, r.Impairments)
		}
		return all
	}

	nemesis.NewInjector(f, tb, nemesis.Step{}).RecordStop(world.FaultRecord{Description: "replaces s2"}, 2)
	down := world.Impairment{Kind: world.NodeDown, Node: 2, FromS: f.p.Now().Seconds()}
	for range 2 { // a start that is refused counts as another stop
		watcher.Stopped(2, target.StopForRepair)
		f.p.Sleep(time.Second)
	}
	watcher.Started(2)
	down.ToS = f.p.Now().Seconds()
	require.Equal(t, [][]world.Impairment{nil, {down}}, impairments())

	watcher.Stopped(2, target.StopForRepair)
	require.Len(t, impairments()[0], 1, "the step explains only its own outage")
}
