package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"ordeal/harness/process"
	"ordeal/workloads"
)

// dial returns a client for administrative calls to n. It performs no I/O, and the caller must
// close the client.
func dial(n *process.Node) *client {
	return &client{addr: n.Addr(clientPort), auth: n.Settings.Values["auth"] == "true"}
}

// maintenance returns a stub of the Maintenance service. Like that of kv, it must not be kept.
func (c *client) maintenance() pb.MaintenanceClient { return pb.NewMaintenanceClient(c.connection()) }

// cluster returns a stub of the Cluster service. Like that of kv, it must not be kept.
func (c *client) cluster() pb.ClusterClient { return pb.NewClusterClient(c.connection()) }

// Views implements process.Views.
func (c *client) Views(ctx context.Context, n *process.Node) ([]process.View, error) {
	digest, err := c.digest(ctx, n)
	if err != nil || digest == "" {
		return nil, err
	}
	return []process.View{{Name: "data", Fields: map[string]string{"digest": digest}, Lifetime: process.Expiring}}, nil
}

// digest describes the member's local copy of the replicated state: its revision, its key-value
// pairs, their history since the last compaction, its leases and the members that it knows. A part
// that the server does not implement is the same on all members.
//
// Two members that have applied the same log return the same text, such as:
//
//	revision 7 with hash 5f3a…, history 9c01… since revision 0, 1 leases (4be2) and 3 members (07d1)
func (c *client) digest(ctx context.Context, _ *process.Node) (string, error) {
	ctx = context.WithValue(ctx, asRoot{}, true) // the member may have lost the user's permissions
	// The read is serializable, so that it shows this member's own state and needs no quorum.
	all, err := c.kv().Range(ctx, &pb.RangeRequest{Key: bound(""), RangeEnd: bound(""), Serializable: true})
	if err != nil {
		return "", err
	}
	hash := xxhash.New()
	for _, kv := range all.GetKvs() {
		fmt.Fprintf(hash, "%q %q %d %d %d %d\n",
			kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
	}
	digest := fmt.Sprintf("revision %d with hash %016x", c.revision, hash.Sum64())

	// If no key is left, etcd's hash covers revisions that a running compaction has yet to remove.
	history, historyErr := c.maintenance().HashKV(ctx, &pb.HashKVRequest{})
	if len(all.Kvs) > 0 {
		digest += fmt.Sprintf(", history %08x since revision %d",
			history.GetHash(), max(0, history.GetCompactRevision()))
	}

	leases, leasesErr := c.leases().LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	members, membersErr := c.cluster().MemberList(ctx, &pb.MemberListRequest{})
	var leaseSum, memberSum uint64 // independent of the order
	for _, l := range leases.GetLeases() {
		leaseSum += xxhash.Sum64String(fmt.Sprint(l.ID))
	}
	for _, m := range members.GetMembers() {
		memberSum += xxhash.Sum64String(fmt.Sprint(m.ID, m.PeerURLs, m.IsLearner))
	}
	digest += fmt.Sprintf(", %d leases (%04x)", len(leases.GetLeases()), uint16(leaseSum))
	digest += fmt.Sprintf(" and %d members (%04x)", len(members.GetMembers()), uint16(memberSum))

	failures := slices.DeleteFunc([]error{historyErr, leasesErr, membersErr}, func(err error) bool {
		return errors.Is(err, errors.ErrUnsupported)
	})
	return digest, errors.Join(failures...)
}

// Leads reports whether the member considers itself the leader. A deposed leader may do so until it
// learns of the new term.
func (c *client) Leads(ctx context.Context, _ *process.Node) (bool, error) {
	s, err := c.maintenance().Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return false, err
	}
	return s.Leader != 0 && s.Leader == s.GetHeader().GetMemberId(), nil
}

// Transfer moves leadership from the member, which must be the leader, to another one. The target
// is found by name, so it must have started at least once.
func (c *client) Transfer(ctx context.Context, _, to *process.Node) error {
	current, err := c.cluster().MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return err
	}
	for _, m := range current.Members {
		if m.Name == to.Name {
			_, err := c.maintenance().MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: m.ID})
			return err
		}
	}
	return fmt.Errorf("etcd: no member is named %s", to.Name)
}

// Remove removes the member with n's peer address. It sends the request to gateway. It can be
// repeated: if there is no such member, it succeeds.
func (*adapter) Remove(ctx context.Context, gateway, n *process.Node) error {
	c := dial(gateway)
	defer c.Close()
	current, err := c.cluster().MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	if err != nil {
		return err
	}
	for _, m := range current.Members {
		if slices.Contains(m.PeerURLs, peerURL(n)) {
			_, err := c.cluster().MemberRemove(ctx, &pb.MemberRemoveRequest{ID: m.ID})
			return err
		}
	}
	return nil // an earlier attempt has succeeded
}

// Add adds n as a member and records the cluster configuration that n needs at startup. It sends
// the request to gateway, and can be repeated after an error.
func (a *adapter) Add(ctx context.Context, gateway, n *process.Node) error {
	c := dial(gateway)
	defer c.Close()
	current, err := c.cluster().MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return err
	}
	// An earlier attempt may have succeeded even though its response was lost.
	isNode := func(m *pb.Member) bool { return slices.Contains(m.PeerURLs, peerURL(n)) }
	if !slices.ContainsFunc(current.Members, isNode) {
		added, err := c.cluster().MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{peerURL(n)}})
		if err != nil {
			return err
		}
		current.Members = added.Members
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.joins[n.ID] = initialCluster(current.Members, n)
	return nil
}

// initialCluster formats the members for -initial-cluster. A member that never started has no name
// yet, but etcd compares addresses and needs a name only for the local node.
func initialCluster(current []*pb.Member, n *process.Node) string {
	var all []string
	for i, m := range current {
		name := cmp.Or(m.Name, fmt.Sprintf("unnamed-%d", i))
		for _, url := range m.PeerURLs {
			if url == peerURL(n) {
				name = n.Name
			}
			all = append(all, name+"="+url)
		}
	}
	return strings.Join(all, ",")
}

// AdminCommands returns the supported maintenance commands.
func (*client) AdminCommands() []string { return []string{"compact", "defragment", "snapshot"} }

// Do runs a maintenance command on the member.
//
// "compact" discards the history up to the current revision, and waits until it is physically
// removed. "defragment" rewrites the member's database file, and "snapshot" streams a copy of it.
func (c *client) Do(ctx context.Context, _ *process.Node, command string) error {
	switch command {
	case "compact":
		// The response sets c.revision.
		if _, err := c.maintenance().Status(ctx, &pb.StatusRequest{}); err != nil {
			return err
		}
		_, err := c.kv().Compact(ctx, &pb.CompactionRequest{Revision: c.revision, Physical: true})
		if errors.Is(err, workloads.ErrCompacted) {
			return nil // no writes since the last compaction
		}
		return err
	case "defragment":
		_, err := c.maintenance().Defragment(ctx, &pb.DefragmentRequest{})
		return err
	case "snapshot":
		// The member's work is the purpose, so the snapshot is read and discarded.
		stream, err := c.maintenance().Snapshot(ctx, &pb.SnapshotRequest{})
		for err == nil {
			_, err = stream.Recv()
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		return c.fail(ctx, err)
	}
	return fmt.Errorf("etcd: unknown admin command %q", command)
}
