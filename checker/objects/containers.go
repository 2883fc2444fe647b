package objects

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"strconv"
	"strings"

	"ordeal/checker"
	"ordeal/internal/xslices"
)

// This file contains the sequential models of containers. The state of a container is a string with
// a code of codeSize bytes for each element. A model assigns codes to values on first use, so it
// must not be shared between goroutines.

// codeSize is the length of a code, in bytes. Codes are big-endian, so they sort as strings.
const codeSize = 4

// codes maps values to their codes.
type codes map[string]string

// codeFor returns the code of value, and assigns the next one if the value is new.
func (c codes) codeFor(value string) string {
	if c[value] == "" {
		c[value] = string(binary.BigEndian.AppendUint32(nil, uint32(len(c))))
	}
	return c[value]
}

// findCode returns the offset of code in a sorted state, or the offset at which it belongs.
func findCode(state, code string) (at int, found bool) {
	at = codeSize * sort.Search(len(state)/codeSize, func(i int) bool { return state[i*codeSize:] >= code })
	return at, strings.HasPrefix(state[at:], code)
}

// listModel returns the model of a list: append adds a value at the end, and get returns all values
// in order.
func listModel() Model[string] {
	c := codes{}
	return Model[string]{clientIndependent: true, Step: func(now string, o *checker.Op) (string, bool) {
		if o.Kind == checker.Append {
			return now + c.codeFor(o.Value), true
		}
		ok := len(now) == codeSize*len(o.Items)
		for i := len(o.Items) - 1; ok && i >= 0; i-- {
			ok = strings.HasPrefix(now[i*codeSize:], c.codeFor(o.Items[i]))
		}
		return now, ok
	}}
}

// setModel returns the model of a set: add and remove succeed whether or not the value is present,
// and get returns all values. The state holds the codes in sorted order, so equal sets have equal
// states.
func setModel() Model[string] {
	c := codes{}
	// reads caches the state that each read requires.
	reads := map[*checker.Op]string{}
	return Model[string]{clientIndependent: true, Step: func(now string, o *checker.Op) (string, bool) {
		if o.Kind == checker.Get {
			if reads[o] == "" {
				all := xslices.Map(o.Items, c.codeFor)
				slices.Sort(all)
				reads[o] = strings.Join(all, "")
			}
			return now, now == reads[o]
		}
		code := c.codeFor(o.Value)
		at, found := findCode(now, code)
		switch {
		case found == (o.Kind == checker.Add): // the set is already as requested
			return now, true
		case found:
			return now[:at] + now[at+codeSize:], true
		default:
			return now[:at] + code + now[at:], true
		}
	}}
}

// counterModel returns the model of a counter that starts at 0 and wraps around.
func counterModel() Model[string] {
	return Model[string]{Start: "0", clientIndependent: true, Step: func(now string, o *checker.Op) (string, bool) {
		if o.Kind == checker.Increment {
			return strconv.FormatInt(parseValidatedInt(now)+parseValidatedInt(o.Value), 10), true
		}
		n, valid := counterValue(o)
		return now, valid && n == parseValidatedInt(now)
	}}
}

// queueModel returns the model of a FIFO queue: enqueue adds a value at the end, and dequeue
// removes the first one.
func queueModel() Model[string] {
	c := codes{}
	return Model[string]{clientIndependent: true, Step: func(now string, o *checker.Op) (string, bool) {
		if isPut(o) {
			return now + c.codeFor(o.Value), true
		}
		return c.takeFirst(now, o)
	}}
}

// stackModel returns the model of a stack: push adds a value at the front, and pop removes the
// first one. Values that no operation of ops pops share one code, because their order cannot be
// observed. It assigns the codes of the popped values in c.
func stackModel(ops []*checker.Op, c codes) Model[string] {
	for _, o := range ops {
		if o.Found {
			c.codeFor(o.Read)
		}
	}
	return Model[string]{clientIndependent: true, Step: func(now string, o *checker.Op) (string, bool) {
		if isPut(o) {
			return cmp.Or(c[o.Value], wildcard) + now, true
		}
		return c.takeFirst(now, o)
	}}
}

// takeFirst removes the first element, and reports whether that matches the response of o. An
// operation of unknown outcome matches any element. An empty container matches only an operation
// that found nothing.
func (c codes) takeFirst(now string, o *checker.Op) (string, bool) {
	if now == "" {
		return now, !o.Found
	}
	return now[codeSize:], o.Outcome == checker.Unknown || (o.Found && strings.HasPrefix(now, c.codeFor(o.Read)))
}

// wildcard is a code that no value has. It sorts after all others.
const wildcard = "\xff\xff\xff\xff"

// bagModel returns the model of an unordered queue, in which a dequeue removes any value. A dequeue
// of unknown outcome removes nothing at first, but adds a wildcard to the state. When a later
// operation finds the bag empty, each wildcard accounts for the removal of one value.
func bagModel() Model[string] {
	c := codes{}
	return Model[string]{clientIndependent: true, Step: func(now string, o *checker.Op) (string, bool) {
		switch {
		case isPut(o):
			code := c.codeFor(o.Value)
			at, _ := findCode(now, code)
			return now[:at] + code + now[at:], true
		case o.Outcome == checker.Unknown:
			return now + wildcard, true
		case !o.Found:
			// The values precede the wildcards. The bag can be empty if each value has a wildcard,
			// and the state keeps the wildcards that are left over.
			values, _ := findCode(now, wildcard)
			return now[min(2*values, len(now)):], 2*values <= len(now)
		}
		at, found := findCode(now, c.codeFor(o.Read))
		return now[:at] + now[min(at+codeSize, len(now)):], found
	}}
}

// searchContainer checks a queue, a bag or a stack. A drain is modeled as one dequeue for each of
// its items, plus one dequeue that finds the container empty.
//
// These dequeues all have the interval of the drain, so the search may order them freely. A drain
// of unknown outcome lowers the verdict to INCONCLUSIVE.
func (k *keyHistory) searchContainer(m Model[string]) *violation {
	var single []*checker.Op
	for _, o := range k.ops {
		if o.Kind != checker.Drain {
			single = append(single, o)
			continue
		}
		if o.Outcome == checker.Unknown {
			k.MarkUndecided(
				"values were inserted more than once, and drains with an unknown outcome may have removed any of them")
			return nil
		}
		empty := *o
		empty.Kind = checker.Dequeue
		empty.Found = false
		empty.Items = nil
		for _, value := range o.Items {
			one := empty
			one.Found = true
			one.Read = value
			single = append(single, &one)
		}
		single = append(single, &empty)
	}
	return m.search(k, single)
}
