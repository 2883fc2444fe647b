package invariants

import (
	"slices"

	"ordeal/internal/event"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
	"ordeal/world"
)

// A leader may have been deposed without knowing it. A response is safe only if a majority has
// acknowledged the leader since the request arrived, which proves that no other leader was elected
// in the meantime. Every response is checked, whether or not its value is stale.

var checkConfirmed = newCheck("response from an unconfirmed leader",
	"A leader responds only after a majority has confirmed its leadership since the request arrived.")

// leaderContactsMax is the number of leader contacts that are kept per region.
const leaderContactsMax = 64

// leaderContact records when a store last accepted a message from the leader of a term. The record
// stays valid even if the store later loses its disk.
type leaderContact struct {
	// store is the follower's store.
	store world.NodeID
	// term is the leader's term.
	term uint64
	// at is the time of the latest accepted message.
	at world.Time
}

func init() { register(watchLeaderContact) }

// watchLeaderContact checks, for each response, that a majority has accepted a message of the
// leader's term since the request arrived.
func watchLeaderContact(ob *Observer) {
	ob.LeaderMessage.On(func(e event.LeaderMessage) {
		r := ob.region(e.Region)
		i := slices.IndexFunc(r.contacts, func(c leaderContact) bool { return c.store == e.Store && c.term == e.Term })
		if i >= 0 {
			r.contacts[i].at = ob.clock()
			return
		}
		contact := leaderContact{store: e.Store, term: e.Term, at: ob.clock()}
		r.contacts = appendBounded(r.contacts, contact, leaderContactsMax)
	})
	ob.LeaderReplied.On(func(e event.LeaderReplied) {
		ob.countCheck(checkConfirmed)
		r := ob.region(e.Region)
		confirmed := xslices.Count(r.contacts, func(c leaderContact) bool {
			return c.term == e.Term && c.store != e.Store && c.at >= e.ReceivedAt
		})
		if e.Term != 0 {
			confirmed++ // the leader counts itself
		}
		if need := r.majority(); confirmed < need {
			ob.fail(checkConfirmed,
				eventAt(e.ReceivedAt, "%s received a request as leader of %s in term %d",
					phrase.Store(e.Store), phrase.Region(e.Region), e.Term),
				ob.eventNow("the store responded when only %d voters had confirmed its leadership "+
					"since the request arrived; %d are required", confirmed, need))
		}
	})
}
