package catalog

import (
	"bytes"

	"ordeal/nemesis/target"
	"ordeal/world"
)

// LostStores returns the stores whose disks were destroyed.
func LostStores(t target.Target) []world.NodeID {
	return target.Optional(t, target.Losses.DestroyedStores)
}

func wipedStores(t target.Target) []target.WipedStore {
	return target.Optional(t, target.Losses.WipedStores)
}

func damagesOf(t target.Target) []target.Damage { return target.Optional(t, target.Losses.Damages) }

// joinedCount returns the number of replacement stores that have joined.
func joinedCount(t target.Target) int { return target.Optional(t, target.Losses.Joined) }

// canLoseStore reports whether a majority of the voters stays up if one more goes down.
func canLoseStore(t target.Target) bool {
	voters := target.VotersOf(t)
	return len(target.UpOnly(t, voters))-1 > len(voters)/2
}

// AreAdjacent reports whether one of two regions ends where the other starts.
func AreAdjacent(a, b target.Region) bool { return Precedes(a, b) || Precedes(b, a) }

// Precedes reports whether region a ends where b starts.
func Precedes(a, b target.Region) bool { return len(a.End) > 0 && bytes.Equal(a.End, b.Start) }
