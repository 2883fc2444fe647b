package store

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"ordeal/internal/kv/proto/kvrpcpb"
	"ordeal/internal/kv/proto/ordealpb"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

// A region that has most of its store's load is split at a key that halves the load, so that PD can
// spread the parts. This takes three consecutive windows of LoadSplitTicks:
//
//  1. The region turns out to be hot.
//  2. The store samples the keys of its requests, and chooses the key that divides them best.
//  3. A second sample must confirm that the key leaves a good part of the load on each side.
//
// No key is confirmed if the load is on a single key, or if it moves, as with ascending keys. The
// number of splits is bounded under any load: once a store has two equally busy regions, neither
// has most of its load.
//
// Unlike in TiKV, a busy region is not split unless it dominates its store, because more busy
// regions on one store only make the batches of writes smaller. For the same reason, the split waits
// until PD finds this store short of processor time or disk, and another one with room.

const (
	// loadSamples is the number of keys in a sample.
	loadSamples = 256
	// sideDivisor requires each side of a split key to have 1/sideDivisor of the sampled load.
	sideDivisor = 4
)

// loadSampler samples the keys of the requests to the store's hot region. The zero value samples
// nothing.
type loadSampler struct {
	// region is the ID of the hot region.
	region uint64
	// version is its version. The sampling starts over if it changes.
	version uint64
	// candidate is the split key that the previous window has chosen, or nil.
	candidate []byte
	// keys is the sample of this window.
	keys [][]byte
	// weight is the total weight of the requests that the sample represents.
	weight uint64
}

// loadSplitEnabled reports whether the store splits regions by load.
func (c *Config) loadSplitEnabled() bool { return c.splitEnabled() && c.LoadSplitRequests > 0 }

// requestWeight returns the load of a request with size bytes of data: 1/LoadSplitRequests plus
// size/LoadSplitBytes, multiplied by both to make it an integer.
func (c *Config) requestWeight(size uint64) uint64 {
	return c.LoadSplitBytes + size*c.LoadSplitRequests
}

// recordFollowerLoad counts a write that a follower applies toward the load of its store. Parts
// that share their stores thus stop splitting: more parts would not relieve any store, and would
// batch fewer writes in each entry.
func (s *splits) recordFollowerLoad(p *peer, op *ordealpb.Op) {
	if s.cfg.loadSplitEnabled() && !p.group.IsLeader() {
		p.loadWeight += s.cfg.requestWeight(uint64(opSize(op)))
	}
}

// recordLoad counts a request that a leader serves, and samples one of its keys if the region is
// hot. size is the size of the data written or read.
func (s *splits) recordLoad(p *peer, body *ordealpb.Request, size uint64) {
	if !s.cfg.loadSplitEnabled() || !p.group.IsLeader() {
		return
	}
	weight := s.cfg.requestWeight(size)
	p.loadWeight += weight
	hot := &s.sampler
	if hot.region != p.region.GetId() {
		return
	}

	// Weighted reservoir sampling: the key enters a full sample with a probability of loadSamples
	// times its share of the weight so far. A hash replaces randomness, which an actor lacks. A
	// fixed stride could match the period of the clients' keys.
	hot.weight += weight
	random := xxhash.Sum64(binary.LittleEndian.AppendUint64(make([]byte, 0, 8), hot.weight+s.ticks))
	full := len(hot.keys) == loadSamples
	if full && random%hot.weight/loadSamples >= weight {
		return
	}
	random >>= 32 // the low bits have been used
	key := bytes.Clone(requestKey(body, random/loadSamples))
	if full {
		hot.keys[random%loadSamples] = key
	} else {
		hot.keys = append(hot.keys, key)
	}
}

// requestKey returns a key of a data request in the form of a region boundary. random selects among
// several keys. A range is represented by the key at which it starts.
func requestKey(body *ordealpb.Request, random uint64) []byte {
	if call := body.GetTxn(); call != nil {
		inner := wire.Inner(call)
		if keys := mvcc.Keys(inner); len(keys) > 0 {
			return mvcc.Encode(keys[random%uint64(len(keys))])
		}
		return mvcc.Encode(startKeyOf(inner))
	}
	// The checks for empty batches are redundant: validateRequest rejects them.
	switch r := wire.Inner(body).(type) {
	case interface{ GetKey() []byte }:
		return r.GetKey()
	case *kvrpcpb.RawBatchGetRequest:
		if keys := r.GetKeys(); len(keys) > 0 {
			return keys[random%uint64(len(keys))]
		}
	case *kvrpcpb.RawBatchPutRequest:
		if pairs := r.GetPairs(); len(pairs) > 0 {
			return pairs[random%uint64(len(pairs))].GetKey()
		}
	}
	return startKeyOf(wire.Inner(body))
}

// startKeyOf returns the start key of a request for a range, or nil.
func startKeyOf(call any) []byte {
	if r, ok := call.(interface{ GetStartKey() []byte }); ok {
		return r.GetStartKey()
	}
	return nil
}

// endLoadWindow advances the split of the hot region, if there is one, and starts the next window.
func (s *splits) endLoadWindow() {
	previous := s.sampler
	s.sampler = loadSampler{}
	p := s.takeHotRegion(previous.region)
	if p == nil {
		return
	}
	s.sampler = loadSampler{region: p.region.GetId(), version: p.region.GetRegionEpoch().GetVersion()}
	if previous.region != s.sampler.region || previous.version != s.sampler.version {
		return
	}

	slices.SortFunc(previous.keys, bytes.Compare)
	if previous.candidate == nil || !dividesLoad(previous.keys, previous.candidate) {
		s.sampler.candidate = chooseLoadKey(previous.keys)
		return
	}
	// If the split fails or must wait, the next window confirms the key again and retries.
	s.sampler.candidate = previous.candidate
	keys := [][]byte{previous.candidate}
	if s.pd.allowsLoadSplits() && s.cfg.checkSplitKeys(keys) == nil && s.requestSplit(p, keys, s.cfg.RightDerive, nil) == nil {
		s.store().recordPeerState(p, stateSplitByLoad)
	}
}

// takeHotRegion returns a leader that was hot in the window that has just ended, or nil. It prefers
// the region that is being sampled. It resets the load of all regions.
func (s *splits) takeHotRegion(sampled uint64) *peer {
	window := time.Duration(s.cfg.LoadSplitTicks) * s.cfg.TickInterval
	threshold := uint64(float64(s.cfg.LoadSplitRequests) * float64(s.cfg.LoadSplitBytes) * window.Seconds())
	total := uint64(0)
	for _, p := range s.activePeers {
		total += p.loadWeight
	}

	var hot *peer
	for _, p := range s.activePeers {
		weight := p.loadWeight
		p.loadWeight = 0
		leads := !p.destroyed && p.isMember() && p.group.IsLeader()
		isHot := weight >= max(threshold, total/100*s.cfg.LoadSplitPercent, 1)
		if leads && isHot && (hot == nil || p.region.GetId() == sampled) {
			hot = p
		}
	}
	return hot
}

// chooseLoadKey returns the key of a sorted sample that divides it most evenly, or nil if no key
// divides it well.
func chooseLoadKey(sample [][]byte) []byte {
	half := uint64(len(sample) / 2)
	best := 0
	for i := 1; i < len(sample); i++ {
		if !bytes.Equal(sample[i-1], sample[i]) && absDiff(uint64(i), half) < absDiff(uint64(best), half) {
			best = i
		}
	}
	if best == 0 || !dividesLoad(sample, sample[best]) {
		return nil
	}
	return sample[best]
}

// dividesLoad reports whether a split at key would leave enough of a sorted sample on each side.
func dividesLoad(sample [][]byte, key []byte) bool {
	left, _ := slices.BinarySearchFunc(sample, key, bytes.Compare)
	return min(left, len(sample)-left) >= max(len(sample)/sideDivisor, 1)
}
