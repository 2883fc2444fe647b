package etcd

import (
	"context"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"ordeal/servers"
	"ordeal/servers/adapters/internal/grpcdial"
)

// The accounts that Setup creates. Each has a role of the same name. Workloads run as user, whose
// role grants all keys, and administrative calls as root.
const (
	// root must exist, with the role of that name, before etcd enables authentication.
	root = "root"
	user = "ordeal"
	// guest may use some of the generated keys. Generated calls use and change this account.
	guest = "guest"
)

// password is the password of these accounts.
const password = "ordeal"

// loginFailed starts the error of a call that the member has refused for lack of a valid token, if
// the login has then failed too. The call has had no effect.
const loginFailed = "login failed: "

// authDisabled is the error of a login after a generated call has disabled authentication.
const authDisabled = "etcdserver: authentication is not enabled"

var (
	// userMethods matches the calls that need no root role.
	userMethods = regexp.MustCompile(`/(Range|Put|DeleteRange|Txn|Watch|Lease(Grant|Revoke|KeepAlive)|Lock|Unlock)$`)
	// needsLogin matches the errors with which a member refuses a missing or outdated token.
	needsLogin = regexp.MustCompile(
		`(etcdserver|auth): (user name is empty|invalid auth token|revision of auth store is old)$`,
	)
	// tokens holds the last token for each member and account. Clients share it, because a login
	// needs a quorum and each administrative call has a new client.
	tokens sync.Map
)

// accountKey is the key of the context value that withAccount sets.
type accountKey struct{}

// withAccount returns a context whose calls all use the given account.
func withAccount(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, accountKey{}, name)
}

// Setup implements servers.Setup. If the option auth is set, it creates the accounts and enables
// authentication.
func (c *client) Setup(ctx context.Context, _ *servers.Node) (err error) {
	if !c.auth {
		return nil
	}
	tokens.Clear() // an earlier run may have had the same addresses
	auth := pb.NewAuthClient(c.connection())
	// do keeps the first error. Setup may be repeated, so an existing user or role is not an error.
	do := func(_ any, failure error) {
		if err == nil && failure != nil && !strings.Contains(failure.Error(), "already exists") {
			err = failure
		}
	}
	for _, name := range []string{root, user, guest} {
		do(auth.UserAdd(ctx, &pb.AuthUserAddRequest{Name: name, Password: password}))
		do(auth.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: name}))
		do(auth.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: name, Role: name}))
	}
	all := &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: bound(""), RangeEnd: bound("")}
	do(auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: user, Perm: all}))
	some := &authpb.Permission{PermType: all.PermType, Key: bound(poolStart), RangeEnd: bound(reservedKey)}
	do(auth.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: guest, Perm: some}))
	do(auth.AuthEnable(ctx, &pb.AuthEnableRequest{}))
	return err
}

// withToken calls f with the token for the method. If the member refuses the token, as it does
// after a restart, the call has had no effect, and withToken logs in and calls f once more.
//
// Unless ctx has an account, it is user for the methods in userMethods, and otherwise root. If the
// login fails, the message of the error starts with loginFailed.
func withToken(ctx context.Context, conn *grpc.ClientConn, method string, f func(context.Context) error) error {
	name := root
	if chosen, ok := ctx.Value(accountKey{}).(string); ok {
		name = chosen
	} else if userMethods.MatchString(method) {
		name = user
	}
	tokenKey := conn.Target() + name
	attempt := func() error {
		if token, ok := tokens.Load(tokenKey); ok {
			return f(metadata.AppendToOutgoingContext(ctx, "token", token.(string)))
		}
		return f(ctx)
	}
	err := attempt()
	if !needsLogin.MatchString(status.Convert(err).Message()) {
		return err
	}

	credentials := &pb.AuthenticateRequest{Name: name, Password: password}
	login, loginErr := pb.NewAuthClient(conn).Authenticate(ctx, credentials, direct{})
	if status.Convert(loginErr).Message() == authDisabled {
		tokens.Delete(tokenKey) // older versions refuse any token in that state
		return attempt()
	}
	if loginErr != nil {
		return status.Errorf(status.Code(loginErr), loginFailed+"%s", status.Convert(loginErr).Message())
	}
	tokens.Store(tokenKey, login.Token)
	return attempt()
}

// direct is the option of a call that the interceptors leave unchanged. It marks the login and the
// token probe, which the interceptors make themselves and must not intercept again.
type direct struct{ grpc.EmptyCallOption }

// dialMember returns a new connection to the member, which logs in if necessary.
func dialMember(c *client, options ...grpc.DialOption) *grpc.ClientConn {
	unary := func(ctx context.Context, method string, in, out any, conn *grpc.ClientConn,
		invoke grpc.UnaryInvoker, opts ...grpc.CallOption,
	) error {
		if slices.Contains(opts, grpc.CallOption(direct{})) {
			return invoke(ctx, method, in, out, conn, opts...)
		}
		return withToken(ctx, conn, method, func(ctx context.Context) error {
			return invoke(ctx, method, in, out, conn, opts...)
		})
	}

	// A stream reports an invalid token too late, so a local read tests the token first.
	stream := func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string,
		open grpc.Streamer, opts ...grpc.CallOption,
	) (s grpc.ClientStream, err error) {
		err = withToken(ctx, conn, method, func(ctx context.Context) (err error) {
			probe := getOp(poolStart, true /* serializable */).GetRequestRange()
			if _, err := pb.NewKVClient(conn).Range(ctx, probe, direct{}); err != nil {
				return err
			}
			s, err = open(ctx, desc, conn, method, opts...)
			return err
		})
		return s, err
	}

	if c.auth {
		options = append(options, grpc.WithChainUnaryInterceptor(unary), grpc.WithStreamInterceptor(stream))
	}
	options = append(options, grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	return grpcdial.NewConn(c.addr, options...)
}
