package nats

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"ordeal/harness"
	"ordeal/servers"
)

// NATS has no request that reads the messages of one replica, so the views hold counts and sizes.
// Correct replicas can differ in these cases:
//
//   - After an update of limits, or with interest retention. Configurations and messages travel in
//     separate logs, so replicas apply a change at different messages. Restore audits, purges and
//     refills such a stream, which also hides real differences.
//   - With age limits and TTLs, because each replica uses its own clock. Only the last sequence is
//     compared.
//   - After a rightful loss of data, as with memory storage, and after a restore from a backup,
//     which may reuse sequences. Restore deletes such a stream.

// streamReplica is one server's copy of a stream.
type streamReplica struct {
	// Name is the name of the stream.
	Name string
	// Config has all fields that the server knows.
	Config object
	// State summarizes the stored messages.
	State nats.StreamState
	// Consumers holds the server's copies of the stream's consumers.
	Consumers []consumerReplica `json:"consumer_detail"`
}

// consumerReplica is one server's copy of a consumer.
type consumerReplica struct {
	// Name is the name of the consumer.
	Name string
	// Config has all fields that the server knows.
	Config object
	// Cluster describes the Raft group.
	Cluster nats.ClusterInfo
	// Delivered is the position of the last delivery.
	Delivered nats.SequenceInfo
	// Unacknowledged is the number of delivered messages that await an acknowledgment.
	Unacknowledged int `json:"num_ack_pending"`
	// Undelivered is the number of messages yet to deliver. Only the leader counts them.
	Undelivered int `json:"num_pending"`
}

// ownStreams returns the copies that the client's server holds, by name.
func ownStreams(ctx context.Context, c *client) (map[string]streamReplica, error) {
	var own struct {
		Accounts []struct {
			Streams []streamReplica `json:"stream_detail"`
		} `json:"account_details"`
	}
	err := c.monitor(ctx, "JSZ", `{"accounts":true,"streams":true,"consumer":true,"config":true}`, &own)
	all := map[string]streamReplica{}
	for _, account := range own.Accounts {
		for _, s := range account.Streams {
			all[s.Name] = s
		}
	}
	return all, err
}

// Views implements servers.Views. It describes the server's own copies of all streams and durable
// consumers, except for generated ones that the faults may have destroyed.
func (c *client) Views(ctx context.Context, n *servers.Node) (all []servers.View, err error) {
	assigned, err := checkReplica(ctx, c, n)
	if err != nil {
		return nil, err
	}
	if c.system.login == "" {
		return nil, errors.New("nats: the client needs the key system")
	}
	problems, err := c.health(ctx)
	if err != nil {
		return nil, err
	}
	own, err := ownStreams(ctx, c)
	if err != nil {
		return nil, err
	}
	if _, ok := own[storeOf(n).name]; assigned && !ok {
		return nil, fmt.Errorf("%w: the server has no copy of %s", harness.ErrCatchingUp, storeOf(n).name)
	}

	v := viewer{node: n, server: c.system.nc.ConnectedServerName(), minor: c.system.minorVersion()}
	for _, name := range slices.Sorted(maps.Keys(own)) {
		s := own[name]
		for _, consumer := range s.Consumers {
			n.NoteGroup(name, consumer.Cluster.RaftGroup)
		}
		thin := s.Config["num_replicas"] != float64(c.replicas)
		if isGenerated(name) && (n.Past().Unrestored || !survives(n, isVolatile(s.Config), thin)) {
			continue
		}
		if problems[name] != nil {
			return nil, problems[name]
		}
		// A server removes a copy that it should no longer have only at its next periodic check.
		group, err := c.info(ctx, "STREAM.INFO."+name, nil)
		if errors.Is(err, harness.ErrVanished) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("%w: %s does not serve: %w", harness.ErrCatchingUp, name, err)
		}
		noteGroups(n, name, group.Cluster.RaftGroup)
		if c.nodes == 1 || group.member(n) != "" {
			all = append(all, v.ofStream(s)...)
		}
	}
	for i := range all {
		all[i].Current = true // according to the health check
	}
	return all, nil
}

// isGenerated reports whether a name is that of a generated stream or consumer.
func isGenerated(name string) bool { return strings.HasPrefix(name, generatedPrefix) }

// viewer turns the replicas of one server into views.
type viewer struct {
	// node is the server's node.
	node *servers.Node
	// server is the server's name.
	server string
	// minor is the server's minor version.
	minor int
}

// replicatedRemovalSince is the first minor version in which a stream's log has the removals of
// acknowledged messages. Before, each replica removes them by itself, perhaps minutes later.
const replicatedRemovalSince = 11

// dependsOnTime reports whether each replica of a stream removes messages by its own clock.
func dependsOnTime(config object) bool {
	return !isZero(config["max_age"]) || config["allow_msg_ttl"] == true || config["allow_msg_schedules"] == true
}

// isZero reports whether a value of a decoded configuration is the default.
func isZero(value any) bool {
	return slices.Contains([]string{"null", "0", "false", `""`, "{}"}, encode(value))
}

// ofStream returns the views of a stream and its consumers.
func (v viewer) ofStream(s streamReplica) []servers.View {
	base := servers.Durable
	if isVolatile(s.Config) {
		base = servers.Volatile
	}
	end := servers.View{
		Name:     "end of stream " + s.Name,
		Fields:   map[string]string{"last_seq": fmt.Sprint(s.State.LastSeq)},
		Lifetime: base,
	}
	if s.Config["mirror"] != nil || s.Config["sources"] != nil ||
		s.Config["allow_msg_schedules"] == true || !isZero(s.Config["subject_delete_marker_ttl"]) {
		end.Lifetime = servers.Expiring // the stream adds messages by itself
	}

	contents := servers.View{
		Name:     fmt.Sprintf("contents of %v stream %s", s.Config["retention"], s.Name),
		Lifetime: end.Lifetime,
	}
	if removesOnAck(s.Config) || dependsOnTime(s.Config) {
		contents.Lifetime = servers.Expiring
	}
	// A follower of an interest stream may also remove its first message ahead of the leader. That
	// lasts only after faults, and Restore purges a generated stream.
	removesAlone := (removesOnAck(s.Config) && v.minor < replicatedRemovalSince) ||
		(s.Config["retention"] == "interest" && !isGenerated(s.Name))
	if !removesAlone && !dependsOnTime(s.Config) {
		contents.Fields = map[string]string{
			"messages":     fmt.Sprint(s.State.Msgs),
			"bytes":        fmt.Sprint(s.State.Bytes),
			"num_subjects": fmt.Sprint(s.State.NumSubjects),
		}
		if s.State.Msgs > 0 {
			contents.Fields["first_seq"] = fmt.Sprint(s.State.FirstSeq)
		}
	}

	all := []servers.View{configView("stream "+s.Name, s.Config, base), end, contents}
	slices.SortFunc(s.Consumers, func(a, b consumerReplica) int { return strings.Compare(a.Name, b.Name) })
	for _, c := range s.Consumers {
		all = append(all, v.ofConsumer(s, c, base, contents.Lifetime)...)
	}
	return all
}

// ofConsumer returns the views of a consumer of s, or none if it is temporary or internal. base is the
// lifetime of the stream, and contents that of its messages.
func (v viewer) ofConsumer(s streamReplica, c consumerReplica, base, contents servers.Lifetime) []servers.View {
	temporary := c.Config["durable_name"] == nil || !isZero(c.Config["inactive_threshold"])
	if temporary || isGenerated(s.Name) != isGenerated(c.Name) {
		return nil
	}
	name := "consumer " + s.Name + "." + c.Name
	all := []servers.View{configView(name, c.Config, base)}
	if isGenerated(c.Name) && !survives(v.node, isVolatile(c.Config), !isZero(c.Config["num_replicas"])) {
		return all
	}
	if isVolatile(c.Config) {
		base = servers.Volatile
	}
	all = append(all, servers.View{
		Name:     "state of " + name,
		Fields:   map[string]string{"deliveries": fmt.Sprint(c.Delivered.Consumer)},
		Lifetime: base,
	})
	// The counts follow removals of messages lazily, and change when a last delivery times out.
	complete := s.State.Msgs == s.State.LastSeq && contents != servers.Expiring
	if !complete || c.Config["max_deliver"] != float64(-1) {
		return all
	}
	all = append(all, servers.View{
		Name:     "acknowledgments of " + name,
		Fields:   map[string]string{"num_ack_pending": fmt.Sprint(c.Unacknowledged)},
		Lifetime: base,
	})
	if c.Cluster.Leader == v.server || len(v.node.All) == 1 {
		all = append(all, servers.View{
			Name:     fmt.Sprintf("backlog of %v %s", c.Config["deliver_policy"], name),
			Fields:   map[string]string{"num_pending": fmt.Sprint(c.Undelivered)},
			Lifetime: base,
		})
	}
	return all
}

// configView returns the view of a configuration. It omits defaults, and the metadata in which a
// server records its version.
func configView(name string, config object, lifetime servers.Lifetime) servers.View {
	// Each server derives this field from the mirrored stream, as far as it knows that stream.
	delete(config, "mirror_direct")
	fields := map[string]string{}
	for key, value := range config {
		if metadata, ok := value.(object); ok && key == "metadata" {
			maps.DeleteFunc(metadata, func(key string, _ any) bool { return strings.HasPrefix(key, "_nats.") })
		}
		if !isZero(value) {
			fields[key] = encode(value)
		}
	}
	return servers.View{Name: "configuration of " + name, Fields: fields, Lifetime: lifetime}
}
