// Package ordered provides B-trees behind interfaces, which shortens the build. The compiler
// instantiates all methods of a generic type in every package that imports a type with such a field,
// even an unexported one, and a B-tree has over a hundred functions.
package ordered

import (
	"cmp"

	"github.com/tidwall/btree"
)

// Map is a map that iterates in the order of its keys. It is not safe for concurrent use. See
// [btree.Map] for its methods.
type Map[K cmp.Ordered, V any] interface {
	Get(key K) (V, bool)
	Set(key K, value V) (V, bool)
	Delete(key K) (V, bool)
	Scan(visit func(key K, value V) bool)
	Ascend(pivot K, visit func(key K, value V) bool)
	Descend(pivot K, visit func(key K, value V) bool)
	Values() []V
	Len() int
}

// NewMap returns an empty Map.
func NewMap[K cmp.Ordered, V any]() Map[K, V] { return new(btree.Map[K, V]) }

// Set is a set that iterates in the order of its items. It is not safe for concurrent use. See
// [btree.BTreeG] for its methods.
type Set[T any] interface {
	Set(item T) (T, bool)
	Delete(item T) (T, bool)
	GetAt(index int) (T, bool)
	Scan(visit func(item T) bool)
	Ascend(pivot T, visit func(item T) bool)
	Descend(pivot T, visit func(item T) bool)
	Len() int
}

// NewSet returns an empty Set that is ordered by less.
func NewSet[T any](less func(a, b T) bool) Set[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}
