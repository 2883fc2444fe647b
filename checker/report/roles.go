package report

import (
	"cmp"
	"slices"
	"time"

	"ordeal/internal/xslices"
	"ordeal/world"
)

// RoleKind is the part that a replica plays in its region. Its value is a label for users.
type RoleKind string

// The kinds of roles.
const (
	Leading RoleKind = "leader"
	// Deposed is a replica that still acts as the leader, although a successor has been elected.
	Deposed   RoleKind = "deposed leader"
	Following RoleKind = "follower"
	Learning  RoleKind = "learner"
)

const (
	// SingleRegion is the region of a system that consists of one group.
	SingleRegion = 1
	// CoordinatorGroup stands for the region in the roles of PD's members. It has no keys.
	CoordinatorGroup = 0
)

// Role is an interval in which a replica has kept its role and its keys, in its own view if that is
// known. A node that is down, or has no replica of a region, has no role in it.
type Role struct {
	Region uint64
	Node   world.NodeID
	Kind   RoleKind
	From   world.Time
	// To may be [Open].
	To world.Time
	// Term is the term of a leader, or 0 if it is unknown.
	Term uint64
	// Keys is the range of the replica. One that has yet to apply a split has the whole range.
	Keys world.KeyRange
	// Version increases with each change of the keys.
	Version uint64
	// Except is as in [Change].
	Except []string
}

// rolesMax bounds the roles in a RoleLog. Beyond it, roles end but no new ones begin.
const rolesMax = 200_000

// RoleLog records the roles of a system's replicas. The zero value is empty.
type RoleLog struct {
	// roles is sorted by From.
	roles []Role
	// open holds the index of the current role, by node and region.
	open map[world.NodeID]map[uint64]int
}

// Current returns the present role of a node in a region, if it has one.
func (l *RoleLog) Current(node world.NodeID, region uint64) (r Role, ok bool) {
	i, ok := l.open[node][region]
	if !ok {
		return Role{}, false
	}
	return l.roles[i], true
}

// Set records that a replica has the role r from now on. It ignores the times of r.
func (l *RoleLog) Set(now world.Time, r Role) {
	old, _ := l.Current(r.Node, r.Region)
	if old.Kind == r.Kind && old.Term == r.Term && old.Keys == r.Keys && old.Version == r.Version {
		return
	}
	l.End(now, r.Node, r.Region)
	if len(l.roles) >= rolesMax {
		return
	}
	if l.open == nil {
		l.open = map[world.NodeID]map[uint64]int{}
	}
	if l.open[r.Node] == nil {
		l.open[r.Node] = map[uint64]int{}
	}
	r.From, r.To = now, Open
	l.open[r.Node][r.Region] = len(l.roles)
	l.roles = append(l.roles, r)
}

// End ends the role of a node in a region, if it has one.
func (l *RoleLog) End(now world.Time, node world.NodeID, region uint64) {
	if i, ok := l.open[node][region]; ok {
		l.roles[i].To = now
		delete(l.open[node], region)
	}
}

// EndNode ends all roles of a node.
func (l *RoleLog) EndNode(now world.Time, node world.NodeID) {
	//tidy:maporder each is ended in the same way
	for region := range l.open[node] {
		l.End(now, node, region)
	}
}

// Roles returns the roles that have lasted for any time, sorted by From.
func (l *RoleLog) Roles() []Role {
	return xslices.Filter(l.roles, func(r Role) bool { return r.From < r.To })
}

// ReconcileRoles completes the roles that a system has recorded. It removes the times at which
// d.Faults had stopped a node, which polling notices late or never, marks the deposed leaders, and
// derives d.Leaders. It does nothing if d has no roles.
func (d *Data) ReconcileRoles() {
	if len(d.Roles) == 0 {
		return
	}
	downtimes := downtimesOf(d.Faults)
	byRegion := map[uint64][]Role{}
	for _, r := range d.Roles {
		byRegion[r.Region] = append(byRegion[r.Region], r.without(downtimes[r.Node])...)
	}
	regions := xslices.SortedSet(xslices.Map(d.Roles, func(r Role) uint64 { return r.Region }))
	d.Roles, d.Leaders = nil, nil
	for _, region := range regions {
		roles := markDeposed(byRegion[region])
		d.Roles = append(d.Roles, roles...)
		if region != CoordinatorGroup {
			d.Leaders = append(d.Leaders, leadersOf(roles)...)
		}
	}
	sortRoles(d.Roles)
}

// RolesOfKey returns the roles of the replicas that have held a key of a violation, sorted by From.
// A leader also counts as deposed once the key has a leader in a newer region.
func (d *Data) RolesOfKey(key string) []Role {
	return markDeposed(xslices.Filter(d.Roles, func(r Role) bool {
		return r.Region != CoordinatorGroup && r.Keys.Contains(key) && !slices.Contains(r.Except, key)
	}))
}

func sortRoles(roles []Role) {
	slices.SortStableFunc(roles, func(a, b Role) int { return cmp.Compare(a.From, b.From) })
}

// downtimesOf returns the intervals in which faults have stopped each node, sorted by their start.
func downtimesOf(faults []world.FaultRecord) map[world.NodeID][]timeRange {
	var stops []world.Impairment
	for _, f := range faults {
		isStop := func(i world.Impairment) bool { return i.Kind == world.NodeDown }
		stops = append(stops, xslices.Filter(f.Impairments, isStop)...)
	}
	slices.SortStableFunc(stops, func(a, b world.Impairment) int { return cmp.Compare(a.From(), b.From()) })
	downtimes := map[world.NodeID][]timeRange{}
	for _, i := range stops {
		downtimes[i.Node] = append(downtimes[i.Node], timeRange{from: i.From(), to: i.To()})
	}
	return downtimes
}

// pollLagMax is the time within which polling notices that a node has lost its leadership.
const pollLagMax = 500 * time.Millisecond

// without returns the parts of r outside the downtimes of its node.
func (r Role) without(downtimes []timeRange) (parts []Role) {
	for _, down := range downtimes {
		if down.to <= r.From || r.To <= down.from {
			continue
		}
		if r.From < down.from {
			before := r
			before.To = down.from
			parts = append(parts, before)
		}
		r.From = down.to
		if r.Kind == Leading && r.To <= r.From.Add(pollLagMax) {
			return parts // no poll has shown its role since the restart
		}
	}
	if r.From < r.To {
		parts = append(parts, r)
	}
	return parts
}

// markDeposed returns roles, which share a region or a key, with each leadership divided at the
// election of its first successor. It sorts both the argument and the result.
func markDeposed(roles []Role) (marked []Role) {
	sortRoles(roles)
	leaders := xslices.Filter(roles, func(r Role) bool { return r.Kind == Leading })
	for _, r := range roles {
		if r.Kind != Leading {
			marked = append(marked, r)
			continue
		}
		deposed := r
		deposed.Kind, deposed.From = Deposed, r.To
		if i := slices.IndexFunc(leaders, r.isSucceededBy); i >= 0 {
			deposed.From = min(max(leaders[i].From, r.From), r.To)
		}
		r.To = deposed.From
		for _, part := range []Role{r, deposed} {
			if part.From < part.To {
				marked = append(marked, part)
			}
		}
	}
	sortRoles(marked)
	return marked
}

// isSucceededBy reports whether the leadership next is known to be newer than r, and belongs to another node.
func (r Role) isSucceededBy(next Role) bool {
	switch {
	case next.Node == r.Node:
		return false
	case r.Term == 0:
		// The earlier claim may be the valid one, if its node was elected again between two polls.
		return false
	case next.Region == r.Region:
		return next.Term > r.Term
	}
	return next.Version > r.Version
}

// leadersOf returns the leaders in the sorted roles of one region, with the times without a leader.
func leadersOf(roles []Role) (all []Leader) {
	var last Role
	for _, r := range roles {
		if r.Kind != Leading || r.To < last.To {
			continue
		}
		hasGap := len(all) > 0 && last.To < r.From
		if hasGap {
			all = append(all, Leader{Region: r.Region, From: last.To})
		}
		if hasGap || r.Node != last.Node || r.Term != last.Term {
			all = append(all, Leader{Region: r.Region, Store: r.Node, From: r.From, Term: r.Term})
		}
		last = r
	}
	if len(all) > 0 && last.To != Open {
		all = append(all, Leader{Region: last.Region, From: last.To})
	}
	return all
}
