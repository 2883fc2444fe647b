package objects

import (
	"math"
	"slices"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// A check stops at the first violation of an object. To look past one that checker.Options.IsKnown accepts,
// it omits the elements, messages or records, or the holder of a lock, and then starts again. An omission
// never causes a violation.

// knownMax bounds the known violations of one object, each of which costs another pass.
const knownMax = 5000

// firstUnknown returns the first violation of checkKey that is not known or cannot be omitted, or nil.
func (k *keyHistory) firstUnknown(checkKey func(*keyHistory) *violation) *violation {
	for {
		k.omit = nil
		v := checkKey(k)
		if v == nil || k.omit == nil || k.known >= knownMax || !k.isKnown(v) {
			return v
		}
		k.omit()
	}
}

// isKnown reports whether the caller of the check knows a violation, and counts it if so.
func (k *keyHistory) isKnown(v *violation) bool {
	isKnown := k.knows != nil && k.knows(v)
	if isKnown {
		k.known++
	}
	return isKnown
}

// about returns v, and notes that it concerns only some messages or records.
func (k *keyHistory) about(v *violation, values ...string) *violation {
	k.omit = func() {
		if k.omitted == nil {
			k.omitted = map[string]bool{}
		}
		for _, value := range values {
			k.omitted[value] = true
		}
	}
	return v
}

// aboutRecords is like about, for the records whose offsets are in [from, to).
func (k *keyHistory) aboutRecords(v *violation, records []record, from, to int64) *violation {
	isWithin := func(r record) bool { return from <= r.offset && r.offset < to }
	return k.about(v, xslices.Select(records, isWithin, func(r record) string { return r.value })...)
}

// aboutTruncation is like about, for a send that shows that a stream has lost its records from an offset
// on.
func (k *keyHistory) aboutTruncation(v *violation, send *checker.Op, from int64) *violation {
	var earlier []record
	for _, o := range completed(k.ops) {
		if o != send && o.Invoke < send.Return {
			earlier = append(earlier, recordsOf(o)...)
		}
	}
	return k.aboutRecords(v, earlier, from, math.MaxInt64)
}

// aboutElement returns v, and notes that it concerns only one element of a list or a set. Every later read
// would show it again.
func (k *keyHistory) aboutElement(v *violation, element string) *violation {
	k.omit = func() {
		k.ops = slices.DeleteFunc(k.ops, func(o *checker.Op) bool { return isPut(o) && o.Value == element })
		for i, o := range k.ops {
			if slices.Contains(o.Items, element) {
				k.ops[i] = new(*o)
				k.ops[i].Items = xslices.Filter(o.Items, func(e string) bool { return e != element })
			}
		}
	}
	return v
}

// aboutHolder returns v, and notes that it concerns only one period in which a client has held a lock.
// o is the acquisition, or else a release without one.
func (k *keyHistory) aboutHolder(v *violation, o *checker.Op) *violation {
	k.omit = func() {
		next := xslices.Find(k.ops[slices.Index(k.ops, o)+1:], func(b *checker.Op) bool { return b.Client == o.Client })
		k.ops = slices.DeleteFunc(k.ops, func(b *checker.Op) bool {
			return b == o || (b == next && isAcquire(o) && !isAcquire(b))
		})
	}
	return v
}

// aboutTokens returns v, and notes that it concerns the earlier fencing tokens that o should have exceeded.
func (k *keyHistory) aboutTokens(v *violation, o *checker.Op) *violation {
	k.omit = func() {
		for i, b := range k.ops {
			if b.Found && b.Return < o.Invoke && parseValidatedInt(b.Read) >= parseValidatedInt(o.Read) {
				k.ops[i] = new(*b)
				k.ops[i].Found, k.ops[i].Read = false, ""
			}
		}
	}
	return v
}
