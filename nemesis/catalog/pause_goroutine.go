package catalog

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// GoroutinePauses stops one goroutine instead of a whole node. Generated plans search with
// holds. Repeated pauses widen a race that is known, so only cases and written plans have those.
var GoroutinePauses = fault.Variant{
	Name:      "pause/goroutine",
	About:     "one goroutine of a simulated server is paused",
	StoresMin: 1,
	Traits:    fault.OutlastsTimeouts,
	Generate:  randomGoroutineHold,
	Cause:     causeOfRareCode,
	Lasts:     true,
	Needs:     []fault.Requirement{needGoroutinePauses},
	Forms: append([]fault.Form{{
		Text: "pause-goroutine {Nodes} in {Site} before {Point:" + pointWords + "} by {Length:1ns..1m} " +
			"[odds({Odds:1..1000000})]",
		Prototype: PauseGoroutine{GoroutinePause: world.GoroutinePause{Odds: 1}},
		Written:   true,
		About: "pauses a goroutine of a simulated server whenever FUNCTION is about to perform such an " +
			"operation, or at one in `odds` of them. FUNCTION is a name such as `wal.(*WAL).Save`, to which " +
			"`under CALLER` may be appended. One goroutine pauses at a time, and each pause is the state `" +
			target.GoroutinePaused + "`",
		Step: "pauses a goroutine of {Nodes} for {Length} in {Site}, before this operation: {Point}",
	}}, goroutineHoldForms...),
}

// pointWords lists the names of the points, in order. A goroutine can be held only at those of placeWords.
const (
	placeWords = "allocation|lock|channel|sync|file-change"
	pointWords = placeWords + "|atomic|wake"
)

var needGoroutinePauses = fault.ProcessOnly(fault.Requires[target.GoroutinePauses](
	"pauses of goroutines, which need a Go server under ordeal test -simulated"))

// PauseGoroutine is the fault that keeps a [world.GoroutinePause] in effect.
type PauseGoroutine struct {
	Nodes fault.Selector
	world.GoroutinePause
}

// Inject adds the pause to the selected nodes, whether or not they are up.
func (f PauseGoroutine) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.Select(f.Nodes)
	s.NoteSelected(f.Nodes, nodes)
	for _, n := range nodes {
		stop := s.Capability[target.GoroutinePauses]().PauseGoroutines(n, f.GoroutinePause)
		s.Arm([]world.NodeID{n}, func() (_ fault.Evidence, isUndated bool) {
			pauses := stop()
			s.Count(fault.Unit{Noun: "goroutine", Verb: "paused"}, pauses)
			return fault.Evidence{}, pauses > 0
		})
	}
	s.RecordDelay(world.NodeDisturbed, f.Length)
	return fault.Evidence{}, nil
}

// placeSyntax is the part of a form that names a target.Place.
const placeSyntax = "at {Site} before {Point:" + placeWords + "} [skip({Skip:0..1000000})]"

// pickSyntax is the part of a form that leaves the place to the run.
var pickSyntax = fmt.Sprintf("pick({Pick:0..%d})", target.HoldPicks-1)

// heldAtPlace is the step of the forms with placeSyntax.
const heldAtPlace = "holds a goroutine of {Nodes} in {Site}, before this operation: {Point}"

var goroutineHoldForms = []fault.Form{
	{
		Text:      "hold-goroutine {Nodes} in {Code:rare|busy} code " + pickSyntax,
		Prototype: HoldGoroutine{},
		Traits:    fault.WaitsWithinDuration,
		About: "holds one goroutine of one of the stores, from its arrival at a place until the fault ends. " +
			"`pick` selects the place among those that the stores reach. Rare code runs for the first time or " +
			"seldom, as after an election. Busy code is that of a long-lived loop. The arrival is the state `" +
			target.GoroutineHeld + "`, and `held-store` then selects the store",
		Step: "holds a goroutine of {Nodes} in {Code} code",
	},
	{
		Text:      "hold-goroutine {Nodes} in rare code after a sync " + pickSyntax,
		Prototype: HoldGoroutine{GoroutineHold: target.GoroutineHold{Code: target.RareCode, Synced: true}},
		Traits:    fault.WaitsWithinDuration,
		Written:   true,
		About:     "the same, among the places that follow a sync on an idle disk, such as that of a vote",
		Step:      "holds a goroutine of {Nodes} in rare code after a sync",
	},
	{
		Text:      "hold-goroutine {Nodes} " + placeSyntax,
		Prototype: HoldGoroutine{},
		Traits:    fault.WaitsWithinDuration,
		Written:   true,
		About: "holds the first goroutine whose FUNCTION is about to perform such an operation, after `skip` " +
			"others. FUNCTION is a name as for `pause-goroutine`",
		Step: heldAtPlace,
	},
	{
		Text:      "hold-goroutine {Nodes} in {Code:rare|busy} code " + placeSyntax,
		Prototype: HoldGoroutine{},
		Traits:    fault.WaitsWithinDuration,
		Written:   true,
		About:     "the same, but only in that kind of code. Shrunk plans and cases have this form instead of `pick`",
		Step:      heldAtPlace,
	},
}

// HoldGoroutine is the fault that stops one goroutine while the others of its node continue. Its wait for
// that goroutine is a part of its duration, so that a schedule knows the time of the release.
type HoldGoroutine struct {
	Nodes fault.Selector
	target.GoroutineHold
}

const (
	// holdPoll is the interval at which a waiting hold checks the deadline of the run.
	holdPoll = 500 * time.Millisecond
	// heldFramesMax bounds the functions in the evidence of a hold.
	heldFramesMax = 6
)

// Inject waits until a goroutine is held. No node is impaired until then.
func (f HoldGoroutine) Inject(s *fault.Scope) (fault.Evidence, error) {
	end := s.Now().Add(s.Duration())
	nodes := s.Candidates(f.Nodes)
	hold, err := s.Capability[target.GoroutinePauses]().HoldGoroutine(nodes, f.GoroutineHold)
	if err != nil {
		s.Skipf("%v", err)
	}
	cancel := s.Impair("" /* kind */, []world.NodeID{target.AnyNode}, func() fault.Evidence {
		hold.End()
		return fault.Evidence{}
	})
	for ; s.Now() < end; s.Sleep(0) {
		held, isHeld := hold.Wait(min(holdPoll, end.Sub(s.Now())))
		if !isHeld {
			continue
		}
		s.MarkBegin()
		s.Narrow(f.Nodes, held.Node)
		s.Enter(fault.HeldGoroutine(held.Node), nil /* undo */)
		f.GoroutineHold = target.GoroutineHold{Code: f.Code, Place: held.Place}
		s.MarkResolved(f)
		hold.Announce(held.Node)
		stack := slices.Compact(held.Stack) // a closure has the name of its function
		stack = stack[:min(len(stack), heldFramesMax)]
		return fault.WithEffect("%s held in %s", s.Name(held.Node), strings.Join(stack, " < ")), nil
	}
	cancel()
	return fault.Evidence{Skipped: "no goroutine reached such a place"}, nil
}

// randomGoroutineHold returns a hold of busy code, or else one of rare code, which may run on any store.
func randomGoroutineHold(d *fault.Dice) fault.Fault {
	if d.PinnedStore.Kind == 0 && xrand.OneIn(d.Rand, 2) {
		return HoldIn(d, target.RareCode, fault.EveryStore)
	}
	return HoldIn(d, target.BusyCode, d.ReplicaOf(d.Region()))
}

// HoldIn returns a hold of a goroutine at a random place in a kind of code.
func HoldIn(d *fault.Dice, code target.Code, nodes fault.Selector) HoldGoroutine {
	hold := target.GoroutineHold{Code: code, Pick: d.Rand.Uint64N(target.HoldPicks)}
	return HoldGoroutine{Nodes: nodes, GoroutineHold: hold}
}

// causeOfRareCode names a variant that makes stores run rare code, if the fault waits for that.
func causeOfRareCode(d *fault.Dice, f fault.Fault) string {
	if hold, _ := f.(HoldGoroutine); hold.Code != target.RareCode {
		return ""
	}
	return xrand.Pick(d.Rand, LeaderTransfers.Name, partitions.Name, adminCommands.Name)
}
