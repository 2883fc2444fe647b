package apiclient

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"ordeal/cluster"
	"ordeal/cluster/simtest/internal/apimodel"
	"ordeal/harness/calls"
	"ordeal/internal/apigen"
	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/phrase"
	"ordeal/internal/xrand"
	"ordeal/system/kvclient"
	"ordeal/workloads"
)

// This file performs generated raw calls with the methods of package kvclient. In a transactional
// cluster each call is a transaction, so the raw model applies there too.

// keyValues returns the library interface for the API that the cluster serves.
func (c *Client) keyValues() cluster.KeyValues {
	if c.env.Transactions {
		return c.cl.Txn()
	}
	return c.cl
}

// libraryCall returns the call that performs c.call with the library.
func (c *Client) libraryCall() calls.Call {
	call := c.call
	return calls.Call{
		ReadOnly: apimodel.IsRead(call),
		Describe: func() phrase.Text { return phrase.Format("calls %s through the client library", describe(call)) },
		Objects:  c.model.Predict(call, c.span(), false /* misaddressed */).Objects(),
		Do:       c.callLibrary,
	}
}

// callLibrary implements calls.Call.Do.
func (c *Client) callLibrary() (fmt.Stringer, error) {
	kv := c.keyValues()
	model := c.model
	// Garbage collection may abort the scan of an old snapshot, but must not change its result.
	_, isScan := c.call.(*kvrpcpb.RawScanRequest)
	if isScan && c.env.Transactions && xrand.OneIn(c.rand, 2) {
		// The check advances the model to the snapshot's next state, which is not the current one.
		current := c.model
		defer func() { c.model = current }()
		i := c.rand.IntN(len(c.timestamps))
		kv = c.cl.Txn().At(c.timestamps[i])
		model = c.snapshots[i]
	}

	got, err := c.libraryResponse(kv)
	prediction := model.Predict(c.call, c.span(), false /* misaddressed */)
	switch {
	case errors.Is(err, kvclient.ErrInvalid):
		return nil, c.check(prediction, got, err.Error(), false /* more */)
	case errors.Is(err, kvclient.ErrOutcomeUnknown):
		c.inaccurate = true
		return nil, err
	case err != nil:
		return nil, workloads.NoEffect(err)
	case got == nil:
		return nil, workloads.NoEffect(errors.New("the library has no such method"))
	}
	return apigen.Text{Message: got}, c.check(prediction, got, "", false /* more */)
}

// libraryResponse performs the call, and returns its result as a response. It returns nil if there
// is no method for the call.
//
// If the library performs only a part or a variant of the call, libraryResponse modifies the call
// to match, so that the model steps through the same operation.
func (c *Client) libraryResponse(kv cluster.KeyValues) (resp proto.Message, err error) {
	raw := !c.env.Transactions
	switch r := c.call.(type) {
	case *kvrpcpb.RawGetRequest:
		value, found, _, err := kv.Get(r.Key)
		return &kvrpcpb.RawGetResponse{Value: value, NotFound: !found}, err
	case *kvrpcpb.RawPutRequest:
		_, err = kv.Put(r.Key, r.Value)
		return &kvrpcpb.RawPutResponse{}, err
	case *kvrpcpb.RawDeleteRequest:
		_, err = kv.Delete(r.Key)
		return &kvrpcpb.RawDeleteResponse{}, err
	case *kvrpcpb.RawBatchPutRequest:
		done, err := kv.BatchPutPart(r.Pairs)
		if err == nil {
			r.Pairs = r.Pairs[:done]
		}
		return &kvrpcpb.RawBatchPutResponse{}, err
	case *kvrpcpb.RawDeleteRangeRequest:
		if raw { // TxnClient retries the call, so a duplicate could delete later writes
			_, _, err = kv.DeleteRange(r.StartKey, r.EndKey)
			return &kvrpcpb.RawDeleteRangeResponse{}, err
		}
	case *kvrpcpb.RawCASRequest:
		got := &kvrpcpb.RawCASResponse{}
		found := false
		r.Delete = r.Delete && raw
		if r.Delete {
			r.Value = nil
			r.PreviousNotExist = false
			got.Succeed, got.PreviousValue, found, _, err = c.cl.CompareAndDelete(r.Key, r.PreviousValue)
		} else {
			got.Succeed, got.PreviousValue, found, _, err = kv.CompareAndSwap(
				r.Key, r.PreviousValue, r.PreviousNotExist, r.Value)
		}
		got.PreviousNotExist = !found
		return got, err
	case *kvrpcpb.RawBatchGetRequest:
		return c.libraryBatchGet(r.Keys)
	case *kvrpcpb.RawScanRequest:
		r.Reverse = r.Reverse && raw
		return c.libraryScan(kv, r)
	}
	return nil, nil
}

// batchGet reads keys at once, with the API that the cluster serves.
func (c *Client) batchGet(keys [][]byte) ([]kvclient.Value, error) {
	if !c.env.Transactions {
		values, _, err := c.cl.BatchGet(keys)
		return values, err
	}
	txn, err := c.cl.Begin(kvclient.TxnOptions{})
	if err != nil {
		return nil, err
	}
	return txn.Get(keys...)
}

// libraryBatchGet performs a batch get. Like a store, it omits absent keys from the response. The
// response is not nil even if there is an error, so that the model can check a rejection.
func (c *Client) libraryBatchGet(keys [][]byte) (proto.Message, error) {
	values, err := c.batchGet(keys)
	got := &kvrpcpb.RawBatchGetResponse{}
	for i, v := range values {
		if v.Found {
			got.Pairs = append(got.Pairs, &kvrpcpb.KvPair{Key: keys[i], Value: v.Value})
		}
	}
	return got, err
}

// libraryScan performs a scan. Half of the forward scans fetch one page at a time.
func (c *Client) libraryScan(kv cluster.KeyValues, r *kvrpcpb.RawScanRequest) (_ proto.Message, err error) {
	got := &kvrpcpb.RawScanResponse{}
	limit := int(r.Limit)
	switch {
	case r.Reverse:
		got.Kvs, _, err = c.cl.ReverseScan(r.EndKey, r.StartKey, limit)
	case xrand.OneIn(c.rand, 2):
		got.Kvs, _, err = kv.Scan(r.StartKey, r.EndKey, limit)
	default:
		from := r.StartKey
		for last := false; !last && len(got.Kvs) < limit; {
			var page []*kvrpcpb.KvPair
			page, from, last, err = kv.ScanPart(from, r.EndKey, limit-len(got.Kvs))
			got.Kvs = append(got.Kvs, page...)
			if err != nil {
				return got, err
			}
		}
	}
	return got, err
}
