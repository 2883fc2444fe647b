package checker

import "ordeal/world"

// isRead reports whether o is a get or a scan. Only these are subject to the read level.
func isRead(o *Op) bool { return o.Kind == Get || o.Kind == Scan }

// isConditional reports whether o is a compare-and-swap or a compare-and-delete.
func (o *Op) isConditional() bool { return o.Kind == CAS || o.Kind == CAD }

// Refused reports whether o is a completed cas or cad that did not swap. In a history file, the
// value that such an operation observed is known only if the record has the field "found".
func (o *Op) Refused() bool {
	return o.isConditional() && o.Outcome == Ok && !o.Swapped
}

// observes reports whether the response of o depends on the state of a key.
func (o *Op) observes() bool { return o.Outcome == Ok && (isRead(o) || o.isConditional()) }

// wrote reports whether o certainly changed its key.
func (o *Op) wrote() bool { return o.Outcome == Ok && o.Kind.Writes() && !o.Refused() }

// mayWrite reports whether o may have changed its key.
func (o *Op) mayWrite() bool { return o.wrote() || (o.Outcome == Unknown && o.Kind.Writes()) }

// covers reports whether o is an operation on key, or a scan that reached key.
func (o *Op) covers(key string) bool {
	if o.Kind != Scan {
		return o.Key == key
	}
	// A scan that filled its limit proves nothing about keys after its last pair.
	cut := o.Limit > 0 && len(o.Pairs) == o.Limit && o.Pairs[o.Limit-1].Key < key
	return key >= o.Start && (o.End == "" || key < o.End) && !cut
}

// content is the state of a register. The zero value is absent.
type content struct {
	found bool
	value string
}

// expectedContent returns the content that the conditional write o requires in order to swap.
func (o *Op) expectedContent() content {
	if o.Expect == nil {
		return content{}
	}
	return content{found: true, value: *o.Expect}
}

// writtenContent returns the content that o leaves if it takes effect as a write.
func (o *Op) writtenContent() content {
	if o.Kind == Delete || o.Kind == CAD {
		return content{}
	}
	return content{found: true, value: o.Value}
}

// latestEffectTime returns the latest time at which o may have taken effect.
func (o *Op) latestEffectTime() world.Time {
	if o.Outcome == Unknown {
		return Never
	}
	return o.Return
}
