package nemesis

import (
	"fmt"
	"slices"
	"time"

	"ordeal/world"
)

var deposedLeaders = Family{
	Name: "deposed-leader", About: "a region elects another leader, and the old one does not hear of it", Weight: 4,
	storesMin: 3, takes: takesLinks, heal: healCuts, needs: []Capability{needLinks, needLeader}, draw: drawDeposedLeader,
	forms: []form{
		{text: "deposed-leader restart region({Region}) clients={Clients:0x0..} after {After}", is: DeposedLeader{},
			takes: hitsAlways, about: "one replica is cut off from the leader for TIME; then all stores are, and the other replicas restart. Only the clients of the mask reach the leader"},
		{text: "deposed-leader transfer region({Region})", is: DeposedLeader{Transfer: true},
			needs: []Capability{needTransfers},
			about: "the leader agrees to hand over, and from then on hears nothing"},
		{text: "deposed-leader merge region({Region}) {Right:left|right}", is: DeposedLeader{Merge: true},
			needs: mergeByTransfer,
			about: "the region merges; once it is frozen, its leader hears nothing"},
		{text: "deposed-leader merge region({Region}) {Right:left|right} after {After:1ns..}", is: DeposedLeader{Merge: true},
			needs: mergeByTransfer,
			about: "the region merges while a follower has heard nothing for TIME"},
		{text: "deposed-leader merge region({Region}) {Right:left|right} after {After} long",
			is: DeposedLeader{Merge: true, Long: true}, needs: append(mergeByTransfer, needHealth),
			about: "then the log grows until that follower needs a snapshot"},
		{text: "deposed-leader late({Late:1ns..}) region({Region}) clients={Clients:0x0..} after {After}", is: DeposedLeader{},
			needs: []Capability{needLinkQuality},
			takes: hitsAlways, about: "all messages of the leader are delayed by up to the first TIME. After the second one it is not heard any more, while old responses still arrive"},
		{text: "deposed-leader newcomer region({Region})", is: IsolatedNewVoter{},
			needs: []Capability{needRegions, needJointMembers},
			takes: asksRoom | waitsLong, about: "half of the followers are cut off while a new voter joins, and are then left alone with it"},
		{text: "deposed-leader tail region({Region}) clients={Clients:0x0..} after {After}", is: Tail{},
			about: "the leader is cut off with these clients until another one is elected, hears that one for TIME, and restarts"},
		{text: "deposed-leader tail region({Region}) clients={Clients:0x0..} after {After} asks", is: Tail{Asks: true},
			needs: []Capability{needHeldMessages, needHealth},
			about: "instead it hears all but the new leader, and asks for votes with the longest log, which ends with the earliest term"},
	},
}

// mergeByTransfer is what a merge needs whose leaders must be on two stores.
var mergeByTransfer = slices.Concat([]Capability{needTransfers}, merges.needs)

// DeposedLeader lets a region get another leader while the old one does not hear of it. A leader that serves reads by a
// lease relies on others not having voted; each variant is a way in which they may have.
type DeposedLeader struct {
	// Region is an ordinal among the regions.
	Region uint64
	// Transfer asks the leader to hand over, and cuts it off as soon as it has agreed.
	Transfer bool
	// Merge merges the region into a neighbour that another store leads, the one behind it if Right. As soon as the
	// region is frozen, its leader hears nothing from other stores, but is heard, so it does not learn of the merge.
	// With After, a follower in both regions does not learn of it instead: it was cut off for that long before, and
	// lacks the end of both logs.
	Merge, Right bool
	// Long lets the target's log grow after such a merge, so that the store that was cut off needs a snapshot.
	Long bool
	// Late, if above 0, is the delay that everything the leader sends and gets reaches within the time After. Then
	// other stores do not hear it any more, while their old answers still arrive.
	Late time.Duration
	// After, without Transfer, Merge and Late, is how long one replica is cut off from the leader, so that it asks for
	// votes but gets none. Then the leader is cut off from all others as well, and these restart: they forget that they
	// have just heard from it.
	After time.Duration
	// Clients is a mask of the clients that go on talking to the leader. If they only read, the replica misses no
	// write, and the others refuse it their votes only because they remember the leader.
	Clients uint64
}

// deposedQuiet is how long the last writes of clients may take until every replica has them.
const deposedQuiet = 50 * time.Millisecond

func (f DeposedLeader) holdUp() (still, slow time.Duration) { return 0, f.Late }

// Apply does it and leaves the old leader cut off. PD reaches everybody.
func (f DeposedLeader) Apply(p world.Proc, t Target) (Evidence, error) {
	if f.Merge {
		return f.merge(p, t)
	}
	r, ok := ledRegion(t, f.Region)
	if !ok {
		return skipped("no region has a known leader")
	}
	others := upOnly(t, without(r.stores(), []world.NodeID{r.Leader}))
	if len(others) < 2 {
		return skipped("region %d has fewer than two replicas that are up beside its leader", r.ID)
	}
	if f.Late > 0 {
		return f.late(p, t, r)
	}
	next := others[0]
	if f.Transfer {
		if err := capability[Transfers](t).TransferLeader(p, r.ID, next); err != nil {
			return Evidence{Text: "the leader does not agree"}, fmt.Errorf("transfer region %d from s%d to s%d: %w",
				r.ID, r.Leader, next, err)
		}
		between(storesOf(t), []world.NodeID{r.Leader}, capability[Links](t).Cut)
		return withoutEffect("region %d to s%d, and s%d hears nothing", r.ID, next, r.Leader), nil
	}
	cutClients(t, f.Clients, r.Leader)
	p.Sleep(timeScaleOf(t).of(deposedQuiet))
	cutAll(t, others[:1], []world.NodeID{r.Leader})
	p.Sleep(f.After)
	cutAll(t, storesOf(t), []world.NodeID{r.Leader})
	_, err := each(t, upOnly(t, others[1:]), "crash", func(n world.NodeID) error {
		_, err := t.Crash(n)
		return err
	})
	_, e := restart(t, others[1:])
	return withoutEffect("s%d against s%d, which leads region %d; %s restarted", next, r.Leader, r.ID, names(t, others[1:])),
		joinErrors(err, e)
}

// merge merges a region whose leader stops hearing others once it has answered that the region is frozen.
func (f DeposedLeader) merge(p world.Proc, t Target) (Evidence, error) {
	m := Merge{Region: f.Region, Right: f.Right}
	if r, err := m.prepare(p, t); !r.TookEffect {
		return r, err
	}
	source, target, ok := m.pair(regionsOf(t))
	if !ok || source.Leader == 0 || !t.Up(source.Leader) {
		return skipped("no region with a known leader has its replicas on the same stores as that neighbour")
	}
	others := upOnly(t, without(source.stores(), []world.NodeID{source.Leader}))
	if len(others) < 2 {
		return skipped("region %d has fewer than two replicas that are up beside its leader", source.ID)
	}
	if f.After > 0 {
		return f.mergeWithout(p, t, source, target)
	}
	if target.Leader == source.Leader {
		if err := capability[Transfers](t).TransferLeader(p, target.ID, others[0]); err != nil {
			return Evidence{Text: "the target's leader does not agree"}, fmt.Errorf("transfer region %d to s%d: %w",
				target.ID, others[0], err)
		}
		p.Sleep(deposedQuiet)
	}
	if err := capability[Merges](t).Merge(p, source.ID, target.ID); err != nil {
		return Evidence{Text: "the leader does not agree"}, fmt.Errorf("merge region %d into region %d: %w",
			source.ID, target.ID, err)
	}
	between(storesOf(t), []world.NodeID{source.Leader}, capability[Links](t).Cut)
	return withoutEffect("region %d merges into region %d, and s%d hears nothing", source.ID, target.ID, source.Leader), nil
}

// mergeWithout merges a region while one of its stores, which leads neither it nor the target, has heard of nothing for
// a while.
func (f DeposedLeader) mergeWithout(p world.Proc, t Target, source, target Region) (Evidence, error) {
	away := without(upOnly(t, source.stores()), []world.NodeID{source.Leader, target.Leader})
	if len(away) == 0 {
		return skipped("no store follows in both region %d and region %d", source.ID, target.ID)
	}
	cutAll(t, storesOf(t), away[:1])
	p.Sleep(f.After)
	text := fmt.Sprintf("region %d merges into region %d, and s%d has heard nothing for %s", source.ID, target.ID,
		away[0], seconds(f.After))
	if err := retryChange(p, func() error { return capability[Merges](t).Merge(p, source.ID, target.ID) }); err != nil {
		return Evidence{Text: text}, fmt.Errorf("merge region %d into region %d: %w", source.ID, target.ID, err)
	}
	if r, _ := (Merge{}).outcome(p, t, source, target, len(regionsOf(t)), nil); r.TookEffect && f.Long {
		lengthen(p, t, target.ID)
	}
	return Evidence{Text: text}, nil
}

// lengthenBy is how many entries are added to a log at most, and lengthenWithin how long that may take.
const lengthenBy, lengthenWithin = 64, 500 * time.Millisecond

// lengthen puts entries into a region's log that change nothing.
func lengthen(p world.Proc, t Target, region uint64) {
	end := p.Now().Add(lengthenWithin)
	for i := 0; i < lengthenBy && p.Now() < end; i++ {
		if capability[Health](t).Check(p, region) != nil {
			return
		}
	}
}

// deposedLateSteps is in how many steps a leader becomes late.
const deposedLateSteps = 10

// late delays everything that the leader hears. Clients that are cut off from it write elsewhere.
func (f DeposedLeader) late(p world.Proc, t Target, r Region) (Evidence, error) {
	// With the whole delay at once, nobody would hear anything for so long that the region would elect another leader.
	for i := time.Duration(1); i <= deposedLateSteps; i++ {
		if err := capability[LinkQuality](t).DegradeLinks(FamilyOf(f), r.Leader,
			LinkFault{Delay: f.Late * i / deposedLateSteps}); err != nil {
			return Evidence{}, err
		}
		p.Sleep(f.After / deposedLateSteps)
	}
	done := capability[LinkQuality](t).RestoreLinks(FamilyOf(f))
	between([]world.NodeID{r.Leader}, storesOf(t), capability[Links](t).Cut)
	cutClients(t, f.Clients, r.Leader)
	p.Sleep(f.Late) // that long answers may go on coming in
	return withoutEffect("s%d, which leads region %d, heard and was heard late, and now is not heard; %d slow", r.Leader,
		r.ID, done.Delayed), nil
}

// cutClients cuts a node off from the clients that are not in the mask.
func cutClients(t Target, mask uint64, from world.NodeID) {
	_, others := splitByMask(mask, clientsOf(t))
	cutAll(t, others, []world.NodeID{from})
}

// How long a replica is cut off before the others restart, and how late a leader hears before it is not heard any more.
const (
	deposedAfterMin, deposedAfterMax = 200 * time.Millisecond, 2500 * time.Millisecond
	deposedLateMin, deposedLateMax   = 500 * time.Millisecond, 2500 * time.Millisecond
	// For how long a follower hears nothing before a merge. With more it lacks so much that regions do not merge.
	deposedAwayMin, deposedAwayMax = 10 * time.Millisecond, 800 * time.Millisecond
	// For how long a deposed leader hears its successor before it loses power: a few messages, and a few fsyncs.
	deposedTailMin, deposedTailMax = 500 * time.Microsecond, 20 * time.Millisecond
)

func drawDeposedLeader(d *generator) Fault {
	switch d.rng.IntN(12) {
	case 0:
		return DeposedLeader{Region: d.region(), Transfer: true}
	case 1:
		return DeposedLeader{Region: d.region(), Merge: true, Right: d.rng.IntN(2) == 0}
	case 2:
		late := d.logUniform(d.spread(deposedLateMin, deposedLateMax))
		return DeposedLeader{Region: d.region(), Late: late, After: late, Clients: 1 + d.rng.Uint64N(3)}
	case 3, 4:
		if !d.opts.Full {
			return IsolatedNewVoter{Region: d.region()}
		}
	case 5, 6:
		return Tail{Region: d.region(), Clients: d.mask(d.opts.Clients),
			After: d.logUniform(deposedTailMin, deposedTailMax)}
	case 7, 8:
		return DeposedLeader{Region: d.region(), Merge: true, Right: d.rng.IntN(2) == 0,
			After: d.logUniform(d.spread(deposedAwayMin, deposedAwayMax)), Long: d.rng.IntN(2) == 0}
	}
	f := DeposedLeader{Region: d.region(), After: d.logUniform(d.spread(deposedAfterMin, deposedAfterMax)),
		Clients: d.mask(d.opts.Clients)}
	if d.rng.IntN(4) != 0 {
		// Workloads that have readers have them first.
		f.Clients = 1 + d.rng.Uint64N(3)
	}
	return f
}

// IsolatedNewVoter leaves a region to a voter that half of the others have never heard of: they are cut off while it
// joins, and then left alone with it. Only the newcomer has all entries, so only it can be elected, and they must vote
// for a peer that is no member as far as they know.
type IsolatedNewVoter struct {
	// Region is an ordinal among the regions.
	Region uint64
}

// Apply leaves the former leader's side cut off.
func (f IsolatedNewVoter) Apply(p world.Proc, t Target) (Evidence, error) {
	r, ok := ledRegion(t, f.Region)
	if !ok {
		return skipped("no region has a known leader")
	}
	free := roomFor(t, r)
	others := upOnly(t, without(r.voters(), []world.NodeID{r.Leader}))
	quorum := len(r.voters())/2 + 1
	if len(free) == 0 || r.Joint || len(others) < quorum {
		return skipped("region %d, joint: %v, has %s up beside its leader, and %s would have room for one", r.ID, r.Joint,
			Plural(uint64(len(others)), "voter"), Plural(uint64(len(free)), "store"))
	}
	behind, goes, comes := others[:quorum-1], others[quorum-1], free[0]
	if why := endangers(t, r, append(without(r.voters(), []world.NodeID{goes}), comes)); why != "" {
		return skipped("%s", why)
	}
	cutAll(t, behind, storesOf(t))
	if err := (Joint{}).enter(p, t, r.ID, []PeerChange{{MakeVoter, comes}, {MakeLearner, goes}}); err != nil {
		return Evidence{Text: names(t, behind) + " cut off"}, err
	}
	now, changed := awaitRegion(p, t, r.ID, true, func(r Region) bool { return !r.Joint && r.Leader != 0 })
	if !changed {
		return Evidence{Text: names(t, behind) + fmt.Sprintf(" cut off, and region %d is not out of its joint configuration", r.ID)}, nil
	}
	p.Sleep(deposedQuiet) // until the newcomer knows that it is a voter
	left := append(behind, comes)
	uncutAll(t, left, storesOf(t))
	cutAll(t, left, without(now.stores(), left))
	return withoutEffect("region %d is left to %s, and %s had not heard of s%d", r.ID, names(t, left), names(t, behind),
		comes), nil
}
