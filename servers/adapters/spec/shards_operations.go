package spec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	"go.yaml.in/yaml/v3"

	"ordeal/internal/xslices"
	"ordeal/servers"
)

// shardRoles lists the roles that only a sharded system has. The role transfer has both meanings.
var shardRoles = []string{
	string(servers.AddReplica), string(servers.RemoveReplica),
	string(servers.AddLearner), string(servers.ChangeVoters), string(servers.LeaveJoint),
	string(servers.SplitShard), string(servers.BatchSplitShard),
	string(servers.MergeShard), string(servers.MoveShard), string(servers.RepairShards),
}

// Values of the key on for a change of a shard, in addition to onLeader and the services.
const (
	onSource = "source"
	onTarget = "target"
)

// moveStep is an item of the key steps.
type moveStep struct {
	// Name identifies the step in reports.
	//
	// Example: copy
	Name string `yaml:"name" jsonschema:"required"`
	// Request describes the call.
	Request call `yaml:",inline"`
}

// calls returns the calls of the operation's steps, or else its own.
func (o *operation) calls() []*call {
	if len(o.Steps) == 0 {
		return []*call{&o.Request}
	}
	return xslices.Map(o.Steps, func(s *moveStep) *call { return &s.Request })
}

// uses reports whether a call of the operation refers to the named variable.
func (o *operation) uses(variable string) bool {
	return slices.ContainsFunc(o.calls(), func(c *call) bool {
		parts := []template{c.Get, c.Post, c.Put, c.Patch, c.Delete, c.Run, c.Call, c.Body}
		return refersTo(variable, slices.AppendSeq(parts, maps.Values(c.Headers)))
	})
}

// changesShard reports whether o has a role of servers.Shards.
func (a *Adapter) changesShard(o *operation) bool {
	return slices.Contains(shardRoles, o.Role) || (o.Role == roleTransfer && a.isSharded())
}

// parseShardOperation validates the calls of an operation that changes a shard. example has its
// parameters.
func (a loader) parseShardOperation(o *operation, node *yaml.Node, example scope, m *mistakes) {
	if !a.isSharded() {
		m.require(false, node, "the role %s needs the key shards; for another meaning, add role: none", o.Role)
		return
	}
	change := exampleChange(servers.ShardRole(o.Role), example.node.All)
	for _, name := range slices.Sorted(maps.Keys(example.changeVariables(change))) {
		lower := strings.ToLower(name)
		_, isParameter := o.Parameters[lower]
		_, isSetting := a.settings[lower]
		_, isService := a.file.Services[lower]
		m.require(!isParameter && !isSetting && !isService, node,
			"rename the parameter, setting or service %s: the role %s has the variable $%s", lower, o.Role, name)
	}
	if change.Role == servers.MoveShard && (declaredShards{a.Adapter}).Sharding().Slots > 0 {
		m.require(o.uses("SLOT") || o.uses("KEY"), node, "%s must use $SLOT or $KEY, because with slots the role "+
			"move moves one slot; to move a replica, declare add-replica and remove-replica", o.name)
	}
	example = example.withChange(change)
	receivers := append([]string{onLeader}, a.file.helperNames()...)
	if example.source != nil {
		receivers = append(receivers, onSource)
	}
	if example.target != nil {
		receivers = append(receivers, onTarget)
	}
	if len(o.Steps) == 0 {
		o.Request.parse(o.name, node, example, m, receivers...)
		return
	}

	for _, key := range slices.Sorted(maps.Keys(fieldsOf(reflect.TypeFor[call]()))) {
		m.require(!hasKey(node, key), child(node, key), "move %s into the steps", key)
	}
	steps := child(node, "steps")
	for i, s := range o.Steps {
		example.errs = new(error)
		s.Request.parse(s.Name, cmp.Or(steps.Alias, steps).Content[i], example, m, receivers...)
	}
}

// exampleChange returns a change with the nodes that its role has, which are the first two of nodes.
func exampleChange(role servers.ShardRole, nodes []*servers.Node) servers.ShardChange {
	c := servers.ShardChange{Role: role, Shard: servers.Shard{ID: "1"}, Other: servers.Shard{ID: "2"}, Key: "k"}
	switch role {
	case servers.TransferShard, servers.MoveShard:
		c.From = nodes[0]
		c.To = nodes[1]
	case servers.ChangeVoters:
		c.Demote = nodes[:1]
		c.Promote = nodes[1:2]
	case servers.BatchSplitShard:
		c.Keys = []string{c.Key}
	case servers.AddReplica, servers.AddLearner:
		c.To = nodes[1]
	case servers.RemoveReplica:
		c.From = nodes[0]
	}
	return c
}

// changeVariables returns the variables that describe a change, by name. It has only those that have
// a meaning for the change's role and the system.
func (s scope) changeVariables(c servers.ShardChange) map[string]string {
	if c.Role == servers.RepairShards {
		return nil
	}
	hasSlots := declaredShards{s.Adapter}.Sharding().Slots > 0
	if hasSlots {
		c.Key = s.protocol.serverKey(c.Key) // so that the server finds it in c.Slot
	}
	all := map[string]string{"SHARD": c.Shard.ID, "KEY": c.Key}
	if encoding, err := s.keyEncoding(); err == nil { // ListShards reports the error
		all["KEY"] = encoding.encode([]byte(c.Key))
	}
	if hasSlots {
		all["SLOT"] = strconv.Itoa(c.Slot)
	}
	if c.Role == servers.MergeShard || (c.Role == servers.MoveShard && hasSlots) {
		all["OTHER"] = c.Other.ID
	}
	switch c.Role {
	case servers.ChangeVoters:
		all["EXPLICIT_LEAVE"] = strconv.FormatBool(c.ExplicitLeave)
	case servers.BatchSplitShard:
		all["KEEPS_RIGHT"] = strconv.FormatBool(c.KeepsRight)
	}
	return all
}

// expandChangeList evaluates the function promoted, demoted or keys, which repeats item for each element
// of a list of the change.
func (s scope) expandChangeList(function string, item template) string {
	role := servers.ChangeVoters
	if function == "keys" {
		role = servers.BatchSplitShard
	}
	switch {
	case s.change.Role != role:
		return s.fail(item, "${"+function, fmt.Errorf("only the role %s has this function", role))
	case function == "promoted":
		return s.expandEach(s.change.Promote, item)
	case function == "demoted":
		return s.expandEach(s.change.Demote, item)
	}
	var texts []string
	for _, key := range s.change.Keys {
		c := s.change
		c.Key = key
		texts = append(texts, s.withChange(c).expand(item))
	}
	return joinItems(texts, item)
}

// withChange returns a scope that also has the variables and the nodes of a change. The target of a
// removal is the node that loses its replica, as in the role remove.
func (s scope) withChange(c servers.ShardChange) scope {
	s.change = c
	s.parameters = maps.Clone(s.parameters)
	maps.Copy(s.parameters, s.changeVariables(c))
	if c.Role != servers.RepairShards {
		s.source = c.From
		s.target = cmp.Or(c.To, c.From)
	}
	return s
}

// errNoReplica is the error for a change that no node can receive.
var errNoReplica = errors.New("the shard has no replica")

// receiverOf returns the node that receives a change by default: the shard's leader, or else a replica,
// preferably one that is running. It returns nil if the change names no node at all.
func receiverOf(c servers.ShardChange) *servers.Node {
	candidates := slices.Concat([]*servers.Node{c.Shard.Leader}, c.Shard.Replicas, []*servers.Node{c.From, c.To})
	running := xslices.Find(candidates, func(n *servers.Node) bool { return n != nil && n.Up() })
	return cmp.Or(running, cmp.Or(candidates...))
}

// changeShard sends the calls of o for a change, until one fails. Of a move, it sends only step c.Step.
func (a *Adapter) changeShard(ctx context.Context, o *operation, c servers.ShardChange) error {
	n := receiverOf(c)
	if n == nil {
		return errNoReplica
	}
	s := a.newScope(n)
	random := faultRand()
	requests := o.calls()
	if c.Role == servers.MoveShard && len(requests) > 1 {
		requests = requests[c.Step : c.Step+1]
		// All steps of a move get the same parameters.
		random = rand.New(rand.NewPCG(xxhash.Sum64String(c.Shard.ID+c.Key), uint64(c.Slot)))
	}
	s.parameters, _ = o.chooseParameters(random)
	s = s.withChange(c).announcing(ctx)

	for _, request := range requests {
		if err := o.outcome(request.sendForChange(ctx, s)); err != nil {
			return err
		}
	}
	return nil
}

// sendForChange sends a call of a change of a shard to the receiver that its key on names.
func (c *call) sendForChange(ctx context.Context, s scope) (response, error) {
	switch c.On {
	case "", onLeader:
	case onSource:
		s.node = s.source
	case onTarget:
		s.node = s.target
	default:
		return c.sendToService(ctx, s)
	}
	return c.sendToNode(ctx, s, redirectsMax)
}
