package etcd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"ordeal/checker"
	"ordeal/servers"
)

// The properties of leases, users and roles.
var (
	renewalProperty = checker.Property{
		Title: "revoked lease renewed",
		Text:  "No renewal succeeds if the end of its lease was known before the renewal began.",
	}
	accessProperty = checker.Property{
		Title: "access without permission",
		Text:  "While authentication is enabled, a call succeeds only if its user has the permission.",
	}
)

// claim abbreviates the name of a type that this file uses throughout.
type claim = servers.Claim

// The formats of the names of objects.
const (
	leaseObject    = "lease %d"
	userObject     = "user %s"
	roleObject     = "role %s"
	grantObject    = "grant to user %s of role %s"
	passwordObject = "login of user %s with password %s"
)

// exists returns the claim that an object exists.
func exists(format string, args ...any) claim {
	return claim{Object: fmt.Sprintf(format, args...), Exists: true}
}

// absent returns the claim that an object does not exist.
func absent(format string, args ...any) claim { return exists(format, args...).Not() }

// authEnabled is the claim that authentication is enabled.
var authEnabled = exists("authentication")

// exactly returns the claims that only the listed names of a pool exist. Each name is the last
// argument of the format, after args.
func exactly(listed, pool []string, format string, args ...any) (claims []claim) {
	for _, name := range pool {
		object := fmt.Sprintf(format, append(args, name)...)
		claims = append(claims, claim{Object: object, Exists: slices.Contains(listed, name)})
	}
	return claims
}

// initialClaims describes the state after Setup.
func initialClaims(auth bool) []claim {
	var guests []string
	if auth {
		guests = []string{guest}
	}
	claims := slices.Concat(
		[]claim{{Object: authEnabled.Object, Exists: auth}},
		exactly(guests, userPool, userObject),
		exactly(guests, rolePool, roleObject),
		exactly(guests, rolePool, grantObject, guest),
	)
	for _, id := range leasePool {
		claims = append(claims, absent(leaseObject, id))
	}
	return claims
}

// requirementsOf returns the claims without which a request cannot succeed.
func requirementsOf(request proto.Message) []claim {
	switch r := request.(type) {
	case *pb.PutRequest:
		if r.Lease != 0 {
			return []claim{exists(leaseObject, r.Lease)}
		}
	case *pb.LeaseGrantRequest:
		return []claim{absent(leaseObject, r.ID)}
	case *pb.LeaseRevokeRequest:
		return []claim{exists(leaseObject, r.ID)}
	case *pb.AuthenticateRequest:
		return []claim{authEnabled, exists(userObject, r.Name), exists(passwordObject, r.Name, r.Password)}
	case *pb.AuthUserAddRequest:
		return []claim{absent(userObject, r.Name)}
	case *pb.AuthUserGetRequest, *pb.AuthUserDeleteRequest, *pb.AuthUserChangePasswordRequest:
		return []claim{exists(userObject, r.(interface{ GetName() string }).GetName())}
	case *pb.AuthUserGrantRoleRequest:
		return []claim{exists(userObject, r.User), exists(roleObject, r.Role)}
	case *pb.AuthUserRevokeRoleRequest:
		return []claim{exists(userObject, r.Name), exists(grantObject, r.Name, r.Role)}
	case *pb.AuthRoleAddRequest:
		return []claim{absent(roleObject, r.Name)}
	case *pb.AuthRoleGrantPermissionRequest:
		return []claim{exists(roleObject, r.Name)}
	case *pb.AuthRoleGetRequest, *pb.AuthRoleDeleteRequest, *pb.AuthRoleRevokePermissionRequest:
		return []claim{exists(roleObject, r.(interface{ GetRole() string }).GetRole())}
	}
	return nil
}

// effectsOf returns the claims that a successful request makes true. If the result has both a claim
// and its opposite, either may hold.
func effectsOf(request proto.Message) (claims []claim) {
	switch r := request.(type) {
	case *pb.LeaseGrantRequest:
		return []claim{exists(leaseObject, r.ID)}
	case *pb.LeaseRevokeRequest:
		return []claim{absent(leaseObject, r.ID)}
	case *pb.AuthEnableRequest:
		return []claim{authEnabled}
	case *pb.AuthDisableRequest:
		return []claim{authEnabled.Not()}
	case *pb.AuthUserAddRequest:
		passwords := []string{r.Password}
		if r.Options.GetNoPassword() {
			passwords = nil
		}
		return slices.Concat(
			[]claim{exists(userObject, r.Name)},
			exactly(passwords, passwordPool, passwordObject, r.Name),
			exactly(nil, rolePool, grantObject, r.Name),
		)
	case *pb.AuthUserChangePasswordRequest:
		// A user who was created without a password does not get one.
		return append(exactly(nil, passwordPool, passwordObject, r.Name), exists(passwordObject, r.Name, r.Password))
	case *pb.AuthUserDeleteRequest:
		return append(exactly(nil, rolePool, grantObject, r.Name), absent(userObject, r.Name))
	case *pb.AuthUserGrantRoleRequest:
		return []claim{exists(grantObject, r.User, r.Role)}
	case *pb.AuthUserRevokeRoleRequest:
		return []claim{absent(grantObject, r.Name, r.Role)}
	case *pb.AuthRoleAddRequest:
		return []claim{exists(roleObject, r.Name)}
	case *pb.AuthRoleDeleteRequest:
		for _, name := range userPool {
			claims = append(claims, absent(grantObject, name, r.Role))
		}
		return append(claims, absent(roleObject, r.Role))
	}
	return nil
}

// listedIn returns the claims of a linearizable response that lists objects. LeaseLeases and
// LeaseTimeToLive read a member's local state, so only the views check them.
func listedIn(request, response proto.Message) []claim {
	switch r := response.(type) {
	case *pb.AuthStatusResponse:
		return []claim{{Object: authEnabled.Object, Exists: r.Enabled}}
	case *pb.AuthUserListResponse:
		return exactly(r.Users, userPool, userObject)
	case *pb.AuthRoleListResponse:
		return exactly(r.Roles, rolePool, roleObject)
	case *pb.AuthUserGetResponse:
		return exactly(r.Roles, rolePool, grantObject, request.(*pb.AuthUserGetRequest).Name)
	}
	return nil
}

// unmetRequirements maps a rejection to the kind of object whose requirement it denies.
var unmetRequirements = map[string]string{
	"requested lease not found":       "lease ",
	"lease already exists":            "lease ",
	"user name not found":             "user ",
	"user name already exists":        "user ",
	"role name not found":             "role ",
	"role name already exists":        "role ",
	"role is not granted to the user": "grant ",
}

// deniedBy returns the claims that follow from the rejection of a call.
func deniedBy(c *call, err error) (claims []claim) {
	reason, _ := errors.AsType[rejection](err)
	kind, ok := unmetRequirements[string(reason)]
	if !ok || c.account != root { // the user who was not found may be the caller
		return nil
	}
	for _, required := range requirementsOf(c.request()) {
		if strings.HasPrefix(required.Object, kind) {
			claims = append(claims, required.Not())
		}
	}
	return claims
}

// checkObjects records the outcome of a call in the ledger, and returns a *checker.Violation if it
// contradicts earlier calls.
func (g *generator) checkObjects(c *call, e *servers.LedgerEntry, response proto.Message, err error) error {
	var observed []claim
	if err == nil {
		observed = append(requirementsOf(c.request()), listedIn(c.request(), response)...)
		e.Term = headerOf(response).GetRaftTerm()
	} else {
		observed = deniedBy(c, err)
	}
	if contradiction := g.ledger.End(e, err, observed); contradiction != nil {
		return contradiction
	}
	if err != nil {
		return nil
	}
	if renewal, ok := response.(*pb.LeaseKeepAliveResponse); ok {
		return g.checkRenewal(c, e, renewal)
	}
	return g.checkAccess(c, e)
}

// checkRenewal checks a keep-alive. It does not pass through Raft, so it is no witness for other
// calls, and a deposed leader cannot know a lease from a later term.
func (g *generator) checkRenewal(c *call, e *servers.LedgerEntry, r *pb.LeaseKeepAliveResponse) error {
	seen := exists(leaseObject, r.ID)
	seen.Exists = r.TTL > 0
	witness := g.ledger.Refute(e, seen)
	switch {
	case witness == nil:
		return nil
	case seen.Exists:
		return renewalProperty.Violation("%v renewed a lease that was absent after %s", c, witness.Description)
	case witness.Term == 0 || e.Term < witness.Term:
		return nil
	}
	return witness.Contradiction(e, seen)
}

// checkAccess checks that the user of a successful call may have had the permission for it.
func (g *generator) checkAccess(c *call, e *servers.LedgerEntry) error {
	if c.account == root || g.ledger.Refute(e, authEnabled.Not()) == nil {
		return nil
	}
	if c.Parent().Name() == "Auth" && !c.isReadOnly() {
		return accessProperty.Violation("%v succeeded without the root role", c)
	}
	op := operationOf(c.request())
	keys := keysOf(op)
	if len(keys) == 0 || isSerializable(op) || isComparisonOnly(op) {
		return nil // a local read may use outdated permissions
	}
	mayHave := func(role string) bool { return g.ledger.Refute(e, exists(grantObject, c.account, role)) == nil }
	if slices.Contains(keys, reservedKey) || !slices.ContainsFunc(rolePool, mayHave) {
		return accessProperty.Violation("%v succeeded, although no role of the user grants its keys", c)
	}
	return nil
}
