package apigen

import (
	"math"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/xrand"
)

// Pool supplies the values of some fields of protobuf messages.
type Pool struct {
	// fields matches the fields' full names, such as "ordeal.kvrpcpb.ScanRequest.limit".
	fields *regexp.Regexp
	// always exempts the fields from being left unset.
	always bool
	// draw returns a value for one of the fields. It may be nil; see Optional.
	draw func() any
}

// Optional returns a pool for fields that may be left unset. fields is a regular expression for the
// last components of their full names, such as `limit|ScanRequest\.version`.
//
// draw returns a value, or one element of a repeated field: a uint64 for any integer or enum, a
// []byte for bytes or a string, a bool, or a proto.Message. If draw is nil, or its result has another
// type than the field, the value is generated as if there were no pool.
func Optional(fields string, draw func() any) Pool {
	return Pool{fields: regexp.MustCompile(`\.(` + fields + `)$`), draw: draw}
}

// Always is like Optional, for fields that every message sets.
func Always(fields string, draw func() any) Pool {
	pool := Optional(fields, draw)
	pool.always = true
	return pool
}

// Matches reports whether the pool applies to a field.
func (p Pool) Matches(f protoreflect.FieldDescriptor) bool {
	return p.fields.MatchString(string(f.FullName()))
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
	// smallMax is the largest number that is not extreme.
	smallMax = 4
	// Bytes and strings that no pool supplies are prefixes of arbitraryBytes.
	arbitraryBytes = "\x00a\xff"
)

// Generator fills protobuf messages with random values. Fields without a pool get small and extreme
// values. A Generator is not safe for concurrent use.
type Generator struct {
	// DeclaredEnums restricts the enums that no pool supplies to their declared values.
	DeclaredEnums bool

	// swarm selects the fields that are never set.
	swarm Swarm
	// rand supplies the choices for the current message.
	rand *rand.Rand
	// pools supplies the values. A field uses the first pool that matches it.
	pools []Pool
	// fields caches each field's pool, or nil if the field is never set. It is never iterated.
	fields map[protoreflect.FieldDescriptor]*Pool
}

// New returns a Generator. A field uses the first pool that matches it.
func New(swarm Swarm, pools ...Pool) *Generator {
	return &Generator{swarm: swarm, pools: pools, fields: map[protoreflect.FieldDescriptor]*Pool{}}
}

// Fill sets random fields of m, which should be empty. It sets at most one member of each oneof,
// and no maps or floating-point numbers.
func (g *Generator) Fill(r *rand.Rand, m proto.Message) {
	g.rand = r
	g.fill(m.ProtoReflect(), depthMax)
}

// fill sets random fields of m. depth is the number of levels of messages that may still be filled.
func (g *Generator) fill(m protoreflect.Message, depth int) {
	if depth <= 0 {
		return
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		// The first member of a oneof stands for a random member, and the others are skipped.
		if oneof := f.ContainingOneof(); oneof != nil {
			members := oneof.Fields()
			if f != members.Get(0) {
				continue
			}
			f = members.Get(g.rand.IntN(members.Len()))
		}
		g.fillField(m, f, depth)
	}
}

// fillField sets one field of m, or leaves it unset.
func (g *Generator) fillField(m protoreflect.Message, f protoreflect.FieldDescriptor, depth int) {
	pool := g.poolOf(f)
	if pool == nil {
		return
	}
	if !pool.always && xrand.OneIn(g.rand, unsetOdds) {
		return
	}
	if !f.IsList() {
		value := g.value(f, pool, m.NewField(f), depth)
		m.Set(f, value)
		return
	}
	if xrand.OneIn(g.rand, specialOdds) {
		return // an empty list
	}
	list := m.Mutable(f).List()
	n := 1 + g.rand.IntN(listMax)
	for list.Len() < n {
		value := g.value(f, pool, list.NewElement(), depth)
		list.Append(value)
	}
}

// poolOf returns the pool of a field, or nil if the field is never set.
func (g *Generator) poolOf(f protoreflect.FieldDescriptor) *Pool {
	pool, known := g.fields[f]
	if known {
		return pool
	}

	// A field that matches no pool gets an empty one, and thus arbitrary values.
	pool = &Pool{}
	if i := slices.IndexFunc(g.pools, func(p Pool) bool { return p.Matches(f) }); i >= 0 {
		pool = &g.pools[i]
	}
	if f.IsMap() || (!pool.always && g.swarm.OneIn(disabledOdds, string(f.FullName()))) {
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
	if pool.draw != nil {
		drawn = pool.draw()
	}
	n, isNumber := drawn.(uint64)
	if !isNumber {
		n = g.number(f)
	}
	b, isBytes := drawn.([]byte)
	if !isBytes {
		b = []byte(arbitraryBytes)[:n%uint64(len(arbitraryBytes)+1)]
	}

	switch v := zero.Interface().(type) {
	case bool:
		// Without a pool, a field that is set is true, since false is the same as unset.
		return protoreflect.ValueOfBool(drawn != false)
	case uint64, int64, uint32, int32, protoreflect.EnumNumber:
		converted := reflect.ValueOf(n).Convert(reflect.TypeOf(v))
		return protoreflect.ValueOf(converted.Interface())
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

// number returns a number for a field that no pool supplies: occasionally an extreme one, and
// otherwise a small one or a declared value of the field's enum.
func (g *Generator) number(f protoreflect.FieldDescriptor) uint64 {
	mayBeExtreme := f.Enum() == nil || !g.DeclaredEnums
	if mayBeExtreme && xrand.OneIn(g.rand, specialOdds) {
		return xrand.Pick[uint64](g.rand, math.MaxUint64, math.MaxInt64, math.MaxUint32, math.MaxInt32)
	}
	if f.Enum() == nil {
		return g.rand.Uint64N(smallMax + 1)
	}
	values := f.Enum().Values()
	value := values.Get(g.rand.IntN(values.Len()))
	return uint64(value.Number())
}
