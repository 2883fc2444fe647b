package sim

import "math/rand/v2"

const (
	// replayKinds is the number of message kinds that a link distinguishes.
	replayKinds = 64
	// replaysPerKind is the number of messages that it keeps of each.
	replaysPerKind = 4
	// replayBytesMax is the size of the largest message that is kept.
	replayBytesMax = 4 << 10
)

// replayBuffer holds a sample of the messages that a link has delivered, so that old ones can be
// delivered again. Nearly all messages are alike, so it keeps a few of each kind (reservoir
// sampling). These always include the first and the latest.
type replayBuffer struct {
	rng *rand.Rand
	// kinds is in the order of first appearance. A map would make pick nondeterministic.
	kinds []replayKind
}

// replayKind is the sample of one kind of message.
type replayKind struct {
	// kind is the result of Config.KindOf.
	kind uint64
	// seen counts the messages that were offered to the sample.
	seen uint64
	// kept holds 1 to replaysPerKind of them. It starts with the first, and ends with the latest.
	kept []event
}

// sample retains a message as the latest of its kind. All messages between the first and the latest
// are equally likely to be retained.
func (b *replayBuffer) sample(kind uint64, ev *event) {
	if len(ev.payload) > replayBytesMax {
		return
	}
	i := 0
	for i < len(b.kinds) && b.kinds[i].kind != kind {
		i++
	}
	switch {
	case i == replayKinds:
		i = int(kind % replayKinds) // kinds first seen late are rare
	case i == len(b.kinds):
		b.kinds = append(b.kinds, replayKind{kind: kind})
	}
	k := &b.kinds[i]
	k.seen++
	if len(k.kept) < replaysPerKind {
		k.kept = append(k.kept, *ev)
		return
	}
	const latest = replaysPerKind - 1
	between := k.seen - 2 // now includes the previous latest message
	if slot := 1 + b.rng.Uint64N(between); slot < latest {
		k.kept[slot] = k.kept[latest]
	}
	k.kept[latest] = *ev
}

// pick returns a random message of the sample, or nil if the sample is empty.
func (b *replayBuffer) pick(rng *rand.Rand) *event {
	if len(b.kinds) == 0 {
		return nil
	}
	k := &b.kinds[rng.IntN(len(b.kinds))]
	old := k.kept[rng.IntN(len(k.kept))]
	return &old
}
