package catalog

import (
	"errors"
	"fmt"
	"time"

	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// ClockFaults is the variant of skewed clocks.
var ClockFaults = fault.Variant{
	Name:      "clock/skew",
	About:     "clocks jump, or run at a different rate",
	StoresMin: 1,
	Generate:  randomClock,
	Forms: []fault.Form{
		{
			Text:      "clock {Nodes:nodes} jump({Jump:1ns..})",
			Prototype: clockSkew{},
			Needs:     []fault.Requirement{needClockJumps},
			About:     "moves the nodes' clocks forward; healing corrects a wall clock",
			Step:      "moves the clock of {Nodes} forward by {Jump}",
		},
		{
			Text:      "clock {Nodes:nodes} back({Back:1ns..})",
			Prototype: clockSkew{},
			Needs:     []fault.Requirement{needWallClock},
			About:     "moves the nodes' wall clocks back, until all faults are healed",
			Step:      "moves the wall clock of {Nodes} back by {Back}",
		},
		{
			Text:      "clock {Nodes:nodes} speed({Speed:0..100})",
			Prototype: clockSkew{},
			Needs:     []fault.Requirement{needClocks},
			About:     "speeds up the nodes' clocks by the given percentage of the maximum drift",
			Step:      "speeds up the clock of {Nodes} by {Speed}% of the maximum drift",
		},
	},
}

// clockSkew makes the clocks of some nodes jump or changes their rate. Speed is a percentage of
// the maximum drift that stores are configured to tolerate. The change outlasts the fault, and
// only HealAll corrects a wall clock.
type clockSkew struct {
	// Nodes selects the nodes. Those that are down keep their clocks.
	Nodes fault.Selector
	// Jump, if positive, moves the clocks forward.
	Jump time.Duration
	// Back, if positive, moves the clocks backward. Only wall clocks can move backward.
	Back time.Duration
	// Speed is a percentage from 0 to 100. It is ignored if Jump or Back is set.
	Speed uint64
}

func (f clockSkew) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	if f.Jump+f.Back > 0 {
		s.Impair(world.ClockChanged, nodes, nil /* undo */)
	}
	for _, n := range nodes {
		// A system may bound the offsets of wall clocks. That of a monotonic clock has no meaning.
		isWall := target.Has[target.WallClocks](s.Target)
		offset := fault.Subject{Kind: world.ClockChanged, Node: n, Mild: !isWall}
		s.AddAftereffect(fault.Aftereffect{Subject: offset, UntilHealed: isWall})
	}
	s.RecordDelay(world.ClockChanged, f.Jump+f.Back)
	reached, err := moveClocks(s.Target, nodes, func(n world.NodeID) error { return f.move(s, n) })
	if err != nil {
		return fault.Evidence{}, err
	}
	if len(reached) == 0 {
		return fault.WithoutEffect("%v", target.ErrClockUnreachable), nil
	}

	who := s.Names(reached)
	switch {
	case f.Jump > 0:
		return fault.WithEffect("clock of %s jumped by %s", who, phrase.Seconds(f.Jump)), nil
	case f.Back > 0:
		return fault.WithEffect("clock of %s went back by %s", who, phrase.Seconds(f.Back)), nil
	}
	return fault.WithEffect("clock of %s sped up by %d%% of the maximum drift", who, f.Speed), nil
}

// moveClocks calls move for each node and returns the nodes whose server observed the change.
func moveClocks(
	t target.Target, nodes []world.NodeID, move func(world.NodeID) error,
) (reached []world.NodeID, err error) {
	for _, n := range nodes {
		err := move(n)
		if errors.Is(err, target.ErrClockUnreachable) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("move the clock of %s: %w", target.NameOf(t, n), err)
		}
		reached = append(reached, n)
	}
	return reached, nil
}

// move changes one node's clock. A forward jump moves the wall clock if the target has one.
func (f clockSkew) move(s *fault.Scope, n world.NodeID) error {
	switch {
	case f.Back > 0:
		return s.JumpWallClock(n, -f.Back)
	case f.Jump > 0 && target.Has[target.WallClocks](s.Target):
		return s.JumpWallClock(n, f.Jump)
	case f.Jump > 0:
		return s.Capability[target.Simulator]().JumpClock(n, f.Jump)
	}
	return s.Capability[target.Simulator]().SpeedClock(n, f.Speed)
}

const (
	// jumpMin and jumpMax bound clock jumps, from less than a tick to more than any timeout.
	jumpMin = time.Millisecond
	jumpMax = time.Minute
	// wallJumpMax bounds the jumps of wall clocks, which move this far for daylight saving time.
	wallJumpMax = time.Hour
	// clockSpeedMax is the value of clockSkew.Speed that stands for the maximum drift.
	clockSpeedMax = 100
	// One in clockPDOdds generated clock faults selects a PD member instead of a store.
	clockPDOdds = 4
)

// randomClock moves wall clocks in either direction if the target has them. Any other clock is
// monotonic, so it can only jump forward or change its rate.
func randomClock(d *fault.Dice) fault.Fault {
	f := clockSkew{Nodes: d.RandomNodeSelector(clockPDOdds)}
	if d.Options.Supports(needWallClock) {
		by := d.LogUniform(jumpMin, wallJumpMax)
		if xrand.OneIn(d.Rand, 2) {
			f.Back = by
		} else {
			f.Jump = by
		}
		return f
	}

	if xrand.OneIn(d.Rand, 2) {
		f.Jump = d.LogUniform(jumpMin, jumpMax)
		return f
	}
	anySpeed := d.Rand.Uint64N(clockSpeedMax + 1)
	f.Speed = xrand.Pick(d.Rand, 0, clockSpeedMax, anySpeed)
	return f
}

var clockStrobes = fault.Variant{
	Name:      "clock/strobe",
	About:     "wall clocks repeatedly jump forward and back",
	StoresMin: 1,
	Needs:     []fault.Requirement{needWallClock},
	Generate:  randomClockStrobe,
	Forms: []fault.Form{{
		Text:      fmt.Sprintf("clock-strobe {Nodes:nodes} by {By:1ns..} times({Times:1..%d})", strobesMax),
		Prototype: clockStrobe{},
		About:     "moves the nodes' wall clocks forward by TIME and back again, several times in quick succession",
		Step:      "moves the wall clock of {Nodes} forward by {By} and back again, {Times}×",
	}},
}

// clockStrobe moves wall clocks forward and back repeatedly, like Jepsen's strobe nemesis. A lease
// or timeout measured with such a clock expires immediately or never, and timestamps are not
// monotonic. The clocks end up with their original offsets.
type clockStrobe struct {
	// Nodes selects the nodes. They are resolved once, before the first jump.
	Nodes fault.Selector
	// By is the size of each jump.
	By time.Duration
	// Times is the number of round trips, from 1 to strobesMax.
	Times uint64
}

const (
	// strobeInterval is the time that a clock stays at each of the two offsets.
	strobeInterval = 10 * time.Millisecond
	// strobesMax bounds the number of round trips, and thus the delay of the next fault.
	strobesMax = 50
)

func (f clockStrobe) Inject(s *fault.Scope) (fault.Evidence, error) {
	nodes := s.SelectUp(f.Nodes)
	ahead := map[world.NodeID]time.Duration{}
	s.Impair(world.ClockChanged, nodes, func() fault.Evidence {
		for _, n := range nodes {
			if ahead[n] != 0 { // the fault has failed or was interrupted
				_ = s.JumpWallClock(n, -ahead[n])
			}
		}
		return fault.Evidence{}
	})
	s.RecordDelay(world.ClockChanged, f.By)
	var reached []world.NodeID // the nodes that observed the latest jump
	for range f.Times {
		for _, by := range []time.Duration{f.By, -f.By} {
			jump := func(n world.NodeID) error {
				ahead[n] += by
				return s.JumpWallClock(n, by)
			}
			var err error
			reached, err = moveClocks(s.Target, nodes, jump)
			if err != nil {
				return fault.Evidence{}, err
			}
			s.Sleep(strobeInterval)
		}
	}

	if len(reached) == 0 {
		return fault.WithoutEffect("%v", target.ErrClockUnreachable), nil
	}
	return fault.WithEffect("clock of %s jumped by %s and back, %d times",
		s.Names(reached), phrase.Seconds(f.By), f.Times), nil
}

func randomClockStrobe(d *fault.Dice) fault.Fault {
	return clockStrobe{
		Nodes: d.RandomNodeSelector(clockPDOdds),
		By:    d.LogUniform(jumpMin, jumpMax),
		Times: d.Between(1, strobesMax),
	}
}
