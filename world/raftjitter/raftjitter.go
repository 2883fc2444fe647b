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
	r := *(*unsafe.Pointer)(unsafe.Add(unsafe.Pointer(rn), raftOffset))
	*(*int)(unsafe.Add(r, jitterOffset)) = ticks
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
	raftOffset   = fieldOffset(reflect.TypeFor[raft.RawNode](), "raft")
	jitterOffset = fieldOffset(raftType(), "randomizedElectionTimeout")
)

// raftType returns the unexported struct type to which RawNode points.
func raftType() reflect.Type {
	f, _ := reflect.TypeFor[raft.RawNode]().FieldByName("raft")
	return f.Type.Elem()
}

// fieldOffset returns the offset of a field in the struct type t. It panics if the field is
// missing, or if the timeout is no longer an int, since Set would then corrupt memory.
func fieldOffset(t reflect.Type, name string) uintptr {
	f, ok := t.FieldByName(name)
	if !ok {
		panic("raftjitter: go.etcd.io/raft/v3 has no field " + t.String() + "." + name +
			": cannot seed election jitter; use v3.7.0 of the library")
	}
	if name == "randomizedElectionTimeout" && f.Type.Kind() != reflect.Int {
		panic("raftjitter: go.etcd.io/raft/v3 changed the type of " + name + " to " + f.Type.String() +
			": cannot seed election jitter; use v3.7.0 of the library")
	}
	return f.Offset
}
