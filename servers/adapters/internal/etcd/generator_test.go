package etcd

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/checker"
	"ordeal/harness/known"
	"ordeal/internal/apigen"
	"ordeal/nemesis"
	"ordeal/servers"
	"ordeal/workloads"
)

// testGenerator returns the generator of a run with authentication.
func testGenerator(seed uint64) *generator {
	return (&client{auth: true}).NewGenerator(nil, rand.New(rand.NewPCG(seed, 0))).(*generator)
}

// parse returns the message with the given text format.
func parse(t *testing.T, d protoreflect.MessageDescriptor, text string) proto.Message {
	m := newMessage(d)
	require.NoError(t, prototext.Unmarshal([]byte(text), m))
	return m
}

// testCall returns a quiet call to a cluster of three voters.
func testCall(t *testing.T, name, request string) *call {
	m := methodNamed(name)
	return &call{
		method:   m,
		Turn:     servers.Turn{Node: &servers.Node{Name: "n1"}, Quiet: true},
		requests: []proto.Message{parse(t, m.Input(), request)},
		account:  root,
		members:  []*pb.Member{{ID: 11}, {ID: 12}, {ID: 13}},
	}
}

// requireViolation requires that err violates want, or that it is nil if want is the zero value.
func requireViolation(t *testing.T, want checker.Property, err error) {
	t.Helper()
	if want.Title == "" {
		require.NoError(t, err)
		return
	}
	v, ok := errors.AsType[*checker.Violation](err)
	require.True(t, ok, "want %s, got %v", want.Title, err)
	require.Equal(t, want.Title, v.Check)
}

// walk calls visit for m and for all messages in it.
func walk(m protoreflect.Message, visit func(protoreflect.Message)) {
	visit(m)
	for f, v := range m.Range {
		switch {
		case f.Message() == nil:
		case f.IsList():
			for i := range v.List().Len() {
				walk(v.List().Get(i).Message(), visit)
			}
		default:
			walk(v.Message(), visit)
		}
	}
}

// TestEverythingIsGenerated fails if a method or a field of the API is never sent, or if a field has
// no pool, because an arbitrary value could name a key or a lease of a workload.
func TestEverythingIsGenerated(t *testing.T) {
	t.Parallel()
	omitted := map[protoreflect.Name]string{"hashedPassword": "the server computes it from the password"}
	called := map[string]bool{}
	sent := map[protoreflect.FieldDescriptor]bool{}
	visit := func(m protoreflect.Message) {
		fields := m.Descriptor().Fields()
		for i := range fields.Len() {
			sent[fields.Get(i)] = sent[fields.Get(i)] || m.Has(fields.Get(i))
		}
		switch r := m.Interface().(type) {
		case *pb.PutRequest:
			require.Contains(t, keyPool, string(r.Key))
		case *pb.DeleteRangeRequest:
			require.Contains(t, keyPool, string(r.Key))
			require.Contains(t, slices.Concat(keyPool, []string{"", poolEnd}), string(r.RangeEnd))
		}
	}
	for seed := range uint64(60) {
		g := testGenerator(seed)
		r := rand.New(rand.NewPCG(seed, 1))
		for _, m := range slices.Concat(g.methodsOf(servers.Turn{Quiet: true})...) {
			c := testCall(t, m.name(), "")
			c.requests = nil
			c.Rand = r
			if g.generate(c) {
				called[m.name()] = true
				for _, request := range c.requests {
					walk(request.ProtoReflect(), visit)
				}
			}
		}
	}

	require.Len(t, called, len(slices.Concat(services()...)))
	pools := testGenerator(0).pools()
	for f, isSent := range sent {
		require.Equal(t, omitted[f.Name()] == "", isSent, f.FullName())
		matches := func(p apigen.Pool) bool { return p.Matches(f) }
		needsPool := f.Kind() != protoreflect.BoolKind && f.Enum() == nil
		require.True(t, !needsPool || slices.ContainsFunc(pools, matches), "%s has no pool", f.FullName())
	}
}

func TestMethodsRespectFamilies(t *testing.T) {
	t.Parallel()
	for seed := range uint64(20) {
		for _, quiet := range []bool{false, true} {
			turn := servers.Turn{Step: nemesis.Step{Nemesis: []string{}}, Quiet: quiet}
			for _, methods := range testGenerator(seed).methodsOf(turn) {
				require.NotEmpty(t, methods)
				for _, m := range methods {
					require.NotRegexp(t, `^(Member(Add|Remove|Update|Promote)|MoveLeader)$`, m.name())
				}
			}
		}
	}
}

func TestCheckObjects(t *testing.T) {
	t.Parallel()
	type step struct {
		method, request, response, account string
		err                                error
	}
	notFound := workloads.NoEffect(rejection("requested lease not found"))
	grant := step{method: "LeaseGrant", request: "ID:1", response: "header{raft_term:2}"}
	revoke := step{method: "LeaseRevoke", request: "ID:1"}
	timeout := step{method: "LeaseRevoke", request: "ID:1", err: context.DeadlineExceeded}
	attach := step{method: "Put", request: "lease:1"}
	miss := step{method: "Put", request: "lease:1", err: notFound}
	renew := func(response string) step { return step{method: "LeaseKeepAlive", response: "ID:1 " + response} }
	write := func(key string) step { return step{method: "Put", request: "key:'" + key + "'", account: guest} }
	dropRole := step{method: "RoleDelete", request: "role:'guest'"}
	existenceProperty := checker.Property{Title: known.KindVanished}

	for name, test := range map[string]struct {
		steps []step
		want  checker.Property // of the last step
	}{
		"whole life":           {steps: []step{miss, grant, attach, revoke, miss, grant, renew("TTL:5")}},
		"late revocation":      {steps: []step{timeout, grant, attach, miss}},
		"expiry":               {steps: slices.Repeat([]step{{method: "LeaseGrant", request: "ID:2"}}, 2)},
		"deposed leader":       {steps: []step{grant, renew("header{raft_term:1}")}},
		"current leader":       {steps: []step{grant, renew("header{raft_term:2}")}, want: existenceProperty},
		"lost lease":           {steps: []step{grant, miss}, want: existenceProperty},
		"granted twice":        {steps: []step{grant, grant}, want: existenceProperty},
		"acknowledged removal": {steps: []step{grant, revoke, attach}, want: absenceProperty},
		"observed removal":     {steps: []step{grant, timeout, miss, attach}, want: absenceProperty},
		"renewal":              {steps: []step{grant, revoke, renew("TTL:5")}, want: renewalProperty},
		"lost user":            {steps: []step{{method: "UserList"}}, want: existenceProperty},
		"no authentication":    {steps: []step{{method: "AuthDisable"}, write(reservedKey)}},
		"foreign key":          {steps: []step{write(reservedKey)}, want: accessProperty},
		"deleted role":         {steps: []step{write(poolStart), dropRole, write(poolStart)}, want: accessProperty},
	} {
		t.Run(name, func(t *testing.T) {
			g := testGenerator(0)
			var err error
			for _, s := range test.steps {
				require.NoError(t, err)
				c := testCall(t, s.method, s.request)
				if s.account != "" {
					c.account = s.account
				}
				e := g.ledger.Begin(c.String(), effectsOf(c.request()))
				err = g.checkObjects(c, e, parse(t, c.Output(), s.response), s.err)
			}
			requireViolation(t, test.want, err)
		})
	}
}

func TestCheckKeys(t *testing.T) {
	t.Parallel()
	const (
		a = "kvs{key:'!a' value:'y' create_revision:2 mod_revision:2 version:1}"
		b = "kvs{key:'!b' value:'x' create_revision:3 mod_revision:3 version:1}"
		// at3 starts a response at the revision that has created b.
		at3    = "header{revision:3}"
		lowest = "key:'!a' range_end:'!g' limit:1 sort_order:ASCEND sort_target:VALUE"
		isNew  = "compare{key:'!b' target:MOD result:GREATER mod_revision:2}"
	)
	states := map[int64]string{2: a, 3: a + b, 4: b}
	read := func(revision int64) (keyState, error) {
		return parse(t, methodNamed("Range").Output(), states[revision]).(*pb.RangeResponse).Kvs, nil
	}
	for _, test := range []struct {
		method, request, response string
		want                      checker.Property
	}{
		{method: "Range", request: lowest, response: at3 + b + "count:2 more:true"},
		{method: "Range", request: lowest, response: at3 + a + "count:2 more:true", want: resultProperty},
		{method: "Range", request: "key:'!b' serializable:true", response: "header{revision:2}"},
		{method: "Range", request: "key:'!b'", response: "header{revision:2}", want: recencyProperty},
		{method: "Put", request: "key:'!b' value:'x'", response: at3},
		{method: "Put", request: "key:'!b' value:'x' lease:1", response: at3, want: resultProperty},
		{method: "DeleteRange", request: "key:'!a'", response: "header{revision:4} deleted:1"},
		{method: "DeleteRange", request: "key:'!a'", response: at3, want: resultProperty},
		{method: "Txn", request: isNew, response: at3 + "succeeded:true"},
		{method: "Txn", request: isNew, response: at3, want: resultProperty},
		{method: "Txn", request: isNew, response: "header{revision:2}", want: comparisonProperty},
	} {
		t.Run(test.method, func(t *testing.T) {
			c := testCall(t, test.method, test.request)
			requireViolation(t, test.want, checkKeys(c, parse(t, c.Output(), test.response), 3 /* floor */, read))
		})
	}
}

func TestCheckMembers(t *testing.T) {
	t.Parallel()
	c := testCall(t, "MemberUpdate", "ID:11 peerURLs:'new'")
	c.members = []*pb.Member{{ID: 11, IsLearner: true}}
	require.NoError(t, checkMembers(c, parse(t, c.Output(), "members{ID:11 peerURLs:'new' isLearner:true}")))
	requireViolation(t, membershipProperty, checkMembers(c, parse(t, c.Output(), "members{ID:11 peerURLs:'new'}")))
	c.members = nil
	requireViolation(t, membershipProperty, checkMembers(c, parse(t, c.Output(), "")))
}

// TestAdditionsPreserveQuorum checks that three running members get at most two voting phantoms.
func TestAdditionsPreserveQuorum(t *testing.T) {
	t.Parallel()
	g := testGenerator(0)
	for phantoms, isSafe := range []bool{true, true, false} {
		c := testCall(t, "MemberAdd", "peerURLs:'new'")
		c.members = append(c.members, slices.Repeat([]*pb.Member{{PeerURLs: phantomURLs}}, phantoms)...)
		require.True(t, g.constrain(c))
		require.Equal(t, !isSafe, c.request().(*pb.MemberAddRequest).IsLearner)
		require.Equal(t, isSafe, g.isValid(c))
	}
}

func TestCheckAlarms(t *testing.T) {
	t.Parallel()
	require.NoError(t, checkAlarms([]*pb.AlarmMember{{MemberID: absentMember, Alarm: pb.AlarmType_CORRUPT}}))
	requireViolation(t, corruptionProperty, checkAlarms([]*pb.AlarmMember{{MemberID: 11, Alarm: pb.AlarmType_CORRUPT}}))
}

// absenceProperty names a check of package process.
var absenceProperty = checker.Property{Title: "deleted object used"}
