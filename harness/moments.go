package harness

import (
	"cmp"
	"slices"
	"time"

	"ordeal/world"
)

// A Moment is something that happened inside a node, and that a plan can wait for or prolong. It is
// either a state or the delay of a goroutine. See Config.Observe.
type Moment struct {
	// At is the time on the run's clock.
	At world.Time `json:"at_ns"`
	// Node is the node, or 0 if the state does not belong to a store.
	Node world.NodeID `json:"node,omitempty"`
	// State is a name that nemesis.Await accepts, or "" for a delay.
	State string `json:"state,omitempty"`
	// Site is where a goroutine was delayed.
	Site world.Site `json:"site,omitzero"`
	// Point is the operation that followed the delay.
	Point world.Point `json:"point,omitempty"`
	// Length is the duration of the delay.
	Length time.Duration `json:"length_ns,omitempty"`
	// Count is the number of the run's moments that differ from this one only in their time, node
	// and length.
	Count int `json:"count"`
}

const (
	// MomentsObservedMax bounds the moments that a system collects. It should keep the latest ones.
	MomentsObservedMax = 1 << 20
	// momentsMax bounds Summary.Moments.
	momentsMax = 5000
	// instantWeight stands for the length of a state or a file operation when moments are compared.
	instantWeight = time.Millisecond
	// yieldWeight is added to the length of a delay. Even the shortest lets other goroutines pass.
	yieldWeight = 100 * time.Microsecond
)

// Weight returns how likely the moment is to matter, apart from its time. Code that runs rarely is
// less well tested, and a long delay lets more happen in the meantime.
func (m Moment) Weight() float64 {
	return (cmp.Or(m.Length, instantWeight) + yieldWeight).Seconds() / float64(m.Count)
}

// SetMoments sets Moments to the weightiest of all moments during a failed run. It counts them, and
// takes ownership of the slice.
func (s *Summary) SetMoments(all []Moment) {
	kindOf := func(m Moment) Moment { return Moment{State: m.State, Site: m.Site, Point: m.Point} }
	all = slices.DeleteFunc(all, func(m Moment) bool {
		return m.At < s.Times.FaultsStart || (s.Times.Failure > 0 && m.At > s.Times.Failure)
	})
	counts := map[Moment]int{}
	for _, m := range all {
		counts[kindOf(m)]++
	}
	for i, m := range all {
		all[i].Count = counts[kindOf(m)]
	}
	slices.SortStableFunc(all, func(a, b Moment) int { return cmp.Compare(b.Weight(), a.Weight()) })
	s.Moments = slices.Clone(all[:min(len(all), momentsMax)])
}
