package etcd

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"ordeal/internal/apigen"
	"ordeal/internal/xrand"
	"ordeal/servers"
)

// Generated calls write only keys from poolStart to poolEnd, which sort before the keys and ranges
// of all workloads.
const (
	poolStart = "!a"
	poolEnd   = "!g"
	// reservedKey is the last key. No generated role ever gets a permission for it.
	reservedKey = "!f"
)

// The objects of generated calls. No workload uses them.
var (
	keyPool      = []string{poolStart, "!b", "!c", "!d", "!e", reservedKey}
	userPool     = []string{guest, "visitor"}
	rolePool     = []string{guest, "reader"}
	passwordPool = []string{password, "other"}
	// leasePool has leases that never expire, so that their absence can be checked, and shortLease.
	leasePool = []int64{1, math.MaxInt64, shortLease}
)

const (
	// shortLease is the ID of the lease that expires within a run.
	shortLease = 2
	// absentMember is an ID that no member has.
	absentMember = 1
	// streamRequestsMax is the maximum number of requests on a generated watch stream.
	streamRequestsMax = 6
	// revisionDistanceLog is the base 2 logarithm of the longest distance to a past revision.
	revisionDistanceLog = 8
	// One request in limitOdds approaches or exceeds a limit of the server.
	limitOdds = 16
	// A large value has from largeValueMin to largeValueMax bytes, which surround the request sizes
	// that ordeal.yaml allows.
	largeValueMin = 1 << 10
	largeValueMax = 64 << 10
	// txnOpsMax is the default of --max-txn-ops.
	txnOpsMax = 128
)

// pools returns the values of all fields other than enums and flags. A test fails if a field has no
// pool. The functions require g.mu.
func (g *generator) pools() []apigen.Pool {
	texts := func(all ...string) func() any {
		return func() any { return []byte(xrand.Pick(g.rand, all...)) }
	}
	numbers := func(all ...int64) func() any {
		return func() any { return uint64(xrand.Pick(g.rand, all...)) }
	}
	// seldom usually leaves a field empty, because it tends to make a request fail or match nothing.
	seldom := func(draw func() any) func() any {
		return func() any { return xrand.Pick[any](g.rand, draw(), uint64(0), uint64(0)) }
	}
	const permission = `(Permission|AuthRoleRevokePermissionRequest)`
	return []apigen.Pool{
		apigen.Always(`compare|success|failure|request_\w+|\w+_request|perm|action|alarm`, nil),
		apigen.Optional(`options`, nil),
		apigen.Optional(`ignore_\w+|\w+_only|serializable|no_password`, func() any {
			return xrand.OneIn(g.rand, rareOdds)
		}),
		apigen.Always(`isLearner`, func() any { return xrand.OneIn(g.rand, 3) }),

		apigen.Always(permission+`\.key`, texts(keyPool[:2]...)),
		apigen.Always(permission+`\.range_end`, texts("", reservedKey)),
		apigen.Always(`key`, texts(keyPool...)),
		apigen.Optional(`RangeRequest\.range_end`, texts("!c", reservedKey, poolEnd, poolEnd, string(bound("")))),
		apigen.Optional(`range_end`, texts("", "!c", reservedKey, poolEnd)),
		apigen.Always(`value`, texts("", "x", "y", "z")),
		apigen.Always(`CompactionRequest\.revision|Compare\.\w+_revision`, g.drawRevision),
		apigen.Optional(`(\w+_)?revision`, seldom(g.drawRevision)),
		apigen.Optional(`limit`, numbers(1, 2, 3, 20, math.MaxInt64)),
		apigen.Optional(`Compare\.version|watch_id|TTL`, numbers(0, 1, 2, 3)),

		apigen.Always(`Lease\w+\.ID`, numbers(leasePool...)),
		apigen.Optional(`lease`, seldom(numbers(leasePool...))),

		apigen.Always(`Member\w+\.ID|targetID`, g.drawMember),
		apigen.Always(`peerURLs`, texts(phantomURLs...)),
		// The ID distinguishes generated alarms from those that etcd raises.
		apigen.Always(`AlarmRequest\.memberID`, numbers(absentMember)),
		apigen.Always(`DowngradeRequest\.version`, texts("3.0", "4.0.0", "latest")),

		apigen.Always(`role|AuthRole\w+\.name`, texts(rolePool...)),
		apigen.Always(`user|Auth\w+\.name`, texts(userPool...)),
		apigen.Always(`password`, texts(passwordPool...)),
		// Not generated: the server computes this field from the password.
		apigen.Always(`hashedPassword`, texts("")),
	}
}

// drawRevision returns a revision near the latest one. It may be compacted or in the future.
func (g *generator) drawRevision() any {
	distance := g.rand.Int64N(1 << g.rand.IntN(revisionDistanceLog+1))
	past := max(1, g.revision-distance)
	return uint64(xrand.Pick(g.rand, past, past, past, g.revision+1+distance))
}

// constrain adjusts the fields that cannot be chosen independently, and records what Restore must
// undo. It reports whether the call may be made. g.mu must be held.
func (g *generator) constrain(c *call) bool {
	switch r := c.request().(type) {
	case *pb.RangeRequest:
		if c.IsStreamingServer() && !xrand.OneIn(g.rand, rareOdds) {
			// RangeStream supports neither sorting nor filters.
			r.SortOrder = pb.RangeRequest_NONE
			r.MinModRevision, r.MaxModRevision = 0, 0
			r.MinCreateRevision, r.MaxCreateRevision = 0, 0
		}
	case *pb.PutRequest:
		if xrand.OneIn(g.rand, limitOdds) {
			r.Value = bytes.Repeat([]byte("v"), largeValueMin+g.rand.IntN(largeValueMax-largeValueMin))
		}
		g.constrainPut(r)
	case *pb.TxnRequest:
		g.constrainTxn(r)
		if g.comparesOnly && xrand.OneIn(g.rand, 2) {
			r.Success = nil
			r.Failure = nil
		}
		if len(r.Compare) > 0 && xrand.OneIn(g.rand, limitOdds) {
			r.Compare = slices.Repeat(r.Compare[:1], txnOpsMax+g.rand.IntN(2))
		}
		return g.comparesOnly || len(r.Success)+len(r.Failure) > 0
	case *pb.LeaseGrantRequest:
		if xrand.OneIn(g.rand, limitOdds) {
			r.TTL = math.MaxInt64
		} else if r.ID != shortLease {
			r.TTL = lastingTTL
		}
	case *pb.AlarmRequest:
		g.leftovers.alarms = g.leftovers.alarms || c.raisesAlarm()
	case *pb.DowngradeRequest:
		g.constrainDowngrade(c, r)
	default:
		return g.constrainMembers(c)
	}
	return true
}

// constrainPut usually clears the fields that the request tells the server to ignore.
func (g *generator) constrainPut(r *pb.PutRequest) {
	if xrand.OneIn(g.rand, limitOdds) {
		return
	}
	if r.IgnoreValue {
		r.Value = nil
	}
	if r.IgnoreLease {
		r.Lease = 0
	}
}

// constrainTxn makes a transaction likely to be accepted. It gives each comparison the target that
// belongs to its operand, and shortens most branches, which must not write a key twice.
func (g *generator) constrainTxn(r *pb.TxnRequest) {
	for _, compare := range r.Compare {
		m := compare.ProtoReflect()
		operands := m.Descriptor().Oneofs().Get(0)
		if operand := m.WhichOneof(operands); operand != nil {
			// Operands and targets are declared in the same order.
			compare.Target = pb.Compare_CompareTarget(operand.Index() - operands.Fields().Get(0).Index())
		}
	}
	r.Compare = r.Compare[:min(len(r.Compare), 1+g.rand.IntN(2))]
	r.Success = g.constrainBranch(r.Success)
	r.Failure = g.constrainBranch(r.Failure)
}

// constrainBranch returns the first few usable operations of a transaction's branch, and adjusts
// them so that the server is likely to accept them.
func (g *generator) constrainBranch(ops []*pb.RequestOp) []*pb.RequestOp {
	// At its maximum depth, package apigen leaves messages empty.
	ops = slices.DeleteFunc(ops, func(op *pb.RequestOp) bool { return len(keysOf(op)) == 0 })
	ops = ops[:min(len(ops), 1+g.rand.IntN(3))]
	for _, op := range ops {
		if put := op.GetRequestPut(); put != nil {
			g.constrainPut(put)
		}
		if nested := op.GetRequestTxn(); nested != nil {
			g.constrainTxn(nested)
		}
	}
	return ops
}

// constrainDowngrade usually chooses the only version that etcd accepts: the previous minor one.
// While a downgrade is enabled, members are meant to restart with that version. It is therefore
// enabled only while none restarts, and only from 3.6 on, where members report a storage version.
func (g *generator) constrainDowngrade(c *call, r *pb.DowngradeRequest) {
	var major, minor int
	_, err := fmt.Sscanf(c.status.GetVersion(), "%d.%d", &major, &minor)
	isDown := func(n *servers.Node) bool { return !n.Up() }
	mayEnable := c.Quiet && c.status.GetStorageVersion() != "" && !slices.ContainsFunc(g.stores, isDown)
	enables := r.Action == pb.DowngradeRequest_ENABLE
	if err != nil || xrand.OneIn(g.rand, rareOdds) || (enables && !mayEnable) {
		return // the request keeps its generated version, which the server rejects
	}
	r.Version = fmt.Sprintf("%d.%d", major, minor-1)
	g.leftovers.downgrade = g.leftovers.downgrade || enables
}
