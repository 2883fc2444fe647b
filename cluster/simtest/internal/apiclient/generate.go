package apiclient

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/xrand"
	"ordeal/internal/xslices"
)

// candidatesMax is the maximum number of candidates for one call.
const candidatesMax = 8

// The client makes each of these choices with probability 1/N, where N is the constant.
const (
	// otherAPIOdds applies to a call of the API that the cluster does not serve.
	otherAPIOdds = 40
	// frequentOdds applies to the choice of a call from frequentCalls.
	frequentOdds = 3
	// repeatOdds applies to the repetition of an earlier write of a transaction, as by a retry.
	repeatOdds = 8
	// oversizeOdds applies to an otherwise valid prewrite that exceeds a limit on whole requests.
	oversizeOdds = 100
	// wrongOpOdds applies to an otherwise valid call with an unsupported operation in one mutation.
	wrongOpOdds = 12
)

// frequentCalls returns the calls of the transactional or the raw API that the others depend on or
// that reveal the most.
func frequentCalls(txn bool) []wire.Call {
	if txn {
		return []wire.Call{&kvrpcpb.PrewriteRequest{}, &kvrpcpb.CommitRequest{}}
	}
	return []wire.Call{&kvrpcpb.RawBatchPutRequest{}, &kvrpcpb.RawScanRequest{}}
}

// chooseKind returns the type of the next call.
func (c *Client) chooseKind() protoreflect.MessageType {
	// The library takes only raw calls. A few direct calls are for the API that the cluster does
	// not serve.
	txn := false
	if !c.library {
		otherAPI := xrand.OneIn(c.rand, otherAPIOdds)
		txn = c.env.Transactions != otherAPI
	}
	kinds := c.rawKinds
	if txn {
		kinds = c.txnKinds
	}
	kind := xrand.Pick(c.rand, kinds...).Call
	if xrand.OneIn(c.rand, frequentOdds) {
		kind = xrand.Pick(c.rand, frequentCalls(txn)...).ProtoReflect().Type()
	}
	return kind
}

// generate generates the next call. Most random calls do nothing, so it often picks the candidate
// for which the model predicts the greatest effect, or a refusal that the client has not provoked.
func (c *Client) generate() {
	if c.env.Transactions && !c.library && xrand.OneIn(c.rand, repeatOdds) {
		writes := xslices.Filter(c.executed, func(e executedCall) bool {
			return !apimodel.IsRead(e.call) && e.prediction.Effect() > 0
		})
		if len(writes) > 0 {
			earlier := xrand.Pick(c.rand, writes[len(writes)-1], xrand.Pick(c.rand, writes...))
			c.call = proto.CloneOf(earlier.call)
			return
		}
	}

	kind := c.chooseKind()
	var best wire.Call
	bestEffect := math.MinInt
	for range candidatesMax {
		c.call = kind.New().Interface().(wire.Call)
		c.gen.Fill(c.rand, c.call)
		// A valid prewrite has either no actions or one for each mutation.
		if r, ok := c.call.(*kvrpcpb.PrewriteRequest); ok && len(r.PessimisticActions) > 0 && !c.hostile {
			r.PessimisticActions = slices.Repeat(r.PessimisticActions, len(r.Mutations))[:len(r.Mutations)]
		}
		prediction := c.model.Predict(c.call, c.span(), false /* misaddressed */)
		if refusal := prediction.Refusal(); refusal != "" && !slices.Contains(c.refusals, refusal) {
			c.refusals = append(c.refusals, refusal)
			return
		}
		effect := prediction.Effect()
		if effect > bestEffect {
			best = c.call
			bestEffect = effect
		}
		// A hostile call is not meant to have an effect.
		effective := bestEffect > 0 && !apimodel.IsRead(best)
		if xrand.OneIn(c.rand, candidatesMax) || c.hostile || effective {
			break
		}
	}
	c.call = best
	if r, ok := best.(*kvrpcpb.PrewriteRequest); ok && bestEffect >= 0 && xrand.OneIn(c.rand, oversizeOdds) {
		c.oversize(r)
	}
	// A hostile call usually has several defects, of which one would hide a missing check of
	// another.
	r, hasMutations := best.(interface{ GetMutations() []*kvrpcpb.Mutation })
	if hasMutations && bestEffect > 0 && xrand.OneIn(c.rand, wrongOpOdds) {
		setWrongOp(xrand.Pick(c.rand, r.GetMutations()...))
	}
}

// setWrongOp gives a valid mutation an operation that its call does not support.
func setWrongOp(m *kvrpcpb.Mutation) {
	if m.Op == kvrpcpb.Op_PessimisticLock {
		m.Op = kvrpcpb.Op_Put
	} else {
		m.Op = kvrpcpb.Op_PessimisticLock
	}
}

// oversize gives a prewrite too many keys or too many bytes, although each key and value is valid.
func (c *Client) oversize(r *kvrpcpb.PrewriteRequest) {
	key := []byte(c.focus)
	if xrand.OneIn(c.rand, 2) {
		r.UseAsyncCommit = true
		r.Secondaries = slices.Repeat([][]byte{key}, apimodel.KeysMax+1)
		return
	}
	largest := &kvrpcpb.Mutation{Key: key, Value: make([]byte, region.MaxValueSize)}
	r.Mutations = slices.Repeat([]*kvrpcpb.Mutation{largest}, region.BatchBytesMax/region.MaxValueSize)
	r.ForUpdateTs = 0 // a pessimistic prewrite would also lack actions
}
