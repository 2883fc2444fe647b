// Package raftjitter makes the election timeouts of go.etcd.io/raft/v3 deterministic.
//
// The library randomizes every election timeout with crypto/rand and offers no hook to change that.
// In a simulation, two runs of one seed would then elect different leaders, and failures could not
// be reproduced. This package therefore overwrites the field that holds the randomized timeout.
//
// Code that runs a raft.RawNode in world/sim must call Set after NewRawNode and after every call
// that may randomize the timeout again: Tick, Step, Campaign, Advance and ApplyConfChange. The
// library does so when the role or term changes. An extra call is harmless, and a missing one shows
// up as two runs of one seed that diverge. Take the seed from world.Env.Rand when the node boots.
// The built-in store also does so in the real world, so that it ships the timeouts that it tests.
package raftjitter

import (
	"reflect"
	"unsafe"

	"go.etcd.io/raft/v3"
)

// Set overwrites the randomized election timeout of rn, in ticks. The library chooses it from
// [ElectionTick, 2*ElectionTick). Use Hash to derive such a value from a seed.
func Set(rn *raft.RawNode, ticks int) {
	r := *(*unsafe.Pointer)(unsafe.Add(unsafe.Pointer(rn), raftField.Offset))
	*(*int)(unsafe.Add(r, timeoutField.Offset)) = ticks
}

// Hash returns a hash of a seed, a peer ID and a term. The election jitter must depend on nothing
// else, or a run would depend on how often it is computed.
func Hash(seed, peer, term uint64) uint64 {
	// Multiply and xor-shift. The constants are arbitrary, but changing them changes every run.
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

// The fields are looked up by name at startup, so a library release that renames them causes an
// immediate panic rather than diverging traces.
var (
	raftField    = mustFindField(reflect.TypeFor[raft.RawNode](), "raft", reflect.Pointer)
	timeoutField = mustFindField(raftField.Type.Elem(), "randomizedElectionTimeout", reflect.Int)
)

// mustFindField returns a field of the struct type t. It panics if the field is missing or has
// another kind, since Set would then corrupt memory.
func mustFindField(t reflect.Type, name string, kind reflect.Kind) reflect.StructField {
	f, ok := t.FieldByName(name)
	if !ok || f.Type.Kind() != kind {
		panic("raftjitter: " + t.String() + " has no " + kind.String() + " field " + name +
			": use the version of go.etcd.io/raft/v3 that Ordeal's go.mod requires")
	}
	return f
}
