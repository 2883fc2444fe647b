package tinykv

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"ordeal/servers/adapters/internal/grpcdial"
	"ordeal/workloads"
)

// newConn returns a connection to address that uses this package's codec.
func newConn(address string, options ...grpc.DialOption) *grpc.ClientConn {
	return grpcdial.NewConn(address, append(options, grpc.WithDefaultCallOptions(grpc.ForceCodec(codec{})))...)
}

// connections holds the connections of one client, by address.
type connections map[string]*grpc.ClientConn

// call makes a unary call. Its error wraps workloads.ErrNoEffect if the request was not sent, and
// errors.ErrUnsupported if the server does not know the method.
//
// Unless the server's handler has returned the error, call discards the connection. The next call
// then waits neither for gRPC's backoff nor for TCP's retransmissions after a partition.
func (c connections) call(ctx context.Context, address, method string, request, response any) error {
	if c[address] == nil {
		c[address] = newConn(address)
	}
	var server grpcpeer.Peer // set only if the call has opened a stream
	err := c[address].Invoke(ctx, method, request, response, grpc.Peer(&server))
	if err == nil {
		return nil
	}
	code := status.Code(err)
	if code == codes.Unimplemented {
		return workloads.NoEffect(errors.ErrUnsupported)
	}
	if code != codes.Unknown {
		c.disconnect(address)
	}
	err = errors.New(status.Convert(err).Message())
	if server.Addr == nil {
		return workloads.NoEffect(err)
	}
	return err
}

// disconnect closes the connection to address, which must exist.
func (c connections) disconnect(address string) {
	_ = c[address].Close() // fails only if already closed
	delete(c, address)
}

// close closes all connections.
func (c connections) close() {
	for _, address := range slices.Sorted(maps.Keys(c)) {
		c.disconnect(address)
	}
}

// Students write the handlers of the raw calls. Few of them fill in the response's region error. Most
// return its text, as the error of the call or in the response. The client therefore converts all
// three forms to that text, and derives the outcome from it.

// err returns the error that the response holds, or nil.
func (r rawResponse) err() error {
	switch {
	case r.RegionError != nil:
		return errors.New(r.RegionError.text())
	case r.Error != "":
		return errors.New(r.Error)
	}
	return nil
}

// text returns the error as a store would print it, without the fields that the client ignores.
func (e regionError) text() string {
	switch {
	case e.NotLeader != nil:
		leader := e.NotLeader.Leader
		return fmt.Sprintf("not_leader:<leader:<id:%d store_id:%d > >", leader.ID, leader.Store)
	case e.RegionNotFound != nil:
		return "region_not_found:<>"
	case e.KeyNotInRegion != nil:
		return "key_not_in_region:<>"
	case e.EpochNotMatch != nil:
		return "epoch_not_match:<>"
	case e.StaleCommand != nil:
		return "stale_command:<>"
	case e.StoreNotMatch != nil:
		return "store_not_match:<>"
	}
	return fmt.Sprintf("message:%q", e.Message)
}

var (
	// misroutedPattern matches the errors for a request whose destination is out of date. A replica
	// returns them before it proposes the request, or all replicas skip the request when they apply it.
	//
	// Two errors that look alike leave the outcome unknown. A replica that is removed returns
	// region_not_found for its pending proposals, which the others may still commit. stale_command is
	// also returned for proposals that a snapshot has overtaken.
	misroutedPattern = regexp.MustCompile(
		`\b(epoch_not_match|key_not_in_region|store_not_match):|peer not found|mismatch peer id`)
	// leaderPattern captures the store of the leader that a follower names.
	leaderPattern = regexp.MustCompile(`\bleader:<id:\d+ store_id:(\d+)`)
)

// failure is the meaning of a call's error.
type failure struct {
	// noEffect is set if the request has had no effect, and never will.
	noEffect bool
	// misrouted is set if the region has changed.
	misrouted bool
	// leader is the store that the replica has named as the leader, or 0.
	leader uint64
}

// classify returns the meaning of the error of a store's call.
func classify(err error) failure {
	text := err.Error()
	f := failure{misrouted: misroutedPattern.MatchString(text)}
	f.noEffect = f.misrouted || strings.Contains(text, "not_leader:") || errors.Is(err, workloads.ErrNoEffect)
	if m := leaderPattern.FindStringSubmatch(text); m != nil {
		f.leader, _ = strconv.ParseUint(m[1], 10, 64) // no store has an ID that overflows
	}
	return f
}
