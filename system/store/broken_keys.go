package store

import (
	"bytes"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"ordeal/internal/kv/event"
	"ordeal/internal/kv/proto/region"
	"ordeal/internal/kv/proto/wire"
	"ordeal/system/mvcc"
)

// A transactional key whose records are broken fails its own requests, and nothing else. A
// quarantine would not help, since every replica has the same records. The store remembers such
// keys for `ordeal ctl doctor`. After a restart, the next request or garbage collection finds them
// again.

// brokenKeysMax is the number of broken keys that a store remembers. It keeps the most recent ones.
const brokenKeysMax = 32

// rejectIfBroken returns the response to a call whose evaluation has failed with err, if the cause
// is a broken key. Otherwise it returns nil and err.
func (s *Store) rejectIfBroken(p *peer, call proto.Message, err error) (proto.Message, error) {
	broken, ok := errors.AsType[*mvcc.BrokenError](err)
	if !ok {
		return nil, err
	}
	s.recordBrokenKey(p, broken)
	return wire.Reject(call.(wire.Call), nil, broken.Error()+"; run `ordeal ctl doctor`"), nil
}

// recordBrokenKey remembers a broken key of p, and publishes it if it is new.
func (s *Store) recordBrokenKey(p *peer, broken *mvcc.BrokenError) {
	isSame := func(known *mvcc.BrokenError) bool { return bytes.Equal(known.Prefix, broken.Prefix) }
	if slices.ContainsFunc(s.brokenKeys, isSame) {
		return
	}
	if len(s.brokenKeys) == brokenKeysMax {
		s.brokenKeys = s.brokenKeys[1:]
	}
	s.brokenKeys = append(s.brokenKeys, broken)
	event.Publish(&s.cfg.Events.KeyBroken, event.KeyBroken{
		Store:  s.id(),
		Region: p.region.GetId(),
		Key:    broken.Key(),
		Reason: broken.Reason,
	})
}

// BrokenKeys returns up to 32 keys in which the store has found broken records since its start. It
// omits those that have been repaired, or have left the store. It must be called between turns.
func (s *Store) BrokenKeys() []*mvcc.BrokenError {
	s.brokenKeys = slices.DeleteFunc(s.brokenKeys, func(broken *mvcc.BrokenError) bool {
		i := slices.IndexFunc(s.sortedPeers, func(p *peer) bool {
			return p.initialized() && region.Contains(p.region, broken.Prefix)
		})
		if i < 0 {
			return true
		}
		reader := s.newReader(s.sortedPeers[i])
		defer reader.close()
		return broken.IsRepaired(mvcc.Region{Snapshot: reader, BytesMax: s.cfg.GarbageBytesMax})
	})
	return slices.Clone(s.brokenKeys)
}
