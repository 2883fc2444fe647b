package nemesis

import (
	"fmt"
	"slices"
	"time"

	"ordeal/world"
)

// Tail cuts a leader off with some clients, whose writes it appends to its log until another leader is elected. Then it
// hears the new leader, has to give up more entries than it gets in their place, and loses power right after that.
type Tail struct {
	// Region is an ordinal among the regions.
	Region uint64
	// Clients is a mask of the clients that reach only the old leader. The others reach no store, so the new leader has
	// little to write.
	Clients uint64
	// After is the time between giving up its entries and losing power.
	After time.Duration
	// Asks lets the old leader hear all but the new one instead. It asks for votes then, with the longest log, whose end
	// is of the earliest term. Once it has, the new leader is cut off, and the others need one.
	Asks bool
}

// tailMax is how long another leader is waited for, with a look every tailLook.
const (
	tailMax  = 4 * time.Second
	tailLook = 5 * time.Millisecond
	// conflictMax is how long the old leader may take to hear of it, with a look every conflictLook.
	conflictMax  = time.Second
	conflictLook = 500 * time.Microsecond
	// asksMax is how long it may take to ask for votes.
	asksMax = 2 * time.Second
)

// Apply does all of it.
func (f Tail) Apply(p world.Proc, t Target) (Evidence, error) {
	r, ok := ledRegion(t, f.Region)
	if !ok {
		return skipped("no region has a known leader")
	}
	old := r.Leader
	others := without(storesOf(t), []world.NodeID{old})
	if up := len(upOnly(t, storesOf(t))); up-1 <= len(storesOf(t))/2 {
		return skipped("s%d, which leads region %d, can't be spared", old, r.ID)
	}
	if f.Asks {
		f.lengthen(p, t, r.ID)
	}
	cutAll(t, others, []world.NodeID{old})
	_, cutOff := splitByMask(f.Clients, clientsOf(t))
	for _, c := range clientsOf(t) {
		cutAll(t, []world.NodeID{c}, others)
		if slices.Contains(cutOff, c) {
			cutAll(t, []world.NodeID{c}, []world.NodeID{old})
		}
	}
	next := world.NodeID(0)
	for end := p.Now().Add(timeScaleOf(t).of(tailMax)); next == 0 && p.Now() < end; p.Sleep(tailLook) {
		if now, ok := regionByID(t, r.ID); ok && now.Leader != old {
			next = now.Leader
		}
	}
	if next == 0 {
		healNetwork(t)
		return withoutEffect("no other store became the leader of region %d, which s%d led", r.ID, old), nil
	}
	if f.Asks {
		return f.ask(p, t, r.ID, old, next)
	}
	awaitState(p, t, "log-conflict", r.ID, conflictMax, func() { healNetwork(t) })
	p.Sleep(f.After)
	lost, err := t.Crash(old)
	if err != nil {
		return Evidence{}, fmt.Errorf("crash s%d: %w", old, err)
	}
	_, err = restart(t, []world.NodeID{old})
	return withoutEffect("region %d passed to s%d; s%d restarted%s", r.ID, next, old, lost.evidence()), err
}

// tailEntries is how many entries a leader gets that does not know that nobody else has them. Clients' writes wait for
// each other.
const tailEntries = 2

// lengthen gives a region's leader entries while no follower gets any, and all hear it.
func (f Tail) lengthen(p world.Proc, t Target, region uint64) {
	capability[HeldMessages](t).HoldMessages(Held{Kind: HeldLog, Region: region})
	for range tailEntries {
		_ = capability[Health](t).Check(p, region) // it is never answered
	}
	capability[HeldMessages](t).ReleaseMessages() // into links that are cut before anything arrives
}

// ask leaves the region to the old leader and its other followers.
func (f Tail) ask(p world.Proc, t Target, region uint64, old, next world.NodeID) (Evidence, error) {
	p.Sleep(f.After)
	others := without(storesOf(t), []world.NodeID{old, next})
	awaitState(p, t, "long-old-log", region, asksMax, func() { // clients still write to the old one only
		uncutAll(t, []world.NodeID{old}, others)
	})
	healNetwork(t)
	cutAll(t, []world.NodeID{next}, append(others, old))
	return withoutEffect("region %d passed to s%d, which is cut off, and s%d wants it back", region, next, old), nil
}

// awaitState does something and waits a while until a region comes to a state.
func awaitState(p world.Proc, t Target, state string, region uint64, within time.Duration, do func()) {
	states, ok := As[StateWatch](t)
	if !ok {
		do()
		return
	}
	seen := false
	forget, err := states.Await(Condition{State: state}, region, func(world.Proc, Match) { seen = true })
	do()
	if err != nil {
		return // this target does not show that state
	}
	if !waitUntil(p, within, conflictLook, func() bool { return seen }) {
		forget()
	}
}
