// Package raftjitter lets the election timeouts of go.etcd.io/raft/v3 come from a seed.
//
// The library adds to every election timeout a number of ticks that it draws from crypto/rand, and has no hook for
// that. In a simulated world nothing may be left to such chance: two runs of one seed would elect different leaders,
// and a failure could not be repeated. So this package overwrites the field that holds the last draw.
//
// Whoever runs a raft.RawNode in world/sim calls Set after NewRawNode, and again after every call that may start a new
// draw: Tick, Step, Campaign, Advance and ApplyConfChange. Draws happen at changes of role or term, so calling it once
// too often costs nothing, and once too seldom shows as two runs of one seed that differ. The seed is one number of
// world.Env.Rand, drawn when the node boots. In the real world it isn't needed.
package raftjitter

import (
	"reflect"
	"unsafe"

	"go.etcd.io/raft/v3"
)

// Set overwrites the election timeout, in ticks, that rn drew last. The library itself draws
// from [ElectionTick, 2*ElectionTick); Hash derives such a number from a seed.
func Set(rn *raft.RawNode, ticks int) {
	r := *(*unsafe.Pointer)(unsafe.Add(unsafe.Pointer(rn), raftOffset))
	*(*int)(unsafe.Add(r, jitterOffset)) = ticks
}

// Hash mixes a seed, a peer and a term: the election jitter must depend on nothing else, or the number of times the
// library asks for it would show.
func Hash(seed, peer, term uint64) uint64 {
	h := seed
	for _, v := range [...]uint64{peer, term} {
		h ^= v
		h *= 0x9e3779b97f4a7c15
		h ^= h >> 32
		h *= 0xd6e8feb86659fd93
		h ^= h >> 29
	}
	return h
}

// The field is found by name when the program starts: a release that renames it is noticed at once and not by traces
// that differ.
var (
	raftOffset   = fieldOffset(reflect.TypeFor[raft.RawNode](), "raft")
	jitterOffset = fieldOffset(raftType(), "randomizedElectionTimeout")
)

func raftType() reflect.Type {
	f, _ := reflect.TypeFor[raft.RawNode]().FieldByName("raft")
	return f.Type.Elem()
}

func fieldOffset(t reflect.Type, name string) uintptr {
	f, ok := t.FieldByName(name)
	if !ok {
		panic("raftjitter: go.etcd.io/raft/v3 has no field " + t.String() + "." + name +
			" any more: election jitter can't be seeded; use v3.7.0 of the library")
	}
	if name == "randomizedElectionTimeout" && f.Type.Kind() != reflect.Int {
		panic("raftjitter: go.etcd.io/raft/v3 changed the type of " + name + " to " + f.Type.String() +
			": election jitter can't be seeded; use v3.7.0 of the library")
	}
	return f.Offset
}
