package steps

import (
	"fmt"
	"math/rand/v2"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/checks"
	"ordeal/cluster/simtest/internal/state"
	clustersim "ordeal/cluster/simtest/sim"
	"ordeal/harness"
	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/system/kvclient"
	"ordeal/system/mvcc"
	"ordeal/world"
)

// Generated calls use timestamps that are centuries ahead of PD, which every store recognizes. A
// client that extrapolates timestamps with its own clock is only slightly ahead, when PD's
// timestamps advance slowly. Its reads may have any result, but the invariants must hold for all
// transactions.

const (
	// The client extrapolates a timestamp for a time from extrapolationMin to extrapolationMax.
	extrapolationMin = 25 * time.Millisecond
	extrapolationMax = 70 * time.Millisecond
	// inventorTimeout is short, so that an unavailable region does not hold up the client.
	inventorTimeout = 300 * time.Millisecond
	// timestampsPerMilli is the difference of two timestamps that are a millisecond apart.
	timestampsPerMilli = 1 << 18
)

// inventor is a client that reads at timestamps that PD has not allocated.
type inventor struct {
	p   world.Proc
	rng *rand.Rand
	cl  *kvclient.Client
	// lastRead is the latest get, batch get or scan of any client.
	lastRead event.TxnRead
}

// inventTimestamps runs an inventor until the faults end.
func inventTimestamps(tx *checks.Transactions, step *harness.StepRun) {
	v := &inventor{rng: step.Rand(0)}
	event.On(&tx.Observer.Stores.TxnRead, func(e event.TxnRead) {
		if _, hasVersion := e.Request.(interface{ GetVersion() uint64 }); hasVersion {
			v.lastRead = e
		}
	})
	step.Record(state.NewAction(state.NoVariant, 0, phrase.Format("reads at timestamps slightly ahead of PD")))
	tx.Handle.Go(cluster.ProbeNode, "invented timestamps", func(p world.Proc) {
		// The timestamps of a new leader advance at half speed for some seconds.
		if to := xrand.Pick(v.rng, tx.Cluster.PDs()...); step.Allows("transfer-leader/pd") && step.Performs(1) {
			what := phrase.Format("transfers the leadership of PD to %s", cluster.PDName(to))
			end := step.Record(state.NewAction("transfer-leader/pd", 1, what))
			end(state.ResultOf(tx.Cluster.TransferPD(p, to)))
		}
		opts := kvclient.Options{CallTimeout: inventorTimeout, OpTimeout: inventorTimeout}
		v.p, v.cl = p, tx.Cluster.ClientWith(kvclient.ProcCaller(p), opts, clustersim.Habits{})
		for ; !tx.Handle.FaultsEnded(); p.Sleep(extrapolationMin) {
			v.readAhead(fmt.Appendf(nil, "k%02x/invented", v.rng.IntN(256)))
		}
	})
}

// readAhead invents a timestamp. It then repeats the last read at that timestamp, or reads key just
// before a correct transaction writes it.
func (v *inventor) readAhead(key []byte) {
	now, err := v.cl.Timestamp()
	if err != nil {
		return
	}
	// To refuse this read, the store asks PD, and then extrapolates from almost the same time.
	v.scanAt(key, now+1000*timestampsPerMilli)
	protocol := xrand.Pick(v.rng, kvclient.OnePhase, kvclient.Async)
	txn, err := v.cl.Begin(kvclient.TxnOptions{Protocol: protocol, LockTTL: inventorTimeout})
	if err != nil {
		return
	}
	wait := xrand.Between(v.rng, extrapolationMin, extrapolationMax)
	v.p.Sleep(wait)
	ts := now + uint64(wait.Milliseconds())*timestampsPerMilli

	switch last := v.lastRead; {
	case last.Request == nil || !xrand.OneIn(v.rng, 3):
		v.scanAt(key, ts)
		_ = txn.Commit([]*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Put, Key: key}}) // any outcome is valid
	case len(mvcc.Keys(last.Request)) > 0 && xrand.OneIn(v.rng, 2):
		v.scanAt(mvcc.Keys(last.Request)[0], ts)
	default:
		_, _ = kvclient.ProcCaller(v.p).CallStore(world.Addr{Node: last.Store}, withVersion(last.Request, ts), wait)
	}
}

// scanAt reads a key at the timestamp ts, and pushes the transaction that has locked it beyond ts.
func (v *inventor) scanAt(key []byte, ts uint64) {
	_, _, _ = v.cl.Txn().At(ts).Scan(key, checks.Successor(key), 1)
}

// withVersion returns a copy of a read with the timestamp ts.
func withVersion(read proto.Message, ts uint64) wire.Call {
	m := proto.Clone(read).ProtoReflect()
	m.Set(m.Descriptor().Fields().ByName("version"), protoreflect.ValueOfUint64(ts))
	return m.Interface().(wire.Call)
}
