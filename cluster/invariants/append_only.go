package invariants

import "ordeal/internal/event"

var checkAppendOnly = newCheck("leader rewrites its log",
	"A leader only appends to its log: it never overwrites or skips an index.")

func watchAppendOnly(v *Observer) {
	// If a peer is the leader in some term, every entry of that term is the peer's own. Only
	// leaders are checked, because a follower may have to overwrite entries.
	type leading struct{ term, last uint64 }
	leaders := map[peerKey]leading{}
	v.Elected.On(func(e event.Elected) { leaders[peerKey{e.Store, e.Region}] = leading{term: e.Term} })
	v.Appended.On(func(e event.Appended) {
		key := peerKey{e.Store, e.Region}
		l, leads := leaders[key]
		if !leads {
			return
		}
		if e.Term != l.term {
			delete(leaders, key)
			return
		}
		v.countCheck(checkAppendOnly)
		if l.last != 0 && e.Index != l.last+1 {
			v.fail(checkAppendOnly,
				untimedEvent("store %d was leader of region %d in term %d, and its log ended at index %d", e.Store, e.Region, e.Term, l.last),
				v.eventNow("the leader appended the next entry of that term at index %d", e.Index))
		}
		leaders[key] = leading{e.Term, e.Index}
	})
	v.HardState.On(func(e event.HardState) {
		if key := (peerKey{e.Store, e.Region}); leaders[key].term != e.Term {
			delete(leaders, key)
		}
	})
	v.Started.On(func(e event.Started) { delete(leaders, peerKey{e.Store, e.Region.GetId()}) })
	v.PeerCreated.On(func(e event.PeerCreated) { delete(leaders, peerKey{e.Store, e.Region}) })
}
