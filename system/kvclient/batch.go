package kvclient

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/internal/kv/version"
	"ordeal/internal/xslices"
)

// ErrSpansRegions indicates that a batch cannot be written atomically because its keys span several
// regions. Errors that wrap it also wrap ErrNotExecuted.
var ErrSpansRegions = errors.New("batch spans multiple regions")

// Value is the state of a key. Found is false if the key does not exist.
type Value struct {
	Value []byte
	Found bool
}

// BatchGet reads up to region.BatchKeysMax keys and returns their values in the same order, along
// with one log position per region. The keys of one region are read atomically. It returns
// ErrNotExecuted if the values in one region exceed region.BatchBytesMax.
func (c *Client) BatchGet(keys [][]byte) ([]Value, []*ordealpb.ServedAt, error) {
	if err := wrapInvalid(region.CheckBatchGet(keys)); err != nil {
		return nil, nil, fmt.Errorf("batch get: %w", err)
	}

	var positions []*ordealpb.ServedAt
	found := map[string][]byte{}
	o := c.newOp(readOp, "batch get from", keys[0])
	for rest := keys; len(rest) > 0; {
		var left [][]byte
		resp, err := o.sendToKey(rest[0], func(e *entry) wire.Call {
			// Divide the keys again for each attempt, since the region may have changed.
			get := &kvrpcpb.RawBatchGetRequest{Context: o.context(e)}
			left = nil
			for _, k := range rest {
				if region.Contains(e.region, k) {
					get.Keys = append(get.Keys, k)
				} else {
					left = append(left, k)
				}
			}
			return get
		})
		if err != nil {
			return nil, nil, err
		}
		for _, p := range resp.GetBatchGet().GetPairs() {
			found[string(p.GetKey())] = p.GetValue()
		}
		positions = append(positions, resp.GetServedAt())
		rest = left
	}

	values := make([]Value, len(keys))
	for i, k := range keys {
		values[i].Value, values[i].Found = found[string(k)]
	}
	return values, positions, nil
}

// BatchPut atomically writes up to region.BatchPairsMax pairs totaling at most
// region.BatchBytesMax. If a key is repeated, the last value wins. All keys must be in one region;
// otherwise nothing is written, and the error wraps ErrSpansRegions and names the region's range.
func (c *Client) BatchPut(pairs []*kvrpcpb.KvPair) (*ordealpb.ServedAt, error) {
	if err := wrapInvalid(region.CheckBatchPut(pairs)); err != nil {
		return nil, fmt.Errorf("batch put: %w", err)
	}
	o := c.newOp(writeOp, "batch put from", pairs[0].GetKey())
	var resp *ordealpb.Response
	refreshed := false
	err := o.run(func() *failure {
		e, f := o.locate(pairs[0].GetKey())
		if f != nil {
			return f
		}
		for _, p := range pairs {
			if region.Contains(e.region, p.GetKey()) {
				continue
			}
			err := fmt.Errorf("%w: %s is outside %s", ErrSpansRegions,
				region.FormatKey(p.GetKey()), region.Format(e.region))
			f := &failure{cause: keyNotInRegion, entry: e, err: err}
			if refreshed {
				f.cause = rejected
			}
			refreshed = true // the cache may be stale, so query PD once
			return f
		}
		resp, f = o.send(e, &kvrpcpb.RawBatchPutRequest{Context: e.context(), Pairs: pairs})
		return f
	})
	return resp.GetServedAt(), err
}

// BatchPutPart is like BatchPut, but accepts pairs that span regions. It writes the longest prefix
// of pairs that lies in one region, and returns the length of that prefix.
func (c *Client) BatchPutPart(pairs []*kvrpcpb.KvPair) (done int, err error) {
	if err := wrapInvalid(region.CheckBatchPut(pairs)); err != nil {
		return 0, fmt.Errorf("batch put: %w", err)
	}
	o := c.newOp(writeOp, "batch put from", pairs[0].GetKey())
	_, err = o.sendToKey(pairs[0].GetKey(), func(e *entry) wire.Call {
		done = prefixIn(e, pairs)
		return &kvrpcpb.RawBatchPutRequest{Context: e.context(), Pairs: pairs[:done]}
	})
	if err != nil {
		return 0, err
	}
	return done, nil
}

// DeleteRange deletes the keys in [start, end); an empty start or end means no bound. The deletion
// as a whole is not atomic: each region deletes its part atomically, in key order. The result done
// reports the progress: all keys in [start, done) were deleted. If err is nil, that is the whole
// range.
//
// ErrOutcomeUnknown means that the deletion is incomplete or indeterminate: the keys before done
// were deleted, and later keys may or may not have been. ErrNotExecuted means that no key was
// deleted.
func (c *Client) DeleteRange(start, end []byte) (done []byte, positions []*ordealpb.ServedAt, err error) {
	if err := wrapInvalid(region.CheckRange(start, end)); err != nil {
		return nil, nil, fmt.Errorf("delete range: %w", err)
	}
	o := c.newOp(writeOp, "delete range from", start)
	for cursor, last := start, false; !last; {
		var to []byte
		resp, err := o.sendToKey(cursor, func(e *entry) wire.Call {
			to, last = clampEnd(end, e.region.GetEndKey())
			return &kvrpcpb.RawDeleteRangeRequest{Context: e.context(), StartKey: cursor, EndKey: to}
		})
		// Earlier regions have deleted their keys, so the operation as a whole had an effect.
		if errors.Is(err, ErrNotExecuted) && !bytes.Equal(cursor, start) {
			return cursor, positions, fmt.Errorf("%w: only keys before %s were deleted: %v", ErrOutcomeUnknown,
				region.FormatKey(cursor), err)
		}
		if err != nil {
			return cursor, positions, err
		}
		positions = append(positions, resp.GetServedAt())
		cursor = to
		done = to
		if c.opts.TimeoutPerRegion {
			o.deadline = c.deadline()
		}
	}
	return done, positions, nil
}

// PutMissingPart is like BatchPutPart, but leaves the keys that exist as they are. After an error,
// done counts the pairs of the last attempt. It needs the port for nodes.
func (c *Client) PutMissingPart(pairs []*kvrpcpb.KvPair) (done int, err error) {
	if err := wrapInvalid(region.CheckBatchPut(pairs)); err != nil {
		return 0, fmt.Errorf("put missing: %w", err)
	}
	o := c.newOp(writeOp, "put missing from", pairs[0].GetKey())
	_, err = o.sendToKey(pairs[0].GetKey(), func(e *entry) wire.Call {
		done = prefixIn(e, pairs)
		put := &ordealpb.PutMissingRequest{Pairs: xslices.Map(pairs[:done], func(p *kvrpcpb.KvPair) *ordealpb.KeyValue {
			return &ordealpb.KeyValue{Key: p.GetKey(), Value: p.GetValue()}
		})}
		return wire.Wrap(&ordealpb.AdminRequest{Context: e.context()}, put)
	})
	if _, isRejected := errors.AsType[rejection](err); isRejected && c.mayLackPutMissing() {
		// Every build can swap one key at a time.
		done = 1
		_, _, _, _, err = c.CompareAndSwap(pairs[0].GetKey(), nil, true /* expectAbsent */, pairs[0].GetValue())
	}
	return done, err
}

// mayLackPutMissing reports whether PD confirms a cluster version that admits builds without
// PutMissingRequest. Some builds of version 5 lack that request.
func (c *Client) mayLackPutMissing() bool {
	versions, err := c.Versions()
	return err == nil && version.Version(versions.GetCluster().GetVersion()) < version.V6
}

// prefixIn returns the length of the longest prefix of pairs that lies in the region of e.
func prefixIn(e *entry, pairs []*kvrpcpb.KvPair) int {
	isOutside := func(p *kvrpcpb.KvPair) bool { return !region.Contains(e.region, p.GetKey()) }
	if i := slices.IndexFunc(pairs, isOutside); i >= 0 {
		return i
	}
	return len(pairs)
}
