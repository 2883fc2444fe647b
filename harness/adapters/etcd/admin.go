package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"ordeal/harness/process"
)

// The gateway encodes 64-bit integers as strings so that JavaScript does not round them.
type (
	header struct {
		Member   string `json:"member_id"`
		Revision int64  `json:"revision,string"`
		Term     string `json:"raft_term"`
	}
	status struct {
		Header header `json:"header"`
		Leader string `json:"leader"`
	}
	member struct {
		ID    string   `json:"ID"`
		Name  string   `json:"name"`
		Peers []string `json:"peerURLs"`
	}
	members struct {
		Members []member `json:"members"`
	}
)

// callOnce makes a single call on a new connection.
func callOnce(ctx context.Context, n *process.Node, path string, in, out any) error {
	c := dial(n)
	defer c.Close()
	return c.call(ctx, path, in, out)
}

func fetchStatus(ctx context.Context, n *process.Node) (s status, err error) {
	return s, callOnce(ctx, n, "maintenance/status", struct{}{}, &s)
}

// Digest returns the member's revision and a hash of its local key-value pairs.
func (*adapter) Digest(ctx context.Context, n *process.Node) (string, error) {
	var all struct {
		Header header          `json:"header"`
		Kvs    json.RawMessage `json:"kvs"`
	}
	every := []byte{0}
	err := callOnce(ctx, n, "kv/range", map[string]any{"key": every, "range_end": every, "serializable": true}, &all)
	return fmt.Sprintf("revision %d with hash %016x", all.Header.Revision, xxhash.Sum64(all.Kvs)), err
}

// Leads reports whether the node considers itself the leader.
func (*adapter) Leads(ctx context.Context, n *process.Node) (bool, error) {
	s, err := fetchStatus(ctx, n)
	return err == nil && s.Leader != "" && s.Leader == s.Header.Member, err
}

// Transfer moves leadership from one node, which must be the leader, to another.
func (*adapter) Transfer(ctx context.Context, from, to *process.Node) error {
	s, err := fetchStatus(ctx, to)
	if err != nil {
		return fmt.Errorf("get member ID of %s: %w", to.Name, err)
	}
	return callOnce(ctx, from, "maintenance/transfer-leadership", map[string]string{"targetID": s.Header.Member}, nil)
}

// Remove removes the member with n's peer address.
func (*adapter) Remove(ctx context.Context, via, n *process.Node) error {
	var current members
	if err := callOnce(ctx, via, "cluster/member/list", map[string]bool{"linearizable": true}, &current); err != nil {
		return err
	}
	for _, m := range current.Members {
		if slices.Contains(m.Peers, peerURL(n)) {
			return callOnce(ctx, via, "cluster/member/remove", map[string]string{"ID": m.ID}, nil)
		}
	}
	return fmt.Errorf("remove %s: no member has peer URL %s", n.Name, peerURL(n))
}

// Add adds n as a member and records the cluster configuration that n needs at startup.
func (a *adapter) Add(ctx context.Context, via, n *process.Node) error {
	var current members
	if err := callOnce(ctx, via, "cluster/member/list", struct{}{}, &current); err != nil {
		return err
	}
	// An earlier attempt may have succeeded even though its response was lost.
	known := slices.ContainsFunc(current.Members, func(m member) bool { return slices.Contains(m.Peers, peerURL(n)) })
	if !known {
		current = members{}
		if err := callOnce(ctx, via, "cluster/member/add", map[string][]string{"peerURLs": {peerURL(n)}}, &current); err != nil {
			return err
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.joins[n.ID] = initialCluster(current.Members, n)
	return nil
}

// initialCluster formats the members for -initial-cluster. A member that never started has no name
// yet, but etcd compares addresses and needs a name only for the local node.
func initialCluster(current []member, n *process.Node) string {
	var all []string
	for i, m := range current {
		name := m.Name
		if name == "" {
			name = fmt.Sprintf("unnamed-%d", i)
		}
		for _, url := range m.Peers {
			if url == peerURL(n) {
				name = n.Name
			}
			all = append(all, name+"="+url)
		}
	}
	return strings.Join(all, ",")
}

// AdminCommands returns the supported maintenance commands.
func (*adapter) AdminCommands() []string { return []string{"compact", "defragment", "snapshot"} }

// Do runs a maintenance command on a member.
func (*adapter) Do(ctx context.Context, n *process.Node, command string) error {
	switch command {
	case "compact":
		s, err := fetchStatus(ctx, n)
		if err != nil {
			return err
		}
		err = callOnce(ctx, n, "kv/compaction", map[string]any{"revision": s.Header.Revision, "physical": true}, nil)
		if err != nil && strings.Contains(err.Error(), "has been compacted") {
			return nil // no writes since the last compaction
		}
		return err
	case "defragment":
		return callOnce(ctx, n, "maintenance/defragment", struct{}{}, nil)
	case "snapshot":
		return callOnce(ctx, n, "maintenance/snapshot", struct{}{}, nil)
	}
	return fmt.Errorf("etcd: unknown admin command %q", command)
}
