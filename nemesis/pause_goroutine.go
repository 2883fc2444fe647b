package nemesis

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// goroutinePauses stops one goroutine instead of a whole node. Generated plans search with
// holds. Repeated pauses widen a race that is known, so only cases and written plans have those.
var goroutinePauses = Variant{
	Name:      "pause/goroutine",
	About:     "one goroutine of a simulated server is paused",
	storesMin: 1,
	traits:    outlastsTimeouts,
	generate:  randomGoroutineHold,
	cause:     causeOfRareCode,
	lasts:     true,
	needs:     []requirement{needGoroutinePauses},
	forms: append([]form{{
		text: "pause-goroutine {Nodes} in {Site} before {Point:" + pointWords + "} by {Length:1ns..1m} " +
			"[odds({Odds:1..1000000})]",
		prototype: PauseGoroutine{GoroutinePause: world.GoroutinePause{Odds: 1}},
		written:   true,
		about: "pauses a goroutine of a simulated server whenever FUNCTION is about to perform such an " +
			"operation, or at one in `odds` of them. FUNCTION is a name such as `wal.(*WAL).Save`, to which " +
			"`under CALLER` may be appended. One goroutine pauses at a time, and each pause is the state `" +
			target.GoroutinePaused + "`",
		step: "pauses a goroutine of {Nodes} for {Length} in {Site}, before this operation: {Point}",
	}}, goroutineHoldForms...),
}

// pointWords lists the names of the points, in order. A goroutine can be held only at those of placeWords.
const (
	placeWords = "allocation|lock|channel|sync|file-change"
	pointWords = placeWords + "|atomic|wake"
)

var functionPattern = regexp.MustCompile(`^\S+\.\S*`)

// readSite parses a site such as "main.syncPath under main.snapshot".
func readSite(s *world.Site, in *scanner) bool {
	readName := func(to *string) bool {
		in.skipSpace()
		*to = in.take(functionPattern)
		return *to != "" || in.recordExpected(in.pos, "a function such as main.snapshot")
	}
	if !readName(&s.Function) {
		return false
	}
	in.skipSpace()
	return !in.literal("under") || readName(&s.Caller)
}

var needGoroutinePauses = processOnly(requirementOf[target.GoroutinePauses](
	"pauses of goroutines, which need a Go server under ordeal test -simulated"))

// PauseGoroutine is the fault that keeps a [world.GoroutinePause] in effect.
type PauseGoroutine struct {
	Nodes Selector
	world.GoroutinePause
}

// Inject adds the pause to the selected nodes, whether or not they are up.
func (f PauseGoroutine) Inject(s *Scope) (Evidence, error) {
	nodes := s.Select(f.Nodes)
	s.NoteSelected(f.Nodes, nodes)
	for _, n := range nodes {
		stop := s.Capability[target.GoroutinePauses]().PauseGoroutines(n, f.GoroutinePause)
		s.Arm([]world.NodeID{n}, func() (_ Evidence, isUndated bool) {
			pauses := stop()
			s.Count(unit{"goroutine", "paused"}, pauses)
			return Evidence{}, pauses > 0
		})
	}
	s.RecordDelay(world.NodeDisturbed, f.Length)
	return Evidence{}, nil
}

// placeSyntax is the part of a form that names a target.Place.
const placeSyntax = "at {Site} before {Point:" + placeWords + "} [skip({Skip:0..1000000})]"

// pickSyntax is the part of a form that leaves the place to the run.
var pickSyntax = fmt.Sprintf("pick({Pick:0..%d})", target.HoldPicks-1)

// heldAtPlace is the step of the forms with placeSyntax.
const heldAtPlace = "holds a goroutine of {Nodes} in {Site}, before this operation: {Point}"

var goroutineHoldForms = []form{
	{
		text:      "hold-goroutine {Nodes} in {Code:rare|busy} code " + pickSyntax,
		prototype: HoldGoroutine{},
		traits:    waitsWithinDuration,
		about: "holds one goroutine of one of the stores, from its arrival at a place until the fault ends. " +
			"`pick` selects the place among those that the stores reach. Rare code runs for the first time or " +
			"seldom, as after an election. Busy code is that of a long-lived loop. The arrival is the state `" +
			target.GoroutineHeld + "`, and `held-store` then selects the store",
		step: "holds a goroutine of {Nodes} in {Code} code",
	},
	{
		text:      "hold-goroutine {Nodes} in rare code after a sync " + pickSyntax,
		prototype: HoldGoroutine{GoroutineHold: target.GoroutineHold{Code: target.RareCode, Synced: true}},
		traits:    waitsWithinDuration,
		written:   true,
		about:     "the same, among the places that follow a sync on an idle disk, such as that of a vote",
		step:      "holds a goroutine of {Nodes} in rare code after a sync",
	},
	{
		text:      "hold-goroutine {Nodes} " + placeSyntax,
		prototype: HoldGoroutine{},
		traits:    waitsWithinDuration,
		written:   true,
		about: "holds the first goroutine whose FUNCTION is about to perform such an operation, after `skip` " +
			"others. FUNCTION is a name as for `pause-goroutine`",
		step: heldAtPlace,
	},
	{
		text:      "hold-goroutine {Nodes} in {Code:rare|busy} code " + placeSyntax,
		prototype: HoldGoroutine{},
		traits:    waitsWithinDuration,
		written:   true,
		about:     "the same, but only in that kind of code. Shrunk plans and cases have this form instead of `pick`",
		step:      heldAtPlace,
	},
}

// HoldGoroutine is the fault that stops one goroutine while the others of its node continue. Its wait for
// that goroutine is a part of its duration, so that a schedule knows the time of the release.
type HoldGoroutine struct {
	Nodes Selector
	target.GoroutineHold
}

// heldGoroutine returns the subject of a hold on a node. A stop of the node ends the effects on it.
func heldGoroutine(n world.NodeID) subject {
	return subject{kind: world.NodeDisturbed, node: n, halts: true, aspect: "held goroutine"}
}

const (
	// holdPoll is the interval at which a waiting hold checks the deadline of the run.
	holdPoll = 500 * time.Millisecond
	// heldFramesMax bounds the functions in the evidence of a hold.
	heldFramesMax = 6
)

// Inject waits until a goroutine is held. No node is impaired until then.
func (f HoldGoroutine) Inject(s *Scope) (Evidence, error) {
	end := s.Now().Add(s.Duration())
	nodes := s.Candidates(f.Nodes)
	hold, err := s.Capability[target.GoroutinePauses]().HoldGoroutine(nodes, f.GoroutineHold)
	if err != nil {
		s.Skipf("%v", err)
	}
	cancel := s.Impair("" /* kind */, []world.NodeID{target.AnyNode}, func() Evidence {
		hold.End()
		return Evidence{}
	})
	for ; s.Now() < end; s.Sleep(0) {
		held, isHeld := hold.Wait(min(holdPoll, end.Sub(s.Now())))
		if !isHeld {
			continue
		}
		s.MarkBegin()
		s.Narrow(f.Nodes, held.Node)
		s.Enter(heldGoroutine(held.Node), nil /* undo */)
		f.GoroutineHold = target.GoroutineHold{Code: f.Code, Place: held.Place}
		s.MarkResolved(f)
		hold.Announce(held.Node)
		stack := slices.Compact(held.Stack) // a closure has the name of its function
		stack = stack[:min(len(stack), heldFramesMax)]
		return withEffect("%s held in %s", s.Name(held.Node), strings.Join(stack, " < ")), nil
	}
	cancel()
	return Evidence{Skipped: "no goroutine reached such a place"}, nil
}

// randomGoroutineHold returns a hold of busy code, or else one of rare code, which may run on any store.
func randomGoroutineHold(d *Dice) Fault {
	if d.pinned.Kind == 0 && xrand.OneIn(d.rng, 2) {
		return d.holdIn(target.RareCode, everyStore)
	}
	return d.holdIn(target.BusyCode, d.replicaOf(d.region()))
}

func (d *Dice) holdIn(code target.Code, nodes Selector) HoldGoroutine {
	hold := target.GoroutineHold{Code: code, Pick: d.rng.Uint64N(target.HoldPicks)}
	return HoldGoroutine{Nodes: nodes, GoroutineHold: hold}
}

// causeOfRareCode names a variant that makes stores run rare code, if the fault waits for that.
func causeOfRareCode(d *Dice, f Fault) string {
	if hold, _ := f.(HoldGoroutine); hold.Code != target.RareCode {
		return ""
	}
	return xrand.Pick(d.rng, leaderTransfers.Name, partitions.Name, adminCommands.Name)
}

// Resolved returns a copy of the plan in which each fault is replaced by the FaultRecord.Resolved that
// it has in the records of the plan's run.
func (p Plan) Resolved(records []world.FaultRecord) Plan {
	p.Schedule = p.Schedule.resolved(records, 0 /* step */)
	p.Steps = slices.Clone(p.Steps)
	for i := range p.Steps {
		p.Steps[i].Schedule = p.Steps[i].Schedule.resolved(records, i+1)
	}
	return p
}

// resolved implements Plan.Resolved for the schedule of the step at a position.
func (s Schedule) resolved(records []world.FaultRecord, step int) Schedule {
	s = slices.Clone(s)
	for _, r := range records {
		isOfSchedule := r.Step == step && 0 <= r.Entry && r.Entry < len(s)
		if r.Resolved == "" || !isOfSchedule || Text(s[r.Entry].Fault) != r.Fault {
			continue
		}
		// The text may be that of another build. The entry then makes its choice again.
		if parsed, err := ParseSchedule("+0s for 1s " + r.Resolved); err == nil {
			s[r.Entry].Fault = parsed[0].Fault
		}
	}
	return s
}
