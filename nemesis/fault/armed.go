package fault

import (
	"cmp"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/nemesis/target"
	"ordeal/world"
)

// An armed fault waits for an event, such as a failpoint, and impairs nothing until then. Targets
// report its effect only when it ends, so its nodes count as disturbed while it is active. The
// record is then narrowed to what has happened: the time of waiting becomes mild, and the incidents
// get impairments of their own. An incident is a stop that the fault has caused, or a report of
// NodeWatcher.Disturbed.

// Incidents on one node form a series unless they are more than seriesGapElections election times,
// and more than seriesGapMin, apart. A node counts as disturbed throughout a series, because it may
// have won each election just before the next incident.
const (
	seriesGapElections = 3
	seriesGapMin       = 2 * time.Second
)

// Arm records a fault that is armed on some nodes, which may be AnyNode. disarm is called when the
// fault ends. Its result isUndated must be set if the fault has had any other effect than incidents,
// in which case the nodes stay disturbed for the whole time.
func (s *Scope) Arm(nodes []world.NodeID, disarm func() (e Evidence, isUndated bool)) {
	row := s.row
	gap := max(seriesGapMin, seriesGapElections*target.TraitsOf(s.Target).Election)
	s.Impair(world.NodeDisturbed, nodes, func() Evidence {
		evidence, isUndated := disarm()
		mayLackIncidents := evidence.TookEffect && !row.table.watched
		if !isUndated && !mayLackIncidents {
			row.table.locked(func() { row.narrow(nodes, gap) })
		}
		return evidence
	})
}

// narrow replaces the fault's disturbance of some nodes with its series of incidents. Table.mu must
// be held.
func (row *Row) narrow(nodes []world.NodeID, gap time.Duration) {
	var incidents []world.Impairment
	for _, i := range row.impairments {
		switch {
		case i.Kind == world.NodeDown:
			stop := *i
			if stop.ToS == notEnded {
				stop.ToS = row.table.now().Seconds()
			}
			incidents = append(incidents, stop)
		case i.Kind == world.NodeDisturbed && i.ToS == notEnded && slices.Contains(nodes, i.Node):
			i.Mild = true
			incidents = append(incidents, row.table.disturbancesDuring(i)...)
		}
	}
	for _, series := range joinIncidents(incidents, gap) {
		if series.Kind == world.NodeDisturbed { // the record already has a single stop
			row.impairments = append(row.impairments, &series)
		}
	}
}

// joinIncidents replaces each series of several incidents with one disturbance. It sorts incidents.
func joinIncidents(incidents []world.Impairment, gap time.Duration) (joined []world.Impairment) {
	slices.SortStableFunc(incidents, func(a, b world.Impairment) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.FromS, b.FromS))
	})
	for _, next := range incidents {
		last := len(joined) - 1
		if last < 0 || joined[last].Node != next.Node || next.From().Sub(joined[last].To()) > gap {
			joined = append(joined, next)
			continue
		}
		joined[last].Kind = world.NodeDisturbed
		joined[last].ToS = max(joined[last].ToS, next.ToS)
	}
	return joined
}

// disturbed implements NodeWatcher.Disturbed.
func (tb *Table) disturbed(n world.NodeID, length time.Duration) {
	tb.mu.Lock()
	defer tb.mu.Unlock()
	now := tb.now()
	i := world.Impairment{Kind: world.NodeDisturbed, Node: n, FromS: now.Add(-length).Seconds(), ToS: now.Seconds()}
	tb.disturbances = append(tb.disturbances, i)
}

// disturbancesDuring returns the reported disturbances of the node on which a fault is armed, since
// it was armed. tb.mu must be held.
func (tb *Table) disturbancesDuring(armed *world.Impairment) []world.Impairment {
	return xslices.Filter(tb.disturbances, func(i world.Impairment) bool {
		return i.Node == armed.Node && i.FromS >= armed.FromS
	})
}
