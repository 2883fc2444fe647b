package nats

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"ordeal/servers"
	"ordeal/workloads"
)

// metaTimeout bounds a request to the cluster's leader, because there is no response without one.
const metaTimeout = time.Second

// Setup creates the bucket, and the stream and consumers of the workload. Nothing creates them
// again, so a server that loses one cannot hide it.
func (c *client) Setup(ctx context.Context, n *servers.Node) error {
	// Repeating a creation with the same configuration succeeds, so Setup can be retried.
	create := func(to string, request map[string]any) error {
		ctx, cancel := context.WithTimeout(ctx, metaTimeout)
		defer cancel()
		return c.callJSON(ctx, to, request, nil)
	}
	for _, s := range []store{bucket, logs, watched, queues} {
		// Without a workload, clients may use any store.
		needed := s == bucket || s == storeOf(n) || n.Workload == ""
		if !needed {
			continue
		}
		if err := create("STREAM.CREATE."+s.name, c.config(s)); err != nil {
			return err
		}
		for _, name := range consumersOf(s) {
			config := map[string]any{
				"durable_name":   name,
				"filter_subject": s.prefix + name,
				"ack_policy":     "explicit",
				"ack_wait":       workloads.RedeliverAfter,
			}
			request := map[string]any{"stream_name": s.name, "config": config}
			if err := create("CONSUMER.CREATE."+s.name+"."+name, request); err != nil {
				return err
			}
		}
	}
	return nil
}

// config returns the configuration of a store's stream. The stream is stored in files and captures
// all subjects below the store's prefix.
func (c *client) config(s store) map[string]any {
	config := map[string]any{
		"name":         s.name,
		"subjects":     []string{s.prefix + ">"},
		"storage":      "file",
		"num_replicas": c.replicas,
	}
	switch s {
	case queues:
		config["retention"] = c.retention
	case bucket: // as the official clients configure it
		maps.Copy(config, map[string]any{
			"max_msgs_per_subject": 1,
			"discard":              "new",
			"allow_rollup_hdrs":    true,
			"deny_delete":          true,
			"allow_direct":         true,
		})
	}
	return config
}

// consumersOf returns the names of a store's durable consumers. Only the work queues have any: one
// for each queue.
func consumersOf(s store) []string {
	if s == queues {
		return workloads.QueueNames()
	}
	return nil
}

// metaGroup is the name of the Raft group that decides which streams exist.
const metaGroup = "_meta_"

// noteGroups records the Raft groups on which a stream depends, given its own.
func noteGroups(n *servers.Node, stream, own string) {
	n.NoteGroup(stream, own)
	n.NoteGroup(stream, metaGroup)
}

// Leads reports whether the client's server leads the stream of the workload.
func (c *client) Leads(ctx context.Context, n *servers.Node) (bool, error) {
	s, err := c.info(ctx, "STREAM.INFO."+storeOf(n).name, nil)
	noteGroups(n, storeOf(n).name, s.Cluster.RaftGroup)
	if err != nil {
		return false, err
	}
	return s.Cluster.Leader == c.nc.ConnectedServerName(), nil
}

// badRequest is the error code with which versions before 2.11 reject a preferred leader.
const badRequest = 10003

// Transfer moves the leadership of the workload's stream to another server. Versions before 2.11
// choose the successor themselves. It returns an error if the target has no replica of the stream.
func (c *client) Transfer(ctx context.Context, from, to *servers.Node) error {
	announce := servers.PostponeAnnouncement(ctx)
	name := storeOf(to).name
	s, err := c.info(ctx, "STREAM.INFO."+name, nil)
	if err != nil {
		return err
	}
	if s.member(to) == "" {
		return fmt.Errorf("nats: %s has no replica of %s", to.Name, name)
	}

	request := map[string]any{"placement": map[string]string{"preferred": s.member(to)}}
	announce(from)
	err = c.callJSON(ctx, "STREAM.LEADER.STEPDOWN."+name, request, nil)
	if hasCode(err, badRequest) {
		return c.callJSON(ctx, "STREAM.LEADER.STEPDOWN."+name, nil, nil)
	}
	return err
}

// AdminCommands returns the supported commands. None may change the results of clients.
func (*client) AdminCommands() []string {
	return []string{"step-down", "meta-step-down"}
}

// Do runs a command for the stream of the workload.
//
// "step-down" makes the leaders of the stream and its consumers step down, and "meta-step-down"
// does so for the leader of the cluster's metadata.
func (c *client) Do(ctx context.Context, n *servers.Node, command string) error {
	s := storeOf(n)
	switch command {
	case "step-down":
		var errs error
		for _, to := range groupsOf(s, "LEADER.STEPDOWN") {
			err := c.callJSON(ctx, to, nil, nil)
			errs = errors.Join(errs, err)
		}
		return errs
	case "meta-step-down":
		return c.system.callJSON(ctx, "META.LEADER.STEPDOWN", nil, nil)
	}
	return fmt.Errorf("nats: unknown admin command %q", command)
}

// pollInterval is the interval at which awaitCurrent queries the stream.
const pollInterval = 100 * time.Millisecond

// awaitCurrent waits until a stream and its consumers have leaders and all their replicas are
// current, and returns their states. It retries after any error, so it fails only when ctx ends.
func (c *client) awaitCurrent(ctx context.Context, s store) ([]info, error) {
	isBehind := func(p *nats.PeerInfo) bool { return p.Pending || !p.Current }
	isIncomplete := func(g info) bool {
		// Replicas omits the leader.
		return len(g.Cluster.Replicas) != c.replicas-1 || slices.ContainsFunc(g.Cluster.Replicas, isBehind)
	}
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, metaTimeout)
		groups, err := c.groups(attempt, s)
		cancel()
		if err == nil && !slices.ContainsFunc(groups, isIncomplete) {
			return groups, nil
		}
		time.Sleep(pollInterval)
	}
	return nil, fmt.Errorf("nats: %s does not have %d current replicas: %w", s.name, c.replicas, ctx.Err())
}
