package catalog_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// fakeProc is a proc in an otherwise idle world.
type fakeProc struct {
	now          world.Time
	observations []stateObservation
	waiters      []waiter
}

// stateObservation is a scripted state observation. A fakeProc keeps them sorted by time.
type stateObservation struct {
	at    world.Time
	state string
	seen  target.Match
}

type waiter struct {
	state  string
	region uint64
	then   func(world.Proc, target.Match)
}

func (p *fakeProc) Now() world.Time { return p.now }

// Sleep advances the clock and fires all observations that come due. Their callbacks get a distinct
// proc that shares the clock.
func (p *fakeProc) Sleep(d time.Duration) {
	until := p.now.Add(d)
	for len(p.observations) > 0 && p.observations[0].at <= until {
		m := p.observations[0]
		p.observations = p.observations[1:]
		p.now = max(p.now, m.at)
		for i, w := range p.waiters {
			if w.then != nil && w.state == m.state && (w.region == 0 || w.region == m.seen.Region) {
				p.waiters[i].then = nil
				w.then(otherProc{p}, m.seen)
			}
		}
	}
	p.now = max(p.now, until)
}

// otherProc is a distinct proc that shares another's clock.
type otherProc struct{ *fakeProc }

func (p *fakeProc) Rand() *rand.Rand { panic("executing a schedule must not use randomness") }

func (p *fakeProc) Call(world.Addr, []byte, time.Duration) ([]byte, error) {
	panic("faults reach the cluster through the target only")
}

// fakeTarget is a cluster that records every command. Commands take adminTime and succeed unless
// adminErr is set.
type fakeTarget struct {
	p              *fakeProc
	adminTime      time.Duration
	adminErr       error
	inert          bool // commands are accepted but have no effect, and no messages are sent
	calls          []string
	stores         []world.NodeID
	pds            []world.NodeID
	pdLeader       world.NodeID
	down           map[world.NodeID]bool
	regions        []target.Region
	cuts           map[[2]world.NodeID]bool
	points         []string
	states         []string
	armed          map[string]bool
	hits           []string
	damages        []target.Damage
	unhealthy      string
	lost           []world.NodeID
	wiped          []target.WipedStore
	fenced         []world.NodeID
	leaving        []world.NodeID
	evicted        []world.NodeID
	joined         int
	replacements   map[world.NodeID]world.NodeID
	paused         map[world.NodeID]bool
	linkFaults     map[string]world.LinkFault
	diskFaults     map[world.NodeID]world.DiskFault
	diskOperations map[world.NodeID]uint64
	held           []target.MessageSelector
	drops          []catalog.MessageDrop
	garbles        bool
}

// fakeStoresMax is the maximum number of stores in a fakeTarget.
const fakeStoresMax = 9

func newFake(stores int) *fakeTarget {
	t := &fakeTarget{p: &fakeProc{now: 1000}, pds: []world.NodeID{100}, pdLeader: 100, down: map[world.NodeID]bool{},
		cuts: map[[2]world.NodeID]bool{}, armed: map[string]bool{}, paused: map[world.NodeID]bool{}, linkFaults: map[string]world.LinkFault{},
		diskFaults: map[world.NodeID]world.DiskFault{}, diskOperations: map[world.NodeID]uint64{}}
	for i := range stores {
		t.stores = append(t.stores, world.NodeID(i+1))
	}
	for i := range 3 {
		r := target.Region{ID: uint64(1001 + i), Start: []byte{byte('a' + i)}, End: []byte{byte('b' + i)}, ConfVer: 1, Version: 1, Term: 5}
		for j := range min(3, stores) {
			r.Peers = append(r.Peers, target.Peer{ID: uint64(2001 + 10*i + j), Store: t.stores[(i+j)%stores]})
		}
		r.Leader = r.Peers[0].Store
		t.regions = append(t.regions, r)
	}
	return t
}

func (t *fakeTarget) recordCall(format string, args ...any) {
	t.calls = append(t.calls, fmt.Sprintf(format, args...))
}

func (t *fakeTarget) Nodes() (all []target.Node) {
	for _, n := range t.stores {
		all = append(all, target.Node{ID: n})
	}
	for _, n := range t.pds {
		all = append(all, target.Node{ID: n, Role: target.RolePD})
	}
	return append(all, target.Node{ID: 1001, Role: target.RoleClient}, target.Node{ID: 1002, Role: target.RoleClient})
}

func (t *fakeTarget) PDLeader() world.NodeID { return t.pdLeader }

func (t *fakeTarget) Up(n world.NodeID) bool { return !t.down[n] }

func (t *fakeTarget) Regions() []target.Region { return slices.Clone(t.regions) }

func (t *fakeTarget) Failpoints() []string { return t.points }

func (t *fakeTarget) Cut(a, b world.NodeID) { t.cuts[[2]world.NodeID{a, b}] = true }

func (t *fakeTarget) isCut(a, b world.NodeID) bool { return t.cuts[[2]world.NodeID{a, b}] }

// MessagesCut pretends that each link loses a message every 10 ms.
func (t *fakeTarget) MessagesCut(_, _ world.NodeID) uint64 {
	return t.unlessInert(uint64(t.p.now) / uint64(10*time.Millisecond))
}

// unlessInert returns n, or 0 if the target is inert.
func (t *fakeTarget) unlessInert(n uint64) uint64 {
	if t.inert {
		return 0
	}
	return n
}

func (t *fakeTarget) Crash(n world.NodeID) (target.LostWrites, error) {
	if t.down[n] {
		return target.LostWrites{}, errors.New("is down")
	}
	t.recordCall("crash %d", n)
	t.down[n] = true
	delete(t.paused, n)
	return target.LostWrites{Count: uint64(n), Unit: "commit"}, nil
}

func (t *fakeTarget) Restart(n world.NodeID) error {
	t.recordCall("restart %d", n)
	delete(t.down, n)
	return nil
}

func (t *fakeTarget) runAdminCommand(id uint64, change func(*target.Region)) error {
	t.p.Sleep(t.adminTime)
	for i := range t.regions {
		if t.regions[i].ID == id && t.adminErr == nil && !t.inert {
			t.regions[i].Peers = slices.Clone(t.regions[i].Peers)
			change(&t.regions[i])
		}
	}
	return t.adminErr
}

func (t *fakeTarget) TransferLeader(_ world.Proc, id uint64, to world.NodeID) error {
	t.recordCall("transfer %d to %d", id, to)
	return t.runAdminCommand(id, func(r *target.Region) { r.Leader = to; r.Term++ })
}

func (t *fakeTarget) TransferPD(_ world.Proc, to world.NodeID) error {
	t.recordCall("transfer pd to %d", to)
	t.p.Sleep(t.adminTime)
	if t.adminErr == nil && !t.inert {
		t.pdLeader = to
	}
	return t.adminErr
}

func (t *fakeTarget) AddPeer(_ world.Proc, id uint64, on world.NodeID) error {
	t.recordCall("add %d on %d", id, on)
	return t.runAdminCommand(id, func(r *target.Region) {
		r.Peers = append(r.Peers, target.Peer{ID: 9000 + uint64(on), Store: on})
		r.ConfVer++
	})
}

func (t *fakeTarget) RemovePeer(_ world.Proc, id uint64, from world.NodeID) error {
	t.recordCall("remove %d from %d", id, from)
	return t.runAdminCommand(id, func(r *target.Region) {
		r.Peers = slices.DeleteFunc(r.Peers, func(p target.Peer) bool { return p.Store == from })
		r.ConfVer++
	})
}

func (t *fakeTarget) ChangePeers(_ world.Proc, id uint64, changes []target.PeerChange, explicit bool) error {
	describe := func(c target.PeerChange) string { return fmt.Sprintf("%v on s%d", c.Kind, c.Store) }
	t.recordCall("change %d: %v", id, xslices.Map(changes, describe))
	return t.runAdminCommand(id, func(r *target.Region) {
		for _, c := range changes {
			at := slices.IndexFunc(r.Peers, func(p target.Peer) bool { return p.Store == c.Store })
			switch {
			case c.Kind == target.Drop:
				r.Peers = slices.Delete(r.Peers, at, at+1)
			case at < 0:
				r.Peers = append(r.Peers, target.Peer{ID: 9000 + uint64(c.Store), Store: c.Store, Learner: c.Kind == target.MakeLearner})
			default:
				r.Peers[at].Learner = c.Kind == target.MakeLearner
			}
		}
		r.ConfVer += uint64(len(changes))
		r.Joint = len(changes) > 1 && explicit
		r.ExplicitLeave = r.Joint
	})
}

func (t *fakeTarget) LeaveJoint(_ world.Proc, id uint64) error {
	t.recordCall("leave %d", id)
	return t.runAdminCommand(id, func(r *target.Region) { r.Joint = false; r.ConfVer += 2 })
}

// SplitKeys returns up to two keys for every region except the first.
func (t *fakeTarget) SplitKeys(p world.Proc, id uint64, n int) [][]byte {
	key := t.SplitKey(p, id)
	if key == nil {
		return nil
	}
	return [][]byte{key, append(bytes.Clone(key), 'z')}[:min(n, 2)]
}

// BatchSplit splits at all keys, or at none.
func (t *fakeTarget) BatchSplit(p world.Proc, keys [][]byte, _ bool) error {
	for _, key := range keys {
		if err := t.Split(p, key); err != nil {
			return err
		}
	}
	return nil
}

func (t *fakeTarget) SplitKey(_ world.Proc, id uint64) []byte {
	for _, r := range t.regions {
		if r.ID == id && id != 1001 { // the first region has too little data
			return append(bytes.Clone(r.Start), 'm')
		}
	}
	return nil
}

func (t *fakeTarget) Split(_ world.Proc, key []byte) error {
	t.recordCall("split at %s", key)
	for i, r := range t.regions {
		if bytes.Compare(r.Start, key) < 0 && bytes.Compare(key, r.End) < 0 {
			child := r
			child.ID, child.Start, child.Version = 5000+r.ID, key, r.Version+1
			t.regions[i].End, t.regions[i].Version = key, r.Version+1
			t.regions = slices.Insert(t.regions, i+1, child)
			return nil
		}
	}
	return errors.New("no such region")
}

func (t *fakeTarget) Merge(_ world.Proc, source, into uint64) error {
	t.recordCall("merge %d into %d", source, into)
	t.p.Sleep(t.adminTime)
	from := slices.IndexFunc(t.regions, func(r target.Region) bool { return r.ID == source })
	to := slices.IndexFunc(t.regions, func(r target.Region) bool { return r.ID == into })
	if from < 0 || to < 0 {
		return errors.New("no such region")
	}
	if t.adminErr != nil || t.inert {
		return t.adminErr
	}
	if from < to {
		t.regions[to].Start = t.regions[from].Start
	} else {
		t.regions[to].End = t.regions[from].End
	}
	t.regions[to].Version = max(t.regions[from].Version, t.regions[to].Version) + 2
	t.regions = slices.Delete(t.regions, from, from+1)
	return nil
}

// CorruptBlock pretends that every store has one block, which a consistency check of its region
// repairs.
func (t *fakeTarget) CorruptBlock(n world.NodeID, regions []uint64, block uint64) (string, error) {
	t.recordCall("rot %d in %d", n, regions)
	if t.inert {
		return "", nil
	}
	what := fmt.Sprintf("block %d", block)
	t.damages = append(t.damages, target.Damage{Store: n, Description: what, Undetected: regions[:1]})
	return what, nil
}

func (t *fakeTarget) RemovePDMembers(_ world.Proc, members []world.NodeID) (left int, why string) {
	t.recordCall("drop pd %d", members)
	if t.inert {
		return 0, "there would be no majority"
	}
	return len(members), ""
}

func (t *fakeTarget) ReplacePDMember(_ world.Proc, old world.NodeID) (added world.NodeID, why string, err error) {
	t.recordCall("replace pd %d", old)
	return old, "", nil
}

func (t *fakeTarget) WipePD(n world.NodeID) (why string, err error) {
	t.recordCall("wipe pd %d", n)
	if t.inert {
		return "too few are left", nil
	}
	return "", t.adminErr
}

// FailDisk takes a store down, unless the target is inert.
func (t *fakeTarget) FailDisk(n world.NodeID) error {
	t.recordCall("fail disk %d", n)
	if !t.inert {
		t.down[n] = true
	}
	return nil
}

// RestartFailed makes the store refuse to start, unless the target is inert.
func (t *fakeTarget) RestartFailed(n world.NodeID) (refused string, err error) {
	t.recordCall("restart failed %d", n)
	if t.inert {
		return "", nil
	}
	t.markLost(n)
	return "it is dead", nil
}

// CorruptLog makes the store refuse to start, unless the target is inert.
func (t *fakeTarget) CorruptLog(n world.NodeID, record uint64) (what, refused string, err error) {
	t.recordCall("rot log %d", n)
	what = fmt.Sprintf("record %d", record)
	if t.inert {
		return what, "", t.adminErr
	}
	t.markLost(n)
	return what, "it is damaged", t.adminErr
}

func (t *fakeTarget) markLost(n world.NodeID) {
	t.lost = append(t.lost, n)
	t.stores = slices.DeleteFunc(t.stores, func(x world.NodeID) bool { return x == n })
	t.damages = append(t.damages, target.Damage{Store: n, Lost: true})
}

func (t *fakeTarget) DestroyStore(n world.NodeID) error {
	t.recordCall("lose %d", n)
	t.wiped = slices.DeleteFunc(t.wiped, func(b target.WipedStore) bool { return b.Store == n })
	t.markLost(n)
	return nil
}

// fakeCopy is a copy of a disk that every store refuses.
type fakeCopy struct{}

func (fakeCopy) IsWrongFor(world.NodeID) bool { return true }

func (fakeCopy) Start(world.NodeID) error { return errors.New("wrong disk") }

func (t *fakeTarget) CopyDisk(n world.NodeID) target.DiskCopy {
	t.recordCall("copy %d", n)
	return fakeCopy{}
}

func (t *fakeTarget) WipeAndRestart(n world.NodeID) error {
	t.recordCall("blank %d", n)
	t.wiped = append(t.wiped, target.WipedStore{Store: n, Refused: "another disk"})
	return nil
}

func (t *fakeTarget) DestroyedStores() []world.NodeID { return slices.Clone(t.lost) }

func (t *fakeTarget) WipedStores() []target.WipedStore { return slices.Clone(t.wiped) }

func (t *fakeTarget) UnhealthyOn(n world.NodeID) string { return t.unhealthy }

func (t *fakeTarget) Damages() []target.Damage { return slices.Clone(t.damages) }

func (t *fakeTarget) Unhealthy() map[uint64]string {
	unhealthy := map[uint64]string{}
	for _, r := range t.regions {
		unhealthy[r.ID] = t.unhealthy
	}
	return unhealthy
}

func (t *fakeTarget) Check(_ world.Proc, id uint64) error {
	t.recordCall("check %d", id)
	t.p.Sleep(t.adminTime)
	for i := range t.damages {
		if d := &t.damages[i]; t.adminErr == nil && slices.Contains(d.Undetected, id) {
			d.Undetected, d.Quarantined, d.Repaired = nil, d.Quarantined+1, true
		}
	}
	return t.adminErr
}

func (t *fakeTarget) ReplicasWanted() int { return 3 }

func (t *fakeTarget) Decommissioning() []world.NodeID { return slices.Clone(t.leaving) }

func (t *fakeTarget) Joined() int { return t.joined }

func (t *fakeTarget) DiscardOldStores() int { return fakeStoresMax - len(t.stores) }

func (t *fakeTarget) ReplacementOf(n world.NodeID) world.NodeID { return t.replacements[n] }

func (t *fakeTarget) EvictLeaders(_ world.Proc, n world.NodeID) error {
	t.recordCall("evict %d", n)
	t.p.Sleep(t.adminTime)
	if t.adminErr == nil && !t.inert {
		t.evicted = append(t.evicted, n)
	}
	return t.adminErr
}

func (t *fakeTarget) AllowLeaders(_ world.Proc, n world.NodeID) error {
	t.p.Sleep(t.adminTime)
	if t.adminErr == nil {
		t.evicted = xslices.Difference(t.evicted, []world.NodeID{n})
	}
	return t.adminErr
}

func (t *fakeTarget) Decommission(_ world.Proc, n world.NodeID) error {
	t.recordCall("leave %d", n)
	t.p.Sleep(t.adminTime)
	if t.adminErr == nil {
		t.leaving = append(t.leaving, n)
	}
	return t.adminErr
}

// Order accepts every other order.
func (t *fakeTarget) Order(_ world.Proc, o target.OperatorRequest) (string, error) {
	t.recordCall("order %+v", o)
	t.p.Sleep(t.adminTime)
	if t.adminErr != nil || len(t.calls)%2 == 0 {
		return "", t.adminErr
	}
	return fmt.Sprintf("r%d", o.Region), nil
}

func (t *fakeTarget) Uncut(a, b world.NodeID) { delete(t.cuts, [2]world.NodeID{a, b}) }

func (t *fakeTarget) Pause(n world.NodeID) error {
	t.recordCall("pause %d", n)
	t.paused[n] = true
	return nil
}

func (t *fakeTarget) Resume(n world.NodeID) uint64 {
	delete(t.paused, n)
	return t.unlessInert(1)
}

func (t *fakeTarget) DegradeLinks(family string, n world.NodeID, w world.LinkFault) error {
	t.recordCall("worsen %d", n)
	t.linkFaults[family] = w
	return nil
}

func (t *fakeTarget) RestoreLinks(family string) world.LinkEffects {
	w := t.linkFaults[family]
	if delete(t.linkFaults, family); t.inert {
		return world.LinkEffects{}
	}
	return world.LinkEffects{Lost: w.Loss, Duplicated: w.Duplicate, Reordered: w.Reorder, Replayed: w.Replay, Delayed: uint64(w.Delay / time.Millisecond)}
}

// HoldMessages immediately holds one message, unless the target is inert.
func (t *fakeTarget) HoldMessages(what target.MessageSelector) target.MessageHold {
	t.recordCall("hold %d of %d on %d", what.Kind, what.Region, what.Store)
	t.held = append(t.held, what)
	return target.MessageHold{
		Caught: func() (uint64, world.NodeID) {
			return t.unlessInert(1), world.NodeID(t.unlessInert(uint64(max(1, what.Store))))
		},
		Release: func() {
			t.recordCall("release messages")
			t.held = xslices.Without(t.held, what)
		},
	}
}

func (t *fakeTarget) SetTraits(traits *target.Traits) {
	traits.StorageFaults, traits.DelayPatterns = true, true
}

// InjectDiskFault affects one operation, and takes the node down if the fault makes fsyncs fail.
func (t *fakeTarget) InjectDiskFault(n world.NodeID, d world.DiskFault) error {
	if d == (world.DiskFault{}) {
		delete(t.diskFaults, n)
		return nil
	}
	t.recordCall("disk fault %d", n)
	t.diskFaults[n] = d
	t.diskOperations[n]++
	if d.Fails {
		t.down[n] = true
	}
	return nil
}

func (t *fakeTarget) DiskOperationsAffected(n world.NodeID) uint64 {
	return t.unlessInert(t.diskOperations[n])
}

func (t *fakeTarget) JumpClock(n world.NodeID, by time.Duration) error {
	t.recordCall("clock %d jumps %v", n, by)
	return t.adminErr
}

func (t *fakeTarget) SpeedClock(n world.NodeID, percent uint64) error {
	t.recordCall("clock %d at %d", n, percent)
	return t.adminErr
}

func (t *fakeTarget) Join(world.Proc) (world.NodeID, error) {
	n := world.NodeID(len(t.stores) + len(t.lost) + 1)
	t.recordCall("join %d", n)
	t.stores = append(t.stores, n)
	t.joined++
	return n, nil
}

func (t *fakeTarget) Arm(points []string, n world.NodeID, what target.Act) (func() []string, error) {
	point := points[0]
	switch what.Kind {
	case target.ActDelay:
		t.recordCall("arm %s on %d by %v", point, n, what.By)
	case target.ActError:
		t.recordCall("arm %s on %d to fail", point, n)
	default:
		t.recordCall("arm %s on %d", point, n)
	}
	t.armed[point] = true
	return func() []string {
		t.recordCall("disarm")
		delete(t.armed, point)
		return xslices.Filter(t.hits, func(hit string) bool { return hit == point })
	}, nil
}

func (t *fakeTarget) States() []string { return t.states }

// Await calls then when fakeProc.Sleep reaches an observation that matches the condition.
func (t *fakeTarget) Await(c target.Condition, region uint64, then func(world.Proc, target.Match)) (forget func(), err error) {
	text := target.Condition{State: c.State, AtFailpoint: c.AtFailpoint}.String()
	t.recordCall("await %s of %d", text, region)
	t.p.waiters = append(t.p.waiters, waiter{state: text, region: region, then: then})
	w := len(t.p.waiters) - 1
	return func() { t.recordCall("forget %s", text); t.p.waiters[w].then = nil }, nil
}

func (*fakeTarget) SetInterceptor(world.Interceptor) {}

func (*fakeTarget) MessageTypesOf(world.Packet) []string { return nil }

func (*fakeTarget) SendAsOtherCluster(r target.Region) int { return len(r.Peers) }

func (t *fakeTarget) IsFenced(n world.NodeID) bool { return slices.Contains(t.fenced, n) }

func (t *fakeTarget) StopClock(n world.NodeID) bool { return t.paused[n] }
