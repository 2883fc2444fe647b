package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/workloads"
)

// dial returns a client for administrative calls to n. It performs no I/O, and the caller must
// close the client.
func dial(n *servers.Node) *client {
	return &client{addr: n.Addr(clientPort), auth: n.Settings.Values["auth"] == "true"}
}

// admin is the part of a client that calls the administrative services of its node.
type admin struct{ *client }

// admin returns the administrative calls of c, which share its connection.
func (c *client) admin() admin { return admin{c} }

// maintenance returns a stub of the Maintenance service. The stub must not be kept, because
// any failed call replaces the connection.
func (c admin) maintenance() pb.MaintenanceClient { return pb.NewMaintenanceClient(c.connection()) }

// cluster returns a stub of the Cluster service. The stub must not be kept, because
// any failed call replaces the connection.
func (c admin) cluster() pb.ClusterClient { return pb.NewClusterClient(c.connection()) }

// Leads reports whether the member considers itself the leader. A deposed leader may do so until it
// learns of the new term.
func (c *client) Leads(ctx context.Context, _ *servers.Node) (bool, error) {
	s, err := c.admin().maintenance().Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return false, err
	}
	servers.ReportTerm(ctx, s.RaftTerm)
	return s.Leader != 0 && s.Leader == s.GetHeader().GetMemberId(), nil
}

// Transfer moves leadership from the member, which must be the leader, to another one. The target
// is found by name, so it must have started at least once.
func (c *client) Transfer(ctx context.Context, from, to *servers.Node) error {
	announce := servers.PostponeAnnouncement(ctx)
	current, err := c.admin().cluster().MemberList(ctx, &pb.MemberListRequest{})
	if err != nil {
		return err
	}
	for _, m := range current.Members {
		if m.Name == to.Name {
			announce(from)
			_, err := c.admin().maintenance().MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: m.ID})
			return err
		}
	}
	return fmt.Errorf("etcd: no member is named %s", to.Name)
}

// Remove removes the member with n's peer address. It sends the request to gateway. It can be
// repeated: if there is no such member, it succeeds.
func (*adapter) Remove(ctx context.Context, gateway, n *servers.Node) error {
	announce := servers.PostponeAnnouncement(ctx)
	c := dial(gateway)
	defer c.Close()
	members, err := c.admin().members(ctx, true /* linearizable */)
	if err != nil {
		return workloads.NoEffect(err)
	}
	if m := memberAt(members, peerURL(n)); m != nil {
		announce(gateway)
		_, err = c.admin().cluster().MemberRemove(ctx, &pb.MemberRemoveRequest{ID: m.ID})
	}
	return err
}

// Add adds n as a voter or a learner, and records the cluster configuration that n needs at startup.
// It sends the request to gateway, and can be repeated after an error.
func (a *adapter) Add(ctx context.Context, gateway, n *servers.Node) error {
	announce := servers.PostponeAnnouncement(ctx)
	c := dial(gateway)
	defer c.Close()
	members, err := c.admin().members(ctx, true /* linearizable */)
	if err != nil {
		return err
	}
	// An earlier attempt may have succeeded even though its response was lost.
	if memberAt(members, peerURL(n)) == nil {
		request := &pb.MemberAddRequest{PeerURLs: []string{peerURL(n)}, IsLearner: joinsAsLearner(n)}
		announce(gateway)
		added, err := c.admin().cluster().MemberAdd(ctx, request)
		if err != nil {
			return err
		}
		members = added.Members
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.joins[n.ID] = initialCluster(members, n)
	return nil
}

// joinsAsLearner reports whether new members of the run start as learners.
func joinsAsLearner(n *servers.Node) bool { return n.Settings.Values["join_as"] == "learner" }

// Admit implements servers.Admitter. It promotes a learner, which fails until that has caught up.
// Each attempt goes to a random member, since followers forward the request.
func (*adapter) Admit(ctx context.Context, n *servers.Node) error {
	announce := servers.PostponeAnnouncement(ctx)
	if !joinsAsLearner(n) {
		return nil
	}
	others := slices.DeleteFunc(n.Stores(), func(other *servers.Node) bool { return other.ID == n.ID })
	gateway := others[rand.IntN(len(others))]
	c := dial(gateway)
	defer c.Close()
	members, err := c.admin().members(ctx, true /* linearizable */)
	if err != nil {
		return err
	}
	if m := memberAt(members, peerURL(n)); m.GetIsLearner() {
		announce(gateway)
		_, err = c.admin().cluster().MemberPromote(ctx, &pb.MemberPromoteRequest{ID: m.ID})
	}
	return err
}

// initialCluster formats the members for -initial-cluster. A member that never started has no name
// yet, but etcd compares addresses and needs a name only for the local node.
func initialCluster(current []*pb.Member, n *servers.Node) string {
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
func (c *client) Do(ctx context.Context, n *servers.Node, command string) error {
	if !slices.Contains(c.AdminCommands(), command) {
		return fmt.Errorf("etcd: unknown admin command %q", command)
	}
	announce := servers.PostponeAnnouncement(ctx)
	// This call connects and logs in, and its response sets c.revision.
	if _, err := c.admin().maintenance().Status(ctx, &pb.StatusRequest{}); err != nil {
		return err
	}
	announce(n)
	switch command {
	case "compact":
		_, err := kv(c).Compact(ctx, &pb.CompactionRequest{Revision: c.revision, Physical: true})
		if errors.Is(err, workloads.ErrCompacted) {
			return nil // no writes since the last compaction
		}
		return err
	case "defragment":
		_, err := c.admin().maintenance().Defragment(ctx, &pb.DefragmentRequest{})
		return err
	default:
		// The member's work is the purpose, so the snapshot is read and discarded.
		_, err := c.admin().invoke(ctx, methodNamed("Snapshot"), &pb.SnapshotRequest{})
		return err
	}
}

// corruptionProperty is violated if etcd's own comparison of its members fails.
var corruptionProperty = checker.Property{
	Title: "corruption alarm",
	Text:  "The server's own checks find no corrupt member.",
}

// isCorruption reports whether etcd itself has raised an alarm for a corrupt member.
func isCorruption(a *pb.AlarmMember) bool {
	return a.Alarm == pb.AlarmType_CORRUPT && a.MemberID != absentMember
}

// checkAlarms returns a *checker.Violation if etcd has found a corrupt member.
func checkAlarms(alarms []*pb.AlarmMember) error {
	if i := slices.IndexFunc(alarms, isCorruption); i >= 0 {
		return corruptionProperty.Violation("etcd reports member %x as corrupt", alarms[i].MemberID)
	}
	return nil
}

// alarmErrors lists the errors of requests during an alarm.
var alarmErrors = []string{"etcdserver: mvcc: database space exceeded", "etcdserver: corrupt cluster"}

// alarmPatience is the number of alarmErrors after which a client clears the alarms.
const alarmPatience = 8

// noteAlarm is called for each error in alarmErrors. An alarm stops all writes until an operator
// clears it. Clients play that role, because a workload can exhaust the quota at any time.
func (c admin) noteAlarm(ctx context.Context) {
	c.alarmFailures++
	if c.alarmFailures%alarmPatience == 0 {
		operator := &client{addr: c.addr, auth: c.auth}
		defer operator.Close()
		_ = operator.admin().clearAlarms(withAccount(ctx, root)) // repeated after further errors
	}
}

// clearAlarms deactivates all alarms, except for corruption that etcd has found. It first frees
// space on the members that have exceeded their quota.
func (c admin) clearAlarms(ctx context.Context) error {
	active, err := c.maintenance().Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
	failures := []error{err}
	for _, a := range slices.DeleteFunc(active.GetAlarms(), isCorruption) {
		if a.MemberID != absentMember {
			_ = c.freeSpace(ctx, a.MemberID) // a member that still lacks space raises the alarm again
		}
		deactivate := &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: a.MemberID, Alarm: a.Alarm}
		_, err := c.maintenance().Alarm(ctx, deactivate)
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// freeSpace compacts the history and defragments a member. It does nothing for a removed member.
func (c admin) freeSpace(ctx context.Context, id uint64) error {
	members, err := c.members(ctx, false /* linearizable */)
	if err != nil {
		return err
	}
	urls := memberWithID(members, id).GetClientURLs()
	if len(urls) == 0 {
		return nil
	}
	full := &client{addr: strings.TrimPrefix(urls[0], "http://"), auth: c.auth}
	defer full.Close()
	if err := full.Do(ctx, nil, "compact"); err != nil {
		return err
	}
	return full.Do(ctx, nil, "defragment")
}
