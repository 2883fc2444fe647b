package core

import (
	"bytes"

	"github.com/tidwall/btree"
)

// B-trees are held as interfaces to shorten the build. The compiler instantiates all methods of a
// generic type in every package that imports a type with such a field, even an unexported one.

// IDMap is the interface of a *btree.Map[uint64, V], a map that iterates in ID order.
type IDMap[V any] interface {
	Get(id uint64) (V, bool)
	Set(id uint64, value V) (V, bool)
	Delete(id uint64) (V, bool)
	Scan(func(id uint64, value V) bool)
	Values() []V
	Len() int
}

// keyTree is a *btree.BTreeG[treeItem], ordered by start key.
type keyTree interface {
	Set(treeItem) (treeItem, bool)
	Delete(treeItem) (treeItem, bool)
	GetAt(index int) (treeItem, bool)
	Scan(fn func(treeItem) bool)
	Ascend(pivot treeItem, fn func(treeItem) bool)
	Descend(pivot treeItem, fn func(treeItem) bool)
	Len() int
}

func newKeyTree() keyTree {
	less := func(a, b treeItem) bool { return bytes.Compare(a.start, b.start) < 0 }
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}
