package etcd

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"ordeal/harness/calls"
	"ordeal/internal/apigen"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/workloads"
)

// A generated call passes through four steps:
//
//  1. Next picks a method of any service, and package apigen fills its request from the small pools
//     in pools.go, so that concurrent callers use the same objects.
//  2. constrain changes the fields that depend on each other, or that would harm the workloads.
//  3. perform sends the request.
//  4. The response is checked: the existence of objects in claims.go, keys in
//     kv_model.go, and members in members.go.

const (
	// One run in serviceOdds calls a given service during the faults. Leaving some out (swarm testing)
	// makes the other calls collide, and keeps the idle phases of workloads in some runs.
	serviceOdds = 2
	// One in rareOdds is the probability of each choice that would hide bugs if it were frequent,
	// such as whether a run includes a given disruptive method.
	rareOdds = 4
	// One call in guestOdds uses the account of a generated user, if the run has authentication.
	guestOdds = 3
	// One run in membershipOdds spends its quiet turns on the members, which can change only then.
	membershipOdds = 2
	// choiceAttemptsMax bounds the calls that a turn generates in order to find a suitable one.
	choiceAttemptsMax = 4
)

// disruptive lists the methods that are expensive, or that take something from the workloads: their
// history, their leader, or the ability to write.
var disruptive = []string{
	"Alarm", "AuthDisable", "Compact", "Defragment", "MemberRemove", "MemberUpdate", "MoveLeader", "Snapshot",
}

// generator implements servers.Generator.
type generator struct {
	// stores holds the nodes that run members.
	stores []*servers.Node
	// auth is set if Setup has enabled authentication.
	auth bool
	// busy holds the methods of the turns during the faults, by service.
	busy [][]method
	// changesMembers restricts the quiet turns to the Cluster service, if their step allows changes
	// of the members.
	changesMembers bool
	// comparesOnly is set if some transactions have comparisons and no operations.
	comparesOnly bool
	// ledger tracks which leases, users and roles exist.
	ledger *servers.Ledger
	// clients holds the connections of the calls.
	clients servers.ClientPool[*client]

	// mu guards the fields below. It is never held during I/O.
	mu sync.Mutex
	// rand is the random source of the turn whose call is being generated.
	rand *rand.Rand
	// filler fills requests.
	filler *apigen.Generator
	// revision is the highest revision in any response.
	revision int64
	// members is the member list of the current turn, if its method needs one.
	members []*pb.Member
	// removedMember is the ID of the last member that a call has removed, or of one that never
	// existed.
	removedMember uint64
	// leftovers describes what Restore must undo.
	leftovers leftovers
}

// call is a generated call.
type call struct {
	method
	servers.Turn
	// requests has one element, unless the method takes a stream of requests.
	requests []proto.Message
	// account is the user who makes the call, if the run has authentication.
	account string
	// members is the member list before the call, or nil if the method does not concern members.
	members []*pb.Member
	// status is the status of the node before the call, or nil if the method does not depend on it.
	status *pb.StatusResponse
	// response is the latest response.
	response proto.Message
}

// request returns the first request.
func (c *call) request() proto.Message { return c.requests[0] }

// raisesAlarm reports whether the call activates an alarm, during which etcd refuses requests.
func (c *call) raisesAlarm() bool {
	r, ok := c.request().(*pb.AlarmRequest)
	return ok && r.Action == pb.AlarmRequest_ACTIVATE
}

// parameters describes the requests and the account.
func (c *call) parameters() string {
	all := xslices.Map(c.requests, func(r proto.Message) string { return apigen.Text{Message: r}.String() })
	if c.account != root {
		all = append(all, "as "+c.account)
	}
	return strings.Join(all, "; ")
}

// objects returns the keys of the request, and the leases, users and roles that it requires or changes.
func (c *call) objects() []string {
	names := keysOf(operationOf(c.request()))
	for _, claim := range slices.Concat(requirementsOf(c.request()), effectsOf(c.request())) {
		names = append(names, claim.Object)
	}
	return xslices.SortedSet(names)
}

// String describes the call for a failure.
func (c *call) String() string {
	return fmt.Sprintf("%v on %s", servers.Operation{Name: c.name(), Parameters: c.parameters()}, c.Node.Name)
}

// NewGenerator implements servers.Generated. It chooses the methods and the fields of a run.
func (c *client) NewGenerator(stores []*servers.Node, r *rand.Rand) servers.Generator {
	g := &generator{
		stores:        stores,
		auth:          c.auth,
		comparesOnly:  r.IntN(rareOdds) == 0,
		revision:      1,
		removedMember: absentMember,
	}
	g.clients.Dial = func(ctx context.Context, n *servers.Node) (servers.Client, error) { return n.Dial(ctx) }
	g.ledger = servers.NewLedger(initialClaims(g.auth))
	g.ledger.Begin("the expiry", []claim{absent(leaseObject, shortLease)}) // may happen at any time
	g.filler = apigen.New(apigen.Swarm(r.Uint64()), g.pools()...)
	g.filler.DeclaredEnums = true

	for _, methods := range services() {
		if r.IntN(serviceOdds) != 0 {
			continue
		}
		omitted := func(m method) bool { return slices.Contains(disruptive, m.name()) && r.IntN(rareOdds) != 0 }
		g.busy = append(g.busy, slices.DeleteFunc(slices.Clone(methods), omitted))
	}
	g.changesMembers = r.IntN(membershipOdds) == 0
	return g
}

// methodsOf returns the methods from which a turn chooses, by service. It omits the faults that the
// turn's step does not allow.
func (g *generator) methodsOf(turn servers.Turn) (allowed [][]method) {
	all := g.busy
	if turn.Quiet {
		all = services()
	}
	if turn.Quiet && g.changesMembers && turn.Step.Allows(servers.ReplaceVariant) {
		// The other changes need a member that was added before.
		add := methodNamed("MemberAdd")
		all = [][]method{{add}, services()[add.Parent().Index()]}
	}
	isAllowed := func(m method) bool { return m.variant() == "" || turn.Step.Allows(m.variant()) }
	for _, methods := range all {
		allowed = append(allowed, xslices.Filter(methods, isAllowed)) // each service has a read
	}
	return allowed
}

// Next implements servers.Generator.
func (g *generator) Next(ctx context.Context, turn servers.Turn) (servers.Operation, error) {
	choices := g.methodsOf(turn)
	if len(choices) == 0 {
		return servers.Operation{}, calls.ErrNoCall
	}
	if turn.Quiet && g.pendingLeftovers().alarms {
		// An alarm leaves the outcome of writes unknown, which would weaken the quiet checks.
		restore := func(ctx context.Context) error { return g.Restore(ctx, turn.Node) }
		return servers.Operation{Name: "Alarm", Parameters: "deactivate all", Valid: true, Do: restore}, nil
	}

	c, err := g.choose(ctx, turn, xrand.Pick(turn.Rand, choices...))
	if err != nil {
		return servers.Operation{}, err
	}
	valid := turn.Quiet && g.isValid(c)
	do := func(ctx context.Context) error {
		err := g.clients.With(ctx, c.Node, func(via *client) error { return g.perform(ctx, via, c) })
		if valid && errors.Is(err, errors.ErrUnsupported) {
			return nil // a server with etcd's API need not implement all of it
		}
		return err
	}
	return servers.Operation{
		Name:       c.name(),
		Parameters: c.parameters(),
		Objects:    c.objects(),
		Variant:    c.variant(),
		Valid:      valid,
		Suspends:   c.raisesAlarm(),
		Do:         do,
		Response:   func() string { return apigen.Text{Message: c.response}.String() },
	}, nil
}

// choose returns a call of one of the methods. It prefers one that can succeed, because most random
// requests name an object that does not exist.
func (g *generator) choose(ctx context.Context, turn servers.Turn, methods []method) (*call, error) {
	isUnmet := func(required claim) bool { return g.ledger.AreCertain(required.Not()) }
	for range choiceAttemptsMax {
		c := &call{method: xrand.Pick(turn.Rand, methods...), Turn: turn, account: root}
		if err := g.inspect(ctx, c); err != nil {
			return nil, err
		}
		if !g.generate(c) {
			continue
		}
		if !slices.ContainsFunc(requirementsOf(c.request()), isUnmet) || turn.Rand.IntN(rareOdds) == 0 {
			return c, nil
		}
	}
	return nil, calls.ErrNoCall
}

// inspect reads the state from which the request of c is generated.
func (g *generator) inspect(ctx context.Context, c *call) error {
	return g.clients.With(ctx, c.Node, func(via *client) (err error) {
		switch {
		case c.name() == "Downgrade":
			c.status, err = via.admin().maintenance().Status(ctx, &pb.StatusRequest{})
		case c.Parent().Name() == "Cluster" || c.name() == "MoveLeader":
			c.members, err = via.admin().members(ctx, c.Quiet)
		}
		return err
	})
}

// generate chooses the requests and the account of c. It reports whether the call may be made.
func (g *generator) generate(c *call) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.rand = c.Rand
	g.members = c.members
	count := 1
	if c.name() == "Watch" {
		count += g.rand.IntN(streamRequestsMax)
	}
	for range count {
		request := newMessage(c.Input())
		g.filler.Fill(g.rand, request)
		c.requests = append(c.requests, request)
	}
	if g.auth && xrand.OneIn(g.rand, guestOdds) {
		c.account = xrand.Pick(g.rand, guest, xrand.Pick(g.rand, userPool...))
	}
	return g.constrain(c)
}

// Close implements servers.Generator. It closes the idle clients, and the generator remains usable.
func (g *generator) Close() { g.clients.Close() }

// noteRevision records the revision of a response.
func (g *generator) noteRevision(revision int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.revision = max(g.revision, revision)
}

// highestRevision returns the highest revision in any response so far.
func (g *generator) highestRevision() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.revision
}

// perform makes a call, and checks its outcome.
func (g *generator) perform(ctx context.Context, via *client, c *call) error {
	floor := g.highestRevision()
	entry := g.ledger.Begin(c.String(), effectsOf(c.request()))
	response, err := via.admin().invoke(withAccount(ctx, c.account), c.method, c.requests...)
	c.response = response
	if err != nil && (c.isReadOnly() || errors.Is(err, errors.ErrUnsupported)) {
		err = workloads.NoEffect(err)
	}
	if checkErr := g.checkObjects(c, entry, response, err); checkErr != nil {
		return checkErr
	}
	if err != nil {
		return err
	}

	g.noteRevision(headerOf(response).GetRevision())
	if c.Quiet && c.Parent().Name() == "Cluster" {
		return checkMembers(c, response)
	}
	if alarms, ok := response.(*pb.AlarmResponse); ok {
		return checkAlarms(alarms.Alarms)
	}
	read := func(revision int64) (keyState, error) { return via.admin().readPool(ctx, revision) }
	return checkKeys(c, response, floor, read)
}

// isValid reports whether a call in a quiet turn must succeed.
func (g *generator) isValid(c *call) bool {
	if c.account != root || !g.ledger.AreCertain(requirementsOf(c.request())...) {
		return false
	}
	hasSpace := isDefault(c.Node, "quota")
	switch r := c.request().(type) {
	case *pb.MemberAddRequest, *pb.MemberRemoveRequest, *pb.MemberUpdateRequest:
		return g.isValidChange(c)
	case *pb.MoveLeaderRequest, *pb.MemberPromoteRequest, *pb.DowngradeRequest, *pb.CompactionRequest,
		*pb.TxnRequest, *pb.AuthRoleRevokePermissionRequest:
		return false // the outcome depends on state that is not tracked
	case *pb.RangeRequest:
		return r.Revision == 0 && !c.IsStreamingServer()
	case *pb.PutRequest:
		return hasSpace && !r.IgnoreValue && !r.IgnoreLease && len(r.Value) < largeValueMin
	case *pb.LeaseGrantRequest:
		return hasSpace && r.TTL <= lastingTTL
	case *pb.HashKVRequest:
		return r.Revision == 0
	case *pb.AuthEnableRequest:
		return g.auth
	case *pb.AuthRoleGrantPermissionRequest:
		return len(r.Perm.RangeEnd) == 0 || string(r.Perm.Key) < string(r.Perm.RangeEnd)
	}
	return true
}

// isDefault reports whether a setting of ordeal.yaml is known to have etcd's default. It is not if
// the user has passed its flag, or has written another file.
func isDefault(n *servers.Node, setting string) bool {
	return n.Settings.Values[setting] == servers.Default
}
