package health

import (
	"slices"
	"time"

	"ordeal/world"
)

// Condition is the health of a node.
type Condition int

// The conditions of a node. If several apply, the last one counts.
const (
	// Healthy nodes are unimpaired, and all connected to each other.
	Healthy Condition = iota
	// Dispensable nodes may still lead, but must not keep the healthy ones from serving. They are
	// recovering, have lost some of their links, or have a tolerated impairment.
	Dispensable
	// Obstructive nodes may keep their leadership without being able to serve.
	Obstructive
	// Absent nodes cannot reach any healthy node, or lack their data.
	Absent
)

// State is the condition of a node, with its cause unless the node is healthy.
type State struct {
	Condition Condition
	Cause     *Effect
}

// Period is a time in which no effect begins or ends. In the zero Period, all nodes are healthy.
type Period struct {
	From world.Time
	// IsImpaired is set if an injected impairment of any node holds, and WasImpaired once one has
	// begun.
	IsImpaired, WasImpaired bool
	// OfAll is an effect that disturbs all nodes, or nil.
	OfAll *Effect

	// effects lists the effects that hold, or from which the system is recovering.
	effects []*Effect
	// nodes omits the healthy ones. It and OfAll are set by Timeline.assess.
	nodes map[world.NodeID]State
	// negligible is Tolerance.Negligible.
	negligible time.Duration
	// services lists the nodes that serve other nodes.
	services []world.NodeID
}

// StateOf returns the state of a node, without regard to OfAll.
func (p *Period) StateOf(n world.NodeID) State { return p.nodes[n] }

// IsHealthy reports whether nothing disturbs a node.
func (p *Period) IsHealthy(n world.NodeID) bool {
	return p.OfAll == nil && p.nodes[n].Condition == Healthy
}

// HasHealthyServices reports whether nothing disturbs any node that serves other nodes.
func (p *Period) HasHealthyServices() bool {
	return p.OfAll == nil && !slices.ContainsFunc(p.services, func(n world.NodeID) bool { return !p.IsHealthy(n) })
}

// AnyEffect returns the oldest effect of the period, or nil if it has none.
func (p *Period) AnyEffect() *Effect {
	if len(p.effects) == 0 {
		return nil
	}
	return p.effects[0]
}

// Holds reports whether an effect lasts in the period, as opposed to the recovery from it.
func (p *Period) Holds(e *Effect) bool { return p.From < e.to }

// IsSteady reports whether each effect is negligible, only stops or separates nodes, or has one of the
// other kinds. Any further effect may take effect again and again, and so interrupt the healthy nodes too.
func (p *Period) IsSteady(others ...world.ImpairmentKind) bool {
	isErratic := func(e *Effect) bool {
		isSteady := e.Kind == world.NodeDown || e.Kind == world.NodePaused || e.Kind == world.LinksCut
		return !isSteady && !slices.Contains(others, e.Kind) && e.Exceeds(p.negligible)
	}
	return !slices.ContainsFunc(p.effects, isErratic)
}

// Pace returns the rate, between 0 and 1, at which time counts toward a limit during the minor effects.
func (p *Period) Pace() float64 {
	pace := 1.0
	for _, e := range p.effects {
		if e.isMinor {
			pace = min(pace, e.pace)
		}
	}
	return pace
}
