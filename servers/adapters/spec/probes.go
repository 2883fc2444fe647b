package spec

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"ordeal/servers"
)

// probe is a call that shows whether a node is in some state.
type probe struct {
	// Request describes the call.
	Request call `yaml:",inline"`
	// Contains is a text that the body, the output or the result must contain.
	//
	// Default: any successful response is accepted
	// Example: '"role":"leader"'
	Contains template `yaml:"contains"`
	// Term is the path of the Raft term in a leader's JSON response. With terms, reports mark deposed leaders.
	//
	// Default: term
	// Example: raft.current_term
	Term string `yaml:"term"`
}

// parseProbes validates the keys ready, leader and transfer of the server and the services.
func (a loader) parseProbes(root *yaml.Node, m *mistakes) {
	for _, name := range a.serviceNames() {
		s := a.service(name)
		node := mappingOf(name, root)
		n := a.exampleOf(name)
		s.Ready.parse("ready", child(node, "ready"), a.newScope(n), m)
		m.require(s.Ready == nil || s.Ready.Term == "", child(node, "ready"), "remove term: only the probe leader has one")
		s.Leader.parse("leader", child(node, "leader"), a.newScope(n), m)
		if s.Transfer != nil {
			example := a.newScope(n)
			example.target = n
			s.Transfer.parseForNode("transfer", child(node, "transfer"), example, m)
		}
	}
}

// parse validates a probe that was decoded from node. It does nothing if p is nil.
func (p *probe) parse(name string, node *yaml.Node, example scope, m *mistakes) {
	if p != nil {
		example.expand(p.Contains) // records mistakes in example, which parsing the request reports
		p.Request.parseForNode(name, node, example, m)
	}
}

// parseForNode validates a call whose receiver Ordeal chooses, and which must therefore lack the key on.
func (c *call) parseForNode(name string, node *yaml.Node, example scope, m *mistakes) {
	m.require(c.On == "", child(node, "on"), "remove on: Ordeal chooses the node for %s", name)
	c.parse(name, node, example, m, c.On) // c.On is passed as valid so that it is not reported twice
}

// run returns nil if the probe succeeds on the node of s. Only ctx bounds the call.
func (p *probe) run(ctx context.Context, s scope) error {
	r, err := p.Request.sendToNode(ctx, s, redirectsMax)
	if err != nil {
		return err
	}
	return p.match(r, s)
}

// leads is like run, for a probe for the leader. It follows no redirects, because the leader would
// otherwise respond for every node.
func (p *probe) leads(ctx context.Context, s scope) (bool, error) {
	r, err := p.Request.sendToNode(ctx, s, 0 /* redirects */)
	if err != nil {
		return false, err
	}
	if err := p.match(r, s); err != nil {
		return false, fmt.Errorf("%w: %w", servers.ErrNotLeader, err)
	}
	var body any
	_ = json.Unmarshal([]byte(r.body), &body) // any other response has no term
	value, _ := lookUp(body, cmp.Or(p.Term, "term"))
	if number, isNumber := value.(float64); isNumber {
		value = int64(number)
	}
	term, err := strconv.ParseUint(fmt.Sprint(value), 10, 64)
	if err != nil && p.Term != "" {
		return false, fmt.Errorf("%s: the response has no term at %q", r.request, p.Term)
	}
	servers.ReportTerm(ctx, term)
	return true, nil
}

// match returns an error unless r is a response that the probe accepts.
func (p *probe) match(r response, s scope) error {
	if !r.ok {
		return r.asError()
	}
	if contains := s.expand(p.Contains); !strings.Contains(r.body, contains) {
		return fmt.Errorf("%s: the response does not contain %q", r.request, contains)
	}
	return nil
}

// Ready implements servers.Ready. Without a probe, a store is ready once its client says so or can
// read, and a service is always ready.
func (a *Adapter) Ready(ctx context.Context, n *servers.Node) error {
	if p := a.serviceOf(n).Ready; p != nil {
		return p.run(ctx, a.newScope(n))
	}
	return servers.ProbeClient(ctx, a, n)
}

// addLeaderProbes adds the interfaces that the keys leader and transfer enable.
func (a loader) addLeaderProbes() {
	if a.file.Server.Leader != nil {
		a.parts = append(a.parts, leaderProbe{a.Adapter})
	}
	for _, name := range a.file.helperNames() {
		if a.service(name).Leader != nil {
			a.parts = append(a.parts, coordinatorProbe{a.Adapter})
		}
		if a.service(name).Transfer != nil {
			a.parts = append(a.parts, coordinatorTransfer{a.Adapter})
		}
	}
}

// leaderProbe implements servers.LeaderReporter for the server's key leader. On other nodes, its error
// describes the response, which reveals a probe that can never match.
type leaderProbe struct{ a *Adapter }

// Leads reports whether the probe succeeds on n. A service never leads the stores, and is not probed.
func (l leaderProbe) Leads(ctx context.Context, n *servers.Node) (bool, error) {
	if n.Service != servers.Server {
		return false, nil
	}
	return l.a.file.Server.Leader.leads(ctx, l.a.newScope(n))
}

// coordinatorProbe implements servers.Coordinator for the key leader of a service.
type coordinatorProbe struct{ a *Adapter }

// LeadsService reports whether the service of n has a probe, and it succeeds on n.
func (c coordinatorProbe) LeadsService(ctx context.Context, n *servers.Node) (bool, error) {
	p := c.a.serviceOf(n).Leader
	if p == nil {
		return false, nil
	}
	return p.leads(ctx, c.a.newScope(n))
}

// coordinatorTransfer implements servers.CoordinatorTransfer for the key transfer of a service.
type coordinatorTransfer struct{ a *Adapter }

// TransferService sends the call to from.
func (c coordinatorTransfer) TransferService(ctx context.Context, from, to *servers.Node) error {
	if from.Service != to.Service {
		return fmt.Errorf("%s is not a node of %s", to.Name, from.Service)
	}
	s := c.a.newScope(from)
	s.target = to
	r, err := c.a.serviceOf(from).Transfer.sendToNode(ctx, s, redirectsMax)
	if err == nil && !r.ok {
		return r.asError()
	}
	return err
}

// Coordinated is implemented by a stock client that can find the leader of a service. It is used unless
// the file has the key leader for a service.
type Coordinated interface {
	// CoordinatorLeads reports whether n, a node of a service with `faults: all`, is the leader of that
	// service. It is called on a client of the first store, and returns false with any error.
	CoordinatorLeads(ctx context.Context, n *servers.Node) (bool, error)
}

// stockCoordinator implements servers.Coordinator with a Coordinated client.
type stockCoordinator struct{ a *Adapter }

// LeadsService implements servers.Coordinator.
func (c stockCoordinator) LeadsService(ctx context.Context, n *servers.Node) (leads bool, err error) {
	err = servers.PollClient(ctx, c.a, n.All[0], func(client Coordinated) (err error) {
		leads, err = client.CoordinatorLeads(ctx, n)
		return err
	})
	return leads, err
}
