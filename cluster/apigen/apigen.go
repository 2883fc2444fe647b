// Package apigen generates protobuf requests by reflection, so that a test exercises every field of
// an API, including the fields that are added later.
//
// The caller supplies pools of meaningful values, such as keys and timestamps. Other fields get
// small and extreme values. Values are drawn independently, so small pools yield duplicate keys and
// reversed ranges. Each Generator never sets a random subset of the fields (swarm testing), because
// a field that usually makes a request fail would otherwise hide the code behind it.
package apigen

import (
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Pool supplies the values of some fields.
type Pool struct {
	// Fields matches the fields' full names, such as "ordeal.kvrpcpb.ScanRequest.limit".
	Fields *regexp.Regexp
	// Always exempts the fields from being left unset.
	Always bool
	// Draw returns a value, or one element of a repeated field: a uint64 for any integer or enum, a
	// []byte for bytes or a string, a bool, or a proto.Message. If Draw is nil, or its result has
	// another type than the field, the value is generated as if there were no pool.
	Draw func() any
}

const (
	// One field in disabledOdds is never set by a Generator.
	disabledOdds = 4
	// The other fields are left unset in one request in unsetOdds.
	unsetOdds = 4
	// One value in specialOdds is extreme, and one list in specialOdds is empty.
	specialOdds = 16
	// listMax is the maximum length of a repeated field.
	listMax = 3
	// depthMax is the maximum depth of nested messages.
	depthMax = 6
)

// Generator fills messages with random values. Its output depends only on its source of randomness
// and on its pools.
type Generator struct {
	rand *rand.Rand
	// pools supplies the values. A field uses the first pool that matches it.
	pools []Pool
	// fields caches each field's pool, or nil if the field is never set. It is never iterated.
	fields map[protoreflect.FieldDescriptor]*Pool
}

// New returns a Generator. A field uses the first pool that matches it.
func New(rng *rand.Rand, pools ...Pool) *Generator {
	return &Generator{rand: rng, pools: pools, fields: map[protoreflect.FieldDescriptor]*Pool{}}
}

// OneOf returns a random element of values, which must not be empty.
func OneOf[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

// Fill sets random fields of m, which should be empty. It sets at most one member of each oneof,
// and no maps or floating-point numbers.
func (g *Generator) Fill(m proto.Message) { g.fill(m.ProtoReflect(), depthMax) }

// fill sets random fields of m. depth is the number of levels of messages that may still be filled.
func (g *Generator) fill(m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := 0; i < fields.Len() && depth > 0; i++ {
		f := fields.Get(i)
		if oneof := f.ContainingOneof(); oneof != nil {
			if f != oneof.Fields().Get(0) {
				continue
			}
			f = oneof.Fields().Get(g.rand.IntN(oneof.Fields().Len()))
		}
		pool := g.poolOf(f)
		switch {
		case pool == nil || !pool.Always && g.rand.IntN(unsetOdds) == 0:
		case !f.IsList():
			m.Set(f, g.value(f, pool, m.NewField(f), depth))
		case g.rand.IntN(specialOdds) > 0:
			for list, n := m.Mutable(f).List(), 1+g.rand.IntN(listMax); list.Len() < n; {
				list.Append(g.value(f, pool, list.NewElement(), depth))
			}
		}
	}
}

// poolOf returns the pool of a field, or nil if the field is never set.
func (g *Generator) poolOf(f protoreflect.FieldDescriptor) *Pool {
	pool, known := g.fields[f]
	if known {
		return pool
	}
	pool = &Pool{}
	if i := slices.IndexFunc(g.pools, func(p Pool) bool { return p.Fields.MatchString(string(f.FullName())) }); i >= 0 {
		pool = &g.pools[i]
	}
	if f.IsMap() || !pool.Always && g.rand.IntN(disabledOdds) == 0 {
		pool = nil
	}
	g.fields[f] = pool
	return pool
}

// value returns a value for f of the same type as zero.
func (g *Generator) value(
	f protoreflect.FieldDescriptor, pool *Pool, zero protoreflect.Value, depth int,
) protoreflect.Value {
	var drawn any
	if pool.Draw != nil {
		drawn = pool.Draw()
	}
	n, isNumber := drawn.(uint64)
	switch {
	case isNumber:
	case g.rand.IntN(specialOdds) == 0:
		n = OneOf[uint64](g.rand, math.MaxUint64, math.MaxInt64, math.MaxUint32, math.MaxInt32)
	case f.Enum() != nil:
		n = uint64(f.Enum().Values().Get(g.rand.IntN(f.Enum().Values().Len())).Number())
	default:
		n = g.rand.Uint64N(5)
	}
	b, isBytes := drawn.([]byte)
	if !isBytes {
		b = []byte("\x00a\xff")[:n%4]
	}
	switch v := zero.Interface().(type) {
	case bool:
		return protoreflect.ValueOfBool(drawn != false)
	case uint64, int64, uint32, int32, protoreflect.EnumNumber:
		return protoreflect.ValueOf(reflect.ValueOf(n).Convert(reflect.TypeOf(v)).Interface())
	case []byte:
		return protoreflect.ValueOfBytes(b)
	case string:
		return protoreflect.ValueOfString(string([]rune(string(b)))) // must be valid UTF-8
	case protoreflect.Message:
		if m, ok := drawn.(proto.Message); ok && m.ProtoReflect().Descriptor() == f.Message() {
			return protoreflect.ValueOfMessage(proto.Clone(m).ProtoReflect())
		}
		g.fill(v, depth-1)
	}
	return zero
}
