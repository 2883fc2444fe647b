package nemesistest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ordeal/internal/xrand"
	"ordeal/nemesis"
	"ordeal/nemesis/catalog"
	"ordeal/nemesis/fault"
	"ordeal/nemesis/generate"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// Overlapping returns a schedule of n random faults that start within length. It takes them evenly from
// all variants that the target supports. Unlike a generated schedule, it spares no majority.
func Overlapping(rng *rand.Rand, t target.Target, n int, length time.Duration) (s nemesis.Schedule) {
	var variants []string
	examples := map[string][]string{}
	for _, u := range generate.Usages(rng, len(target.NodesOf(t, target.RoleStore)), fault.OptionsFor(t)) {
		if len(u.Examples) > 0 && examples[u.Variant] == nil {
			variants = append(variants, u.Variant)
		}
		examples[u.Variant] = append(examples[u.Variant], u.Examples...)
	}
	// These variants change what is compared, so they make up half of the faults.
	frequent := []string{"kill/store", "pause/node", "partition/store", "disk/device"}
	for len(s) < n {
		variant := xrand.Pick(rng, xrand.Pick(rng, variants, frequent)...)
		example, err := nemesis.ParseSchedule(xrand.Pick(rng, examples[variant]...))
		if err != nil {
			panic(err)
		}
		start := time.Duration(rng.Int64N(int64(length)))
		for _, e := range example.WithoutMessageFaults() {
			if _, stopsClock := e.Fault.(catalog.Await); stopsClock {
				continue
			}
			e.At += start
			if e.For > 0 {
				e.For = xrand.Between(rng, length/100, length/4)
			}
			s = append(s, e)
		}
	}
	return s
}

// State is one way in which a node, its link to a peer, or a client is impaired.
type State struct {
	Kind       world.ImpairmentKind
	Node, Peer world.NodeID
	Client     int
}

// Sample is the true state of a target at one time.
type Sample struct {
	At world.Time
	// Impaired and Intact list the states that hold, and those that do not. Any other was not observed.
	Impaired, Intact []State
}

// Observe adds a state to the sample. peer is 0 unless the state is that of a link.
func (s *Sample) Observe(kind world.ImpairmentKind, node, peer world.NodeID, holds bool) {
	s.add(State{Kind: kind, Node: node, Peer: peer}, holds)
}

// ObserveClient adds the state of a client to the sample.
func (s *Sample) ObserveClient(client int, isImpaired bool) {
	s.add(State{Kind: world.ClientImpaired, Client: client}, isImpaired)
}

func (s *Sample) add(state State, holds bool) {
	if holds {
		s.Impaired = append(s.Impaired, state)
	} else {
		s.Intact = append(s.Intact, state)
	}
}

// Compare returns an error unless the records agree with all samples. At the very instant of a change, a
// sample may show either state.
func Compare(records []world.FaultRecord, samples []Sample) error {
	for _, sample := range samples {
		recorded := world.ImpairedAt(records, sample.At)
		for _, s := range sample.Impaired {
			if !slices.ContainsFunc(recorded, s.isPartOf) {
				return fmt.Errorf("at %v, the record lacks %+v", sample.At, s)
			}
		}
		for _, i := range recorded {
			contradicts := func(s State) bool { return s.isPartOf(i) }
			if i.From() < sample.At && sample.At < i.To() && slices.ContainsFunc(sample.Intact, contradicts) {
				return fmt.Errorf("at %v, the record wrongly has %+v", sample.At, i)
			}
		}
	}
	return nil
}

func (s State) isPartOf(i world.Impairment) bool {
	return i.Kind == s.Kind && i.Node == s.Node && i.Client == s.Client &&
		(s.Peer == 0 || slices.Contains(i.Peers, s.Peer))
}

// CheckDurations returns an error if a fault of the schedule has ended early, or if a kill has not kept its
// nodes down for its duration, within a tolerance. Only a pause may end early, when its node goes down.
func CheckDurations(s nemesis.Schedule, records []world.FaultRecord, tolerance time.Duration) error {
	for _, r := range records {
		planned := s[r.Entry].For
		if r.Skipped != "" || !r.TookEffect || r.Variant == "pause/node" {
			continue
		}
		if lasted := r.To().Sub(r.From()); lasted < planned {
			return fmt.Errorf("%v has lasted for only %v", s[r.Entry], lasted)
		}
		for _, i := range r.Impairments {
			if down := i.To().Sub(i.From()); r.Kind == "kill" && (down < planned || down > planned+tolerance) {
				return fmt.Errorf("%v has kept node %d down for %v", s[r.Entry], i.Node, down)
			}
		}
	}
	return nil
}
