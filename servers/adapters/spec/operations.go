package spec

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ordeal/harness/calls"
	"ordeal/internal/apigen"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/workloads"
)

// operation is an entry of the key operations.
type operation struct {
	// Request describes the call.
	Request call `yaml:",inline"`
	// Role tells Ordeal what the operation does, which decides when it is sent; see the table of
	// roles. An operation that uses `${target}` must have a role.
	//
	// Default: the operation's name if that is a role, `maintenance` for the name snapshot,
	// otherwise `none`
	// Example: transfer
	Role string `yaml:"role" jsonschema:"enum=init,enum=transfer,enum=remove,enum=add,enum=promote,enum=add-replica,enum=remove-replica,enum=add-learner,enum=change-voters,enum=leave-joint,enum=split,enum=batch-split,enum=merge,enum=move,enum=repair,enum=maintenance,enum=none"`
	// Steps divides an operation on shards into several calls, which replace its own. Ordeal sends them in
	// order, until one fails. With the role `move`, it lets requests and other faults come between them,
	// and repeats a step after an error, so each must be idempotent.
	//
	// Example: [{name: copy, run: mydbctl copy $SLOT}, {name: assign, run: mydbctl assign $SLOT}]
	Steps []*moveStep `yaml:"steps"`
	// Parameters lists values that Ordeal chooses anew for each call, by name. They are written
	// like the `values` of a setting. The request uses a parameter as a variable, with its name in
	// upper case.
	//
	// Example: {size: [0, 1..1000]}
	Parameters map[string]list `yaml:"parameters"`
	// Rejected is a regular expression, like `ok`, for a response with which the server refuses the
	// call. Ordeal checks that a refused call changes no view. If a response matches both keys, it
	// counts as refused.
	//
	// Example: 400|409
	Rejected pattern `yaml:"rejected"`
	// Valid declares that the server must accept the operation whenever a majority of the nodes is
	// healthy. A run fails if the server then keeps refusing it. Only the roles `maintenance` and
	// `none` can have this key.
	//
	// Example: true
	Valid bool `yaml:"valid"`
	// BeforeStart makes Ordeal send an operation with the role `add` before it starts the new
	// member, instead of afterward. It cannot be combined with `bootstrap: first`.
	//
	// Example: true
	BeforeStart bool `yaml:"before_start"`

	// name is the operation's key.
	name string
	// hasTarget is set if the request uses ${target}.
	hasTarget bool
}

// The roles of operations.
const (
	roleInit        = "init"        // founds the cluster on the first store
	roleTransfer    = "transfer"    // hands the leadership to the target
	roleRemove      = "remove"      // removes the target from the cluster
	roleAdd         = "add"         // adds the target to the cluster
	rolePromote     = "promote"     // makes the added target a voter
	roleMaintenance = "maintenance" // is an admin command, at which faults aim
	roleNone        = "none"        // is sent at random
)

var (
	// clusterRoles lists the roles that change the whole cluster. At most one operation may have each.
	clusterRoles = []string{roleInit, roleTransfer, roleRemove, roleAdd, rolePromote}
	// operationRoles lists all roles.
	operationRoles = slices.Concat(clusterRoles, shardRoles, []string{roleMaintenance, roleNone})
)

// parseDeclared validates the keys operations and views, and adds the interfaces that they enable.
// The client's interfaces must have been added, since these extend or replace them.
func (a loader) parseDeclared(root *yaml.Node) (m mistakes) {
	for _, name := range slices.Sorted(maps.Keys(a.file.Operations)) {
		o := a.file.Operations[name]
		o.name = name
		a.parseOperation(o, child(child(root, "operations"), name), &m)
		a.operations = append(a.operations, o)
	}
	for _, name := range slices.Sorted(maps.Keys(a.file.Views)) {
		example := a.newScope(a.exampleNodes()[0])
		a.file.Views[name].parse(name, child(child(root, "views"), name), example, &m)
	}
	a.checkMembership(root, &m)
	a.parseNonVoters(root, &m)
	if a.isSharded() {
		a.parts = append(a.parts, declaredShards{a.Adapter})
	}
	if len(a.operations)+len(a.file.Views) == 0 {
		return m
	}

	parts := append(a.clusterParts(), declared{a.Adapter})
	if a.withRole(roleMaintenance) != nil {
		stock, _ := servers.As[servers.Maintenance](a.Adapter)
		parts = append(parts, declaredMaintenance{a: a.Adapter, stock: stock})
	}
	if len(a.generatedOperations(true /* quiet */)) > 0 {
		stock, _ := servers.As[servers.Generated](a.Adapter)
		parts = append(parts, declaredGenerated{a: a.Adapter, stock: stock})
	}
	if len(a.file.Views) > 0 {
		stock, _ := servers.As[servers.Views](a.Adapter)
		parts = append(parts, declaredViews{a: a.Adapter, stock: stock})
	}
	a.parts = append(parts, a.parts...) // servers.As returns the first match
	return m
}

// parseOperation validates an operation that was decoded from node, and resolves its role.
func (a loader) parseOperation(o *operation, node *yaml.Node, m *mistakes) {
	if o.name == "snapshot" {
		o.Role = cmp.Or(o.Role, roleMaintenance)
	} else if slices.Contains(operationRoles, o.name) {
		o.Role = cmp.Or(o.Role, o.name)
	}
	example := a.newScope(a.exampleNodes()[0])
	example.parameters = map[string]string{}
	for name := range o.Parameters {
		example.parameters[strings.ToUpper(name)] = "1"
	}
	m.require(o.Steps == nil || a.changesShard(o), child(node, "steps"), "steps needs a role that changes a shard")
	if a.changesShard(o) {
		a.parseShardOperation(o, node, example, m)
	} else {
		example.target = a.exampleOf(servers.Server)
		o.Request.parse(o.name, node, example, m)
	}
	a.checkParameters(o, child(node, "parameters"), m)

	valid := strings.Join(operationRoles, ", ")
	o.hasTarget = o.Request.uses("target")
	// Membership changes that are sent at random would destroy any cluster.
	m.require(o.Role != "" || !o.hasTarget, node, "%s has a target, so it needs a role (valid: %s)", o.name, valid)
	o.Role = cmp.Or(o.Role, roleNone)
	m.require(slices.Contains(operationRoles, o.Role), child(node, "role"),
		"unknown role %q %s", o.Role, phrase.Suggest(o.Role, operationRoles))
	m.require(!o.BeforeStart || o.Role == roleAdd, child(node, "before_start"), "before_start needs the role add")

	if slices.Contains(clusterRoles, o.Role) || a.changesShard(o) {
		m.require(a.withRole(o.Role) == nil, node, "only one operation can have the role %s", o.Role)
		m.require(!o.Valid, child(node, "valid"), "remove valid: the role %s decides when it must succeed", o.Role)
	}
	switch o.Role {
	case roleTransfer:
		m.require(a.findsLeader() || a.isSharded(), node, needsLeader, "the role transfer")
	case roleRemove, roleAdd, rolePromote:
		m.require(o.hasTarget, node, "%s must name the member, as in ${target $MEMBER}", o.name)
	}
}

// checkParameters validates the parameters of an operation, which were decoded from node.
func (a loader) checkParameters(o *operation, node *yaml.Node, m *mistakes) {
	for _, name := range slices.Sorted(maps.Keys(o.Parameters)) {
		at := child(node, name)
		_, isSetting := a.settings[name]
		_, isService := a.file.Services[name]
		m.require(isValidName(name) && !isSetting && !isService, at, "parameter %s: want lower-case letters, "+
			"digits and _, other than the name of a node, service, setting or variable", name)
		variable := strings.ToUpper(name)
		isUsed := slices.ContainsFunc(o.calls(), func(c *call) bool { return c.uses(variable) })
		m.require(isUsed, at, "parameter %s is unused: use $%s", name, variable)
		m.require(len(o.Parameters[name]) > 0, at, "parameter %s: want values, such as [0, 1..1000]", name)
		for _, choice := range o.Parameters[name] {
			_, err := servers.Sample(choice, 0)
			m.require(err == nil, at, "parameter %s: %v", name, err)
		}
	}
}

// withRole returns the first operation with the given role, or nil.
func (a *Adapter) withRole(role string) *operation {
	return xslices.Find(a.operations, func(o *operation) bool { return o.Role == role })
}

// schema returns the parameters of o as fields, whose values are strings that are chosen with r.
func (o *operation) schema(r *rand.Rand) (fields []apigen.Field) {
	for _, name := range slices.Sorted(maps.Keys(o.Parameters)) {
		draw := func() any {
			choice := xrand.Pick(r, o.Parameters[name]...)
			value, _ := servers.Sample(choice, xrand.Fraction(r)) // checkParameters has checked it
			return value
		}
		fields = append(fields, apigen.Field{Name: name, Presence: apigen.Required, Draw: draw})
	}
	return fields
}

// newOperation chooses the parameters of o for a turn. If target is nil, it is any running store.
func (a *Adapter) newOperation(o *operation, turn servers.Turn, target *servers.Node) servers.Operation {
	s := a.newScope(turn.Node)
	s.target = target
	var described []string
	if target == nil && o.hasTarget {
		isDown := func(n *servers.Node) bool { return n.ID != turn.Node.ID && !n.Up() }
		running := slices.DeleteFunc(turn.Node.Stores(), isDown)
		s.target = running[turn.Rand.IntN(len(running))]
		described = append(described, "target="+s.target.Name)
	}
	var values []string
	s.parameters, values = o.chooseParameters(turn.Rand)
	described = append(described, values...)

	do := func(ctx context.Context) error {
		return o.outcome(o.Request.send(ctx, s.announcing(ctx), redirectsMax))
	}
	return servers.Operation{Name: o.name, Parameters: strings.Join(described, " "), Valid: o.Valid, Do: do}
}

// chooseParameters returns values for the parameters of o, by the names of their variables. described
// has each as NAME=VALUE.
func (o *operation) chooseParameters(r *rand.Rand) (variables map[string]string, described []string) {
	variables = map[string]string{}
	values := apigen.FillObject(r, o.schema(r))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		value := values[name].(string)
		described = append(described, name+"="+value)
		if value == servers.Default {
			value = ""
		}
		variables[strings.ToUpper(name)] = value
	}
	return variables, described
}

// outcome converts the result of one of o's calls to an error, which wraps workloads.ErrNoEffect for a
// rejection.
func (o *operation) outcome(r response, err error) error {
	switch {
	case err != nil:
		return err
	case o.Rejected.matches(r):
		return workloads.NoEffect(r.asError())
	case !r.ok:
		return r.asError()
	}
	return nil
}

// faultRand returns a source of random numbers for a fault. Faults have none of their own, but the global
// one depends only on the seed in simulated time.
func faultRand() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), 0)) }

// perform sends o to n on behalf of a fault.
func (a *Adapter) perform(ctx context.Context, o *operation, n, target *servers.Node) error {
	turn := servers.Turn{Node: n, Rand: faultRand()}
	return a.newOperation(o, turn, target).Do(ctx)
}

// declared implements servers.Declared.
type declared struct{ a *Adapter }

// DeclaredOperations implements servers.Declared.
func (d declared) DeclaredOperations(turn servers.Turn) (all []servers.Operation) {
	for _, o := range d.a.operations {
		if o.Role == roleMaintenance || o.Role == roleNone {
			all = append(all, d.a.newOperation(o, turn, nil /* target */))
		}
	}
	return all
}

// declaredMaintenance implements servers.Maintenance for the operations with that role.
type declaredMaintenance struct {
	a *Adapter
	// stock, unless it is nil, has the commands of the stock client. A declared one replaces that
	// of the same name.
	stock servers.Maintenance
}

// AdminCommands implements servers.Maintenance.
func (d declaredMaintenance) AdminCommands() (all []string) {
	if d.stock != nil {
		all = slices.Clone(d.stock.AdminCommands())
	}
	for _, o := range d.a.operations {
		if o.Role == roleMaintenance && !slices.Contains(all, o.name) {
			all = append(all, o.name)
		}
	}
	return all
}

// Do implements servers.Maintenance.
func (d declaredMaintenance) Do(ctx context.Context, n *servers.Node, command string) error {
	if o := d.a.file.Operations[command]; o != nil && o.Role == roleMaintenance {
		return d.a.perform(ctx, o, n, nil /* target */)
	}
	if d.stock == nil {
		return fmt.Errorf("unknown admin command %q %s", command, phrase.Suggest(command, d.AdminCommands()))
	}
	return d.stock.Do(ctx, n, command)
}

// generatedOperations returns the choices of a generator. Faults send the admin commands,
// but only a quiet turn can check that one is valid, or that its rejection changes nothing.
func (a *Adapter) generatedOperations(quiet bool) []*operation {
	return xslices.Filter(a.operations, func(o *operation) bool {
		makesClaim := o.Valid || o.Rejected.compiled != nil
		return o.Role == roleNone || (quiet && o.Role == roleMaintenance && makesClaim)
	})
}

// declaredGenerated implements servers.Generated.
type declaredGenerated struct {
	a *Adapter
	// stock, unless it is nil, generates the operations of the stock client.
	stock servers.Generated
}

// NewGenerator implements servers.Generated. A run has either the stock client's operations or the
// declared ones, because either kind could invalidate an operation of the other, as a quota does.
func (d declaredGenerated) NewGenerator(stores []*servers.Node, r *rand.Rand) servers.Generator {
	if d.stock != nil && r.IntN(2) == 0 {
		return d.stock.NewGenerator(stores, r)
	}
	return generator{d.a}
}

// generator implements servers.Generator for the declared operations.
type generator struct{ a *Adapter }

// Next implements servers.Generator. All operations are equally likely.
func (g generator) Next(_ context.Context, turn servers.Turn) (servers.Operation, error) {
	choices := g.a.generatedOperations(turn.Quiet)
	if len(choices) == 0 {
		return servers.Operation{}, calls.ErrNoCall
	}
	return g.a.newOperation(choices[turn.Rand.IntN(len(choices))], turn, nil /* target */), nil
}

// Restore implements servers.Generator. Declared operations must leave the system serving.
func (generator) Restore(context.Context, *servers.Node) error { return nil }

// Close implements servers.Generator. No connection outlives its call.
func (generator) Close() {}
