package apigen

import (
	"math/rand/v2"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ordeal/internal/xrand"
)

// Mutate changes one random field of m or of a message within m. It clears the field, generates it
// again, or repeats an element of a list. The new value may equal the old one.
//
// A request from Fill often has several defects, so that one validation hides the absence of
// another. A mutation of a valid request has at most one. Mutate chooses among the fields that are
// set, and those that a pool always sets.
func (g *Generator) Mutate(r *rand.Rand, m proto.Message) {
	g.rand = r
	sites := g.sites(m.ProtoReflect())
	if len(sites) == 0 {
		return
	}
	s := xrand.Pick(g.rand, sites...)
	if s.field.IsList() && s.message.Has(s.field) && xrand.OneIn(g.rand, 2) {
		list := s.message.Mutable(s.field).List()
		list.Append(list.Get(g.rand.IntN(list.Len())))
		return
	}
	s.message.Clear(s.field)
	if xrand.OneIn(g.rand, 2) {
		g.fillField(s.message, s.field, depthMax)
	}
}

// site is a field of a particular message.
type site struct {
	message protoreflect.Message
	field   protoreflect.FieldDescriptor
}

// sites returns the fields that Mutate may change in m, in a fixed order.
func (g *Generator) sites(m protoreflect.Message) []site {
	var all []site
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if pool := g.poolOf(f); m.Has(f) || (pool != nil && pool.always) {
			all = append(all, site{message: m, field: f})
		}
		if !m.Has(f) || f.Message() == nil || f.IsMap() {
			continue
		}
		nested := m.Get(f)
		if f.IsList() {
			// One element stands for all, so that a long list does not attract most mutations.
			nested = nested.List().Get(g.rand.IntN(nested.List().Len()))
		}
		all = append(all, g.sites(nested.Message())...)
	}
	return all
}
