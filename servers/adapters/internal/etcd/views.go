package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/cespare/xxhash/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"ordeal/servers"
)

// viewReader collects the views of one member.
type viewReader struct {
	*client
	// node runs the member.
	node *servers.Node
	// views holds the results so far.
	views []servers.View
	// lasting holds the IDs of the leases that cannot expire within a run.
	lasting map[int64]bool
	// isCurrent is set once the member has applied a request that has passed through Raft.
	isCurrent bool
}

// Views implements servers.Views. A view is missing or empty if the server does not implement its call.
// Some calls pass through Raft, but all except LeaseTimeToLive return the member's own state.
func (c *client) Views(ctx context.Context, n *servers.Node) ([]servers.View, error) {
	ctx = withAccount(ctx, root) // the member may have lost the user's permissions
	r := &viewReader{client: c, node: n, lasting: map[int64]bool{}}
	parts := []func(context.Context) error{
		r.readAlarms, r.readLeases, r.readKeys, r.readMembers, r.readAuth, r.readVersion,
	}
	for _, read := range parts {
		if err := read(ctx); err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return nil, err
		}
	}
	return r.views, nil
}

// add adds an empty view, and returns its fields. The view is Expiring unless durable is set.
func (r *viewReader) add(name string, durable bool) map[string]string {
	v := servers.View{Name: name, Fields: map[string]string{}, Lifetime: servers.Expiring, Current: r.isCurrent}
	if durable {
		v.Lifetime = servers.Durable
	}
	r.views = append(r.views, v)
	return v.Fields
}

// readAlarms adds the alarms. A member that is near its quota may raise one as it replays its log.
func (r *viewReader) readAlarms(ctx context.Context) error {
	active, err := r.admin().maintenance().Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
	r.isCurrent = err == nil
	fields := r.add("alarms", isDefault(r.node, "quota"))
	for _, a := range active.GetAlarms() {
		fields[fmt.Sprintf("%v of %x", a.Alarm, a.MemberID)] = "active"
	}
	return err
}

// readLeases adds the leases, and sets r.lasting.
func (r *viewReader) readLeases(ctx context.Context) error {
	all, err := leases(r.client).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	durable := r.add("leases", true /* durable */)
	expiring := r.add("expiring leases", false /* durable */)
	for _, l := range all.GetLeases() {
		lease, err := leases(r.client).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: l.ID, Keys: true})
		if err != nil && !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		fields := expiring
		if lease.GetGrantedTTL() >= lastingTTL {
			r.lasting[l.ID] = true
			fields = durable
		}
		keys := slices.SortedFunc(slices.Values(lease.GetKeys()), slices.Compare)
		fields[fmt.Sprint(l.ID)] = fmt.Sprintf("TTL %d, keys %s", lease.GetGrantedTTL(), keys)
	}
	return err
}

// readKeys adds the keys, the revision, and the history since the last compaction.
func (r *viewReader) readKeys(ctx context.Context) error {
	all, err := kv(r.client).Range(ctx, &pb.RangeRequest{Key: bound(""), RangeEnd: bound(""), Serializable: true})
	if err != nil {
		return err
	}
	durable := r.add("keys", true /* durable */)
	expiring := r.add("expiring keys", false /* durable */)
	for _, kv := range all.Kvs {
		fields := durable
		if kv.Lease != 0 && !r.lasting[kv.Lease] {
			fields = expiring
		}
		fields[string(kv.Key)] = fmt.Sprintf("version %d, revisions %d to %d, hash %08x, lease %d",
			kv.Version, kv.CreateRevision, kv.ModRevision, uint32(xxhash.Sum64(kv.Value)), kv.Lease)
	}
	// The expiry of a key creates a revision.
	r.add("revision", len(expiring) == 0)["current"] = fmt.Sprint(all.Header.GetRevision())

	history, err := r.admin().maintenance().HashKV(ctx, &pb.HashKVRequest{})
	if err != nil {
		return err
	}
	compaction := r.add("compaction", isDefault(r.node, "auto_compaction"))
	compaction["revision"] = fmt.Sprint(max(0, history.CompactRevision))
	// If no key is left, the hash covers revisions that a running compaction has yet to remove. It is
	// not durable, because versions of etcd compute it differently.
	if len(all.Kvs) > 0 {
		r.add("history", false /* durable */)["hash"] = fmt.Sprintf("%08x", history.Hash)
	}
	return nil
}

// readMembers adds the members.
func (r *viewReader) readMembers(ctx context.Context) error {
	members, err := r.admin().members(ctx, false /* linearizable */)
	r.views = append(r.views, servers.View{Name: "members", Fields: memberFields(members), Current: r.isCurrent})
	return err
}

// readAuth adds the users and the roles.
func (r *viewReader) readAuth(ctx context.Context) error {
	auth := pb.NewAuthClient(r.connection())
	status, err := auth.AuthStatus(ctx, &pb.AuthStatusRequest{})
	if err != nil {
		return err
	}
	fields := r.add("auth", true /* durable */)
	fields["enabled"] = fmt.Sprint(status.Enabled)
	fields["revision"] = fmt.Sprint(status.AuthRevision)
	if status.AuthRevision <= 1 {
		return nil // no user or role was ever added
	}

	users, err := auth.UserList(ctx, &pb.AuthUserListRequest{})
	if err != nil {
		return err
	}
	for _, name := range users.Users {
		account, err := auth.UserGet(ctx, &pb.AuthUserGetRequest{Name: name})
		if err != nil {
			return err
		}
		fields["user "+name] = fmt.Sprint(account.Roles)
	}
	roles, err := auth.RoleList(ctx, &pb.AuthRoleListRequest{})
	if err != nil {
		return err
	}
	for _, name := range roles.Roles {
		if name == root {
			continue // its permissions are implicit
		}
		role, err := auth.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: name})
		if err != nil {
			return err
		}
		fields["role "+name] = describe(role.Perm)
	}
	return nil
}

// readVersion adds the target of a downgrade, and the cluster version. The leader changes both by
// itself, once all members run another version.
func (r *viewReader) readVersion(ctx context.Context) error {
	status, err := r.admin().maintenance().Status(ctx, &pb.StatusRequest{})
	if err != nil {
		return err
	}
	r.add("downgrade", false /* durable */)["target"] = status.DowngradeInfo.GetTargetVersion()

	// Only the HTTP API reports the cluster version, and a server need not offer it on this port.
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+r.addr+"/version", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return errors.ErrUnsupported
	}
	defer response.Body.Close()
	var versions map[string]string
	if err := json.NewDecoder(response.Body).Decode(&versions); err != nil {
		return errors.ErrUnsupported
	}
	r.add("version", false /* durable */)["cluster"] = versions["etcdcluster"]
	return nil
}
