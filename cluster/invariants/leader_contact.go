package invariants

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/world"
)

// A leader may have been deposed without knowing it. What it answers is right only if a majority has followed it since
// it was asked: then nobody else can have led meanwhile. That is checked of each answer, whether or not it is wrong.

var checkConfirmed = property("answer of an unconfirmed leader",
	"A leader answers only after a majority has confirmed, since it was asked, that it still leads.")

// followedMax is of how many stores and terms it is remembered that one followed the leader of the other.
const followedMax = 64

// followed is when a store followed the leader of a term last. It holds even if the store has lost its disk since.
type followed struct {
	store world.NodeID
	term  uint64
	at    world.Time
}

func watchLeaderContact(v *Observer) {
	v.LeaderMessage.On(func(e event.LeaderMessage) {
		r := v.region(e.Region)
		i := slices.IndexFunc(r.followed, func(f followed) bool { return f.store == e.Store && f.term == e.Term })
		if i >= 0 {
			r.followed[i].at = v.clock()
			return
		}
		if len(r.followed) == followedMax {
			r.followed = slices.Delete(r.followed, 0, 1)
		}
		r.followed = append(r.followed, followed{e.Store, e.Term, v.clock()})
	})
	v.LeaderAnswered.On(func(e event.LeaderAnswered) {
		v.countCheck(checkConfirmed)
		r, follow := v.region(e.Region), 0
		if e.Term != 0 {
			follow = 1 // it follows itself
		}
		for _, f := range r.followed {
			if f.term == e.Term && f.store != e.Store && f.at >= e.Asked {
				follow++
			}
		}
		if need := r.majority(); follow < need {
			v.fail(checkConfirmed,
				eventAt(e.Asked, "store %d got a request as the leader of region %d in term %d", e.Store,
					e.Region, e.Term),
				v.eventNow("it answered when only %d of the voters had confirmed its leadership since; %d "+
					"are a majority", follow, need))
		}
	})
}
