package server

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/secure"
	"ordeal/system/tikvrpc"
	"ordeal/world"
)

// A client gets past a lock with KvCheckTxnStatus and KvResolveLock. Those calls take the client's
// word for the expiry of a lock and for the outcome of its transaction, so the role read may not
// make them. The server makes them instead, with its own client, and repeats the read. A reader
// never sees a lock.

// passedLocksMax is the maximum number of locks that are handled between two attempts of a read.
const passedLocksMax = 256

// snapshotRead is a get, a batch get or a scan of the transactional API.
type snapshotRead interface {
	wire.Call
	GetVersion() uint64
}

// starterFor returns the function that starts the calls of a stream's client. A call that its role does not
// allow is rejected by itself, so that the stream can continue.
func (s *store) starterFor(client context.Context) tikvrpc.Starter {
	role := roleOf(client)
	return func(ctx context.Context, req wire.Call, callback func(proto.Message)) {
		if err := checkRole(role, requiredRole(req)); err != nil {
			callback(wire.Reject(req, nil, status.Convert(err).Message()))
		} else if read, ok := req.(snapshotRead); ok && role < secure.Write {
			s.readPastLocks(ctx, read, time.Now().Add(tikvrpc.CallTimeout), callback)
		} else {
			s.rpc.Start(ctx, req, callback)
		}
	}
}

// readPastLocks repeats a read until no lock blocks it. After the deadline, it responds with
// ServerIsBusy, which clients retry.
func (s *store) readPastLocks(ctx context.Context, req snapshotRead, deadline time.Time, callback func(proto.Message)) {
	s.rpc.Start(ctx, req, func(resp proto.Message) {
		locks := blockingLocks(resp)
		if len(locks) == 0 {
			callback(resp)
			return
		}
		callOf(ctx).response.release()
		go func() {
			bypassed, err := s.passLocks(ctx, locks, req.GetVersion(), deadline)
			if err != nil {
				reason := fmt.Sprintf("key %s is locked by transaction %d: %v",
					region.FormatKey(locks[0].GetKey()), locks[0].GetLockVersion(), err)
				callback(wire.Reject(req, region.ServerIsBusy(reason), ""))
				return
			}
			next := proto.CloneOf(req)
			next.GetContext().ResolvedLocks = append(next.GetContext().ResolvedLocks, bypassed...)
			s.readPastLocks(ctx, next, deadline, callback)
		}()
	})
}

// blockingLocks returns up to passedLocksMax of the locks in the response to a snapshotRead.
func blockingLocks(resp proto.Message) (locks []*kvrpcpb.LockInfo) {
	add := func(keyErr *kvrpcpb.KeyError) {
		if keyErr.GetLocked() != nil && len(locks) < passedLocksMax {
			locks = append(locks, keyErr.GetLocked())
		}
	}
	switch r := resp.(type) {
	case *kvrpcpb.GetResponse:
		add(r.GetError())
	case interface{ GetPairs() []*kvrpcpb.KvPair }:
		for _, pair := range r.GetPairs() {
			add(pair.GetError())
		}
	}
	return locks
}

// passLocks runs kvclient.Client.PassLocks until the deadline.
func (s *store) passLocks(
	ctx context.Context, locks []*kvrpcpb.LockInfo, readTS uint64, deadline time.Time,
) ([]uint64, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	var bypassed []uint64
	_, err := s.resolver.run(ctx, func(p world.Proc) (_ *ordealpb.PDResponse, err error) {
		bypassed, err = s.resolver.newKVClient(p).PassLocks(locks, readTS)
		return nil, err
	})
	if err != nil {
		return nil, err // the proc may still be running
	}
	return bypassed, nil
}
