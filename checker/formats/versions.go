package formats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"ordeal/checker"
	"ordeal/checker/internal/frontier"
	"ordeal/world"
)

// A store may count the changes of a key, and tell with each answer which version it is about. Then most of the order
// is known: versions rise, so only who does not know his version has to be given a place.

// anyVersion is the version of who does not know it.
const anyVersion = -1

// vOp is an operation on a register whose versions are known.
type vOp struct {
	// op is its place in the history.
	op int
	// kind is checker.Get, checker.Put or checker.CAS; a put of nothing is a delete.
	kind checker.OpKind
	// version is the one that it found, or left behind.
	version int64
	// value is what it found or left behind, and expect what a compare-and-swap found.
	value, expect content
	call, ret     world.Time
	sure          bool
}

// content is what a register holds, or nothing.
type content struct {
	some bool
	text string
}

func (c content) String() string {
	if !c.some {
		return "nothing"
	}
	return fmt.Sprintf("%q", c.text)
}

// vKey is what was done to one register.
type vKey struct {
	key   string
	start content
	ops   []vOp
	// deleted says that somebody deleted it, after which a store may count anew.
	deleted bool
}

// versionOf is the version in an operation's value, without the key.
func (r *convert) versionOf(c *call) int64 {
	_, in, out, err := r.key(c)
	if c.outcome == checker.Ok && out.pair() {
		in = out
	}
	if err != nil || !in.pair() || in.items[0].kind == kindNil {
		return anyVersion
	}
	n, ok := in.items[0].number()
	if !ok {
		return anyVersion
	}
	return n
}

// versionKeys sorts operations by key. Those that have no say are left out.
func (f *File) versionKeys(h checker.Operations, values Values, starts map[string]string) []*vKey {
	byKey := map[string]*vKey{}
	r := convert{f: f, values: values}
	for i := range h.Len() {
		o := h.At(i, nil)
		k := byKey[o.Key]
		if k == nil {
			start, some := starts[o.Key]
			k = &vKey{key: o.Key, start: content{some, start}}
			byKey[o.Key] = k
		}
		if o.Outcome == checker.Failed || o.Outcome == checker.Unknown && o.Kind == checker.Get || !o.Swapped && o.Outcome == checker.Ok && (o.Kind == checker.CAS || o.Kind == checker.CAD) {
			continue
		}
		v := vOp{op: i, kind: o.Kind, version: r.versionOf(&f.calls[i]), call: o.Invoke, ret: o.Return, sure: o.Outcome == checker.Ok}
		switch o.Kind {
		case checker.Get:
			v.value = content{o.Found, o.Read}
		case checker.Put, checker.CAS:
			v.value = content{true, o.Value}
		default:
			k.deleted = true
		}
		if o.Expect != nil {
			v.expect = content{true, *o.Expect}
		}
		if o.Kind == checker.CAD {
			v.kind = checker.CAS
		}
		if !v.sure {
			v.ret, v.version = checker.Never, anyVersion
		}
		k.ops = append(k.ops, v)
	}
	return slices.SortedFunc(maps.Values(byKey), func(a, b *vKey) int { return cmp.Compare(a.key, b.key) })
}

// vState is what is known of a register: its version, or what that is at least.
type vState struct {
	value   content
	version int64
	exact   bool
}

// act is what an operation makes of a state, or false if it can't have acted on it.
func (o *vOp) act(s vState) (vState, bool) {
	if o.kind == checker.Get {
		if o.value != s.value {
			return s, false
		}
		if o.version == anyVersion {
			return s, true
		}
		ok := o.version == s.version || !s.exact && o.version > s.version
		return vState{s.value, o.version, true}, ok
	}
	if o.kind == checker.CAS && o.expect != s.value {
		return s, !o.sure
	}
	if !o.value.some {
		return vState{version: anyVersion}, true // what is deleted may count anew
	}
	if o.version == anyVersion {
		return vState{o.value, s.version + 1, false}, true
	}
	return vState{o.value, o.version, true}, o.version > s.version
}

// search looks for an order by trying them. at is the operation at whose end none was left.
func (k *vKey) search(limits frontier.Limits) (answer frontier.Answer, at *vOp) {
	states, ids := []vState{{k.start, anyVersion, false}}, map[vState]uint64{}
	ids[states[0]] = 0
	s := frontier.New(func(state uint64, op int32) (uint64, bool) {
		next, ok := k.ops[op].act(states[state])
		if !ok {
			return state, false
		}
		id, known := ids[next]
		if !known {
			id = uint64(len(states))
			ids[next] = id
			states = append(states, next)
		}
		return id, true
	}, 0, limits)
	type end struct {
		at  world.Time
		ret bool
		op  int32
	}
	var ends []end
	for i := range k.ops {
		ends = append(ends, end{k.ops[i].call, false, int32(i)})
		if k.ops[i].sure {
			ends = append(ends, end{k.ops[i].ret, true, int32(i)})
		}
	}
	slices.SortStableFunc(ends, func(a, b end) int {
		if c := cmp.Compare(a.at, b.at); c != 0 || a.ret == b.ret {
			return c
		}
		if a.ret {
			return 1
		}
		return -1
	})
	for _, e := range ends {
		o := &k.ops[e.op]
		switch {
		case !e.ret && o.sure:
			s.Call(e.op, frontier.Certain)
		case !e.ret:
			s.Call(e.op, frontier.Optional)
		default:
			if answer := s.Return(e.op); answer != frontier.Explained {
				return answer, o
			}
		}
	}
	return s.Answer(), nil
}
