package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"ordeal/harness"
	"ordeal/servers"
)

// info is the state of a stream or a consumer.
type info struct {
	// Config holds the name of a stream or a consumer, as it was configured.
	Config struct {
		Name string
	}
	// State is set only for a stream.
	State nats.StreamState
	// Cluster describes the Raft group. Its Replicas omit the leader.
	Cluster nats.ClusterInfo
	// Undelivered is the number of messages that a consumer has yet to deliver.
	Undelivered int `json:"num_pending"`
	// Unacknowledged is the number of messages that a consumer has delivered and that await an
	// acknowledgment.
	Unacknowledged int `json:"num_ack_pending"`
}

// info requests the state of a stream or a consumer from its leader. to is a subject such as
// "STREAM.INFO.LOGS". The error wraps harness.ErrVanished if the server does not know the stream or
// consumer.
//
// In a cluster, a response that names no leader is an error too.
func (c *client) info(ctx context.Context, to string, request any) (i info, err error) {
	_, name, _ := strings.Cut(to, ".INFO.")
	err = c.callJSON(ctx, to, request, &i)
	switch {
	case hasCode(err, nats.JSErrCodeStreamNotFound, nats.JSErrCodeConsumerNotFound):
		return i, fmt.Errorf("%s %w: %w", name, harness.ErrVanished, err)
	case err != nil:
		return i, err
	case c.nodes > 1 && i.Cluster.Leader == "":
		return i, fmt.Errorf("nats: %s has no leader", name)
	}
	return i, nil
}

// peers returns the servers that are full members of the Raft group, including the leader.
func (i info) peers() []*nats.PeerInfo {
	all := slices.Clone(i.Cluster.Replicas)
	all = append(all, &nats.PeerInfo{Name: i.Cluster.Leader, Current: true})
	return slices.DeleteFunc(all, func(p *nats.PeerInfo) bool { return p.Pending })
}

// member returns the server name under which n is a member of the group, or "" if it is none.
func (i info) member(n *servers.Node) string {
	for _, p := range i.peers() {
		if node, _, _ := strings.Cut(p.Name, generationSeparator); node == n.Name {
			return p.Name
		}
	}
	return ""
}

// groupsOf returns the API subjects of an action for a store's stream, followed by those for its
// durable consumers.
func groupsOf(s store, action string) []string {
	all := []string{"STREAM." + action + "." + s.name}
	for _, name := range consumersOf(s) {
		all = append(all, "CONSUMER."+action+"."+s.name+"."+name)
	}
	return all
}

// groups returns the states of the Raft groups, in the order of groupsOf. It stops at the first
// error.
func (c *client) groups(ctx context.Context, s store) (all []info, err error) {
	for _, to := range groupsOf(s, "INFO") {
		i, err := c.info(ctx, to, nil)
		if err != nil {
			return nil, err
		}
		all = append(all, i)
	}
	return all, nil
}

// monitor queries a monitoring endpoint of the client's own server through the system account.
// options is a JSON object or "", and out receives the data of the response.
func (c *client) monitor(ctx context.Context, endpoint, options string, out any) error {
	// The subject contains the server's ID, which is known only once the client is connected.
	if err := c.system.do(ctx, func() error { return nil }); err != nil {
		return err
	}
	to := "$SYS.REQ.SERVER." + c.system.nc.ConnectedServerId() + "." + endpoint
	return c.system.call(ctx, to, nil, options, &struct{ Data any }{Data: out})
}

// Ready returns nil if the stream and the consumers of the workload have leaders, none of them
// lacks a replica that this server could hold, and the server has caught up. So if all nodes are
// ready, replication is complete, on which the faults that destroy a replica rely.
func (c *client) Ready(ctx context.Context, n *servers.Node) error {
	_, err := checkReplica(ctx, c, n)
	return err
}

// checkReplica implements Ready, and reports whether n is assigned a replica of the stream. Without
// the system account, it checks only that the groups have leaders, and reports false. An error that
// wraps harness.ErrCatchingUp means that replication is incomplete.
func checkReplica(ctx context.Context, c *client, n *servers.Node) (assigned bool, err error) {
	s := storeOf(n)
	groups, err := c.groups(ctx, s)
	if err != nil || c.system.login == "" {
		return false, err
	}
	for _, g := range groups {
		if g.member(n) == "" && len(g.peers()) < c.replicas {
			return false, fmt.Errorf("%w: %s has %d of %d replicas",
				harness.ErrCatchingUp, g.Config.Name, len(g.peers()), c.replicas)
		}
	}

	problems, err := c.health(ctx)
	if err := cmp.Or(err, problems[otherProblems]); err != nil {
		return false, err
	}
	// The first group is that of the stream. A single server has no groups, and holds every stream.
	return c.nodes == 1 || groups[0].member(n) != "", nil
}

// otherProblems is the key in the result of health for everything but the generated streams.
const otherProblems = ""

// health returns the failed health checks of the client's server: one for each generated stream, by
// name, and one under otherProblems. They wrap harness.ErrCatchingUp, unless the server has stopped
// a replica for lack of storage, which requires an operator.
func (c *client) health(ctx context.Context) (map[string]error, error) {
	type problem struct {
		Stream   string
		Consumer string
		Error    string
	}
	var health struct {
		Error  string
		Errors []problem
	}
	if err := c.monitor(ctx, "HEALTHZ", `{"details":true}`, &health); err != nil {
		return nil, err
	}
	if health.Error != "" {
		health.Errors = append(health.Errors, problem{Error: health.Error})
	}
	problems := map[string]error{}
	for _, p := range health.Errors {
		// Clients and other streams read through temporary consumers, which may be lost.
		if p.Consumer != "" && p.Stream != queues.name && !isGenerated(p.Consumer) {
			continue
		}
		if !isGenerated(p.Stream) {
			p.Stream = otherProblems
		}
		problems[p.Stream] = fmt.Errorf("%w: %s", harness.ErrCatchingUp, p.Error)
		if strings.Contains(p.Error, "insufficient") {
			problems[p.Stream] = errors.New(p.Error)
		}
	}
	return problems, nil
}
