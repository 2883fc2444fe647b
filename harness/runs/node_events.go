package runs

import (
	"cmp"
	"slices"
	"time"

	"ordeal/world"
)

// A NodeEvent is something that happened inside a node, and that a plan can wait for or prolong. It is
// either a state or the delay of a goroutine. See Config.ListNodeEvents.
type NodeEvent struct {
	// At is the time on the run's clock.
	At world.Time `json:"at_ns"`
	// Node is the node, or 0 if the state does not belong to a store.
	Node world.NodeID `json:"node,omitempty"`
	// State is a name that catalog.Await accepts, or "" for a delay.
	State string `json:"state,omitempty"`
	// Site is where a goroutine was delayed.
	Site world.Site `json:"site,omitzero"`
	// Point is the operation that followed the delay.
	Point world.Point `json:"point,omitempty"`
	// Length is the duration of the delay.
	Length time.Duration `json:"length_ns,omitempty"`
	// Count is the number of the run's events that differ from this one only in their time, node
	// and length.
	Count int `json:"count"`
}

const (
	// NodeEventsKeptMax bounds the events that a system collects. It should keep the latest ones.
	NodeEventsKeptMax = 1 << 20
	// nodeEventsMax bounds Summary.NodeEvents.
	nodeEventsMax = 5000
	// instantWeight stands for the length of a state or a file operation when events are compared.
	instantWeight = time.Millisecond
	// yieldWeight is added to the length of a delay. Even the shortest lets other goroutines pass.
	yieldWeight = 100 * time.Microsecond
)

// Weight returns how likely the event is to matter, apart from its time. Code that runs rarely is
// less well tested, and a long delay lets more happen in the meantime.
func (ev NodeEvent) Weight() float64 {
	return (cmp.Or(ev.Length, instantWeight) + yieldWeight).Seconds() / float64(ev.Count)
}

// SetNodeEvents sets NodeEvents to the weightiest of all events during a failed run. It counts them, and
// takes ownership of the slice.
func (s *Summary) SetNodeEvents(all []NodeEvent) {
	kindOf := func(ev NodeEvent) NodeEvent { return NodeEvent{State: ev.State, Site: ev.Site, Point: ev.Point} }
	all = slices.DeleteFunc(all, func(ev NodeEvent) bool {
		return ev.At < s.Times.FaultsStart || (s.Times.Failure > 0 && ev.At > s.Times.Failure)
	})
	counts := map[NodeEvent]int{}
	for _, ev := range all {
		counts[kindOf(ev)]++
	}
	for i, ev := range all {
		all[i].Count = counts[kindOf(ev)]
	}
	slices.SortStableFunc(all, func(a, b NodeEvent) int { return cmp.Compare(b.Weight(), a.Weight()) })
	s.NodeEvents = slices.Clone(all[:min(len(all), nodeEventsMax)])
}
