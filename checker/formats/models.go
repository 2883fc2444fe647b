package formats

import (
	"cmp"
	"fmt"
	"slices"

	"ordeal/checker"
	"ordeal/checker/objects"
	"ordeal/internal/phrase"
	"ordeal/internal/xslices"
)

// A Model names a type of object and lists its operations.
type Model = objects.Object

// The names of the models that reading or writing treats specially.
const (
	// kvModel has strings with get, put and append, as in porcupine's key-value example.
	kvModel         = "kv"
	listModel       = "append"
	setModel        = "set"
	counterModel    = "counter"
	semaphoreModel  = "semaphore"
	streamModel     = "stream"
	bankModel       = "bank"
	idsModel        = "ids"
	timestampsModel = "timestamps"
	watchModel      = "watch"
)

// Models lists all models in the order in which messages name them.
var Models = append([]*Model{
	{
		Name:  "register",
		Kinds: []checker.OpKind{checker.Get, checker.Put, checker.Delete, checker.CAS, checker.CAD, checker.Scan},
	},
	{Name: kvModel, Kinds: []checker.OpKind{checker.Get, checker.Put, checker.Append}},
}, objects.All...)

// Registers is the default model.
var Registers = Models[0]

// modelNames lists the names of all models, for messages.
func modelNames() string { return joinNames(Models, func(m *Model) string { return m.Name }) }

// lookupModel returns the model with the given name, or nil.
func lookupModel(name string) *Model {
	return xslices.Find(Models, func(m *Model) bool { return m.Name == name })
}

// ParseModel returns the model with the given name. For "" it returns nil, which stands for the
// result of ModelFor.
func ParseModel(name string) (*Model, error) {
	if m := lookupModel(name); m != nil || name == "" {
		return m, nil
	}
	valid := xslices.Map(Models, func(m *Model) string { return m.Name })
	return nil, fmt.Errorf("unknown model %q %s", name, phrase.Suggest(name, valid))
}

// modelOf returns the first model with the given operation, or nil for an operation of registers.
func modelOf(kind checker.OpKind) *Model {
	if m := xslices.Find(Models, func(m *Model) bool { return slices.Contains(m.Kinds, kind) }); m != Registers {
		return m
	}
	return nil
}

// ModelFor returns the model to which the operations of f belong. The model is inferred from the
// file, and is [Registers] if no operation is specific to another one.
func ModelFor(f *File) *Model { return f.model }

// findModel looks the operations up in Models. Two operations belong to two models each, which
// differ in their types: "append" is for lists if reads return lists or the elements are not
// strings, and for strings otherwise; "add" is for counters if reads return scalars, and for sets
// otherwise. Check refuses any operation or result that does not fit the model.
func (f *File) findModel() *Model {
	if f.native != nil {
		return cmp.Or(objects.For(f.native), Registers)
	}
	var m *Model
	// lists and scalars record the types of the values seen so far.
	var lists, scalars bool
	for _, c := range f.calls {
		saw := c.out
		if c.key == nil && c.in.isPair() && saw.isPair() { // [key result]
			saw = saw.item(1)
		}
		switch {
		case c.kind == checker.Get && c.outcome == checker.Ok:
			lists = lists || saw.kind == kindList
			scalars = scalars || saw.isName()
		case c.in.isStreamOps():
			return lookupModel(streamModel)
		case c.kind.OfObject():
			m = cmp.Or(m, modelOf(c.kind))
			lists = lists || c.in.kind == kindAtom
		}
	}

	switch {
	case f.txns.usesLists(), m == lookupModel(kvModel) && lists:
		return lookupModel(listModel)
	case m == lookupModel(setModel) && scalars:
		return lookupModel(counterModel)
	case m == lookupModel(idsModel) && !slices.ContainsFunc(f.calls, func(c *call) bool { return !c.isTimestamp() }):
		return lookupModel(timestampsModel)
	}
	return cmp.Or(m, Registers)
}
