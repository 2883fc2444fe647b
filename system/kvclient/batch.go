package kvclient

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"ordeal/internal/proto/kvrpcpb"
	"ordeal/internal/proto/ordealpb"
	"ordeal/internal/proto/region"
	"ordeal/internal/proto/wire"
)

// ErrSpansRegions: the pairs of a batch to write do not lie in one region, so they cannot be written together. It comes
// with ErrNotExecuted.
var ErrSpansRegions = errors.New("the batch lies in more than one region")

// Value is what a key holds; Found is false for an absent key.
type Value struct {
	Value []byte
	Found bool
}

// BatchGet reads up to region.BatchKeysMax keys and returns what they hold, in their order. The keys of one region are
// read at one moment. There is one log position for each region. It ends with ErrNotExecuted if what the keys of one
// region hold is more than region.BatchBytesMax.
func (c *Client) BatchGet(keys [][]byte) ([]Value, []*ordealpb.ServedAt, error) {
	if err := invalid(region.CheckBatchGet(keys)); err != nil {
		return nil, nil, fmt.Errorf("batch get: %w", err)
	}
	var positions []*ordealpb.ServedAt
	found := map[string][]byte{}
	o := c.begin(read, "batch get from", keys[0])
	for rest := keys; len(rest) > 0; {
		var left [][]byte
		resp, err := o.atKey(rest[0], func(e *entry) wire.Call {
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

// BatchPut writes all pairs, up to region.BatchKeysMax and region.BatchBytesMax, at one moment, or none; of two with
// the same key the later one counts. They must lie in one region: else nothing is written, and the error, which is
// ErrSpansRegions, names the border.
func (c *Client) BatchPut(pairs []*kvrpcpb.KvPair) (*ordealpb.ServedAt, error) {
	if err := invalid(region.CheckBatchPut(pairs)); err != nil {
		return nil, fmt.Errorf("batch put: %w", err)
	}
	o := c.begin(write, "batch put from", pairs[0].GetKey())
	var resp *ordealpb.Response
	looked := false
	err := o.run(func() *failure {
		e, f := o.locate(pairs[0].GetKey())
		if f != nil {
			return f
		}
		for _, p := range pairs {
			if region.Contains(e.region, p.GetKey()) {
				continue
			}
			f := &failure{cause: keyNotInRegion, entry: e, err: fmt.Errorf("%w: %s lies outside of %s", ErrSpansRegions,
				region.FormatKey(p.GetKey()), region.Format(e.region))}
			if looked {
				f.cause = rejected
			}
			looked = true // the cache may be out of date, so ask PD once
			return f
		}
		resp, f = o.ask(e, &kvrpcpb.RawBatchPutRequest{Context: e.context(), Pairs: pairs})
		return f
	})
	return resp.GetServedAt(), err
}

// BatchPutPart is BatchPut for pairs that may lie in several regions: it writes the first ones, as far as they lie in the
// region of the first, and returns how many that were.
func (c *Client) BatchPutPart(pairs []*kvrpcpb.KvPair) (done int, err error) {
	if err := invalid(region.CheckBatchPut(pairs)); err != nil {
		return 0, fmt.Errorf("batch put: %w", err)
	}
	o := c.begin(write, "batch put from", pairs[0].GetKey())
	_, err = o.atKey(pairs[0].GetKey(), func(e *entry) wire.Call {
		done = slices.IndexFunc(pairs, func(p *kvrpcpb.KvPair) bool { return !region.Contains(e.region, p.GetKey()) })
		if done < 0 {
			done = len(pairs)
		}
		return &kvrpcpb.RawBatchPutRequest{Context: e.context(), Pairs: pairs[:done]}
	})
	if err != nil {
		return 0, err
	}
	return done, nil
}

// DeleteRange deletes the keys of [start, end); an empty start is the beginning of the key space and an empty end its
// end. Each region deletes its part at one moment, one after the other in the order of keys: it is a sequence of
// deletions. done is how far it came: all keys of [start, done) were deleted. Without an error that is everything.
//
// ErrOutcomeUnknown means that some keys at or behind done may have been deleted, or that nothing happened to those,
// but some in front of done are gone. ErrNotExecuted means that no key was deleted.
func (c *Client) DeleteRange(start, end []byte) (done []byte, positions []*ordealpb.ServedAt, err error) {
	if err := invalid(region.CheckRange(start, end)); err != nil {
		return nil, nil, fmt.Errorf("delete range: %w", err)
	}
	o := c.begin(write, "delete range from", start)
	for cursor, last := start, false; !last; {
		var to []byte
		resp, err := o.atKey(cursor, func(e *entry) wire.Call {
			to, last = clip(end, e.region.GetEndKey())
			return &kvrpcpb.RawDeleteRangeRequest{Context: e.context(), StartKey: cursor, EndKey: to}
		})
		if errors.Is(err, ErrNotExecuted) && !bytes.Equal(cursor, start) {
			return cursor, positions, fmt.Errorf("%w: only keys in front of %s were deleted: %v", ErrOutcomeUnknown,
				region.FormatKey(cursor), err)
		}
		if err != nil {
			return cursor, positions, err
		}
		positions = append(positions, resp.GetServedAt())
		cursor, done = to, to
	}
	return done, positions, nil
}
