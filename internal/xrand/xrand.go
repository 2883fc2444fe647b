// Package xrand provides the random choices that math/rand/v2 lacks. The meaning of every recorded
// seed depends on how each function uses its generator.
package xrand

import "math/rand/v2"

// OneIn returns true with probability 1/n. It panics unless n is positive.
func OneIn(r *rand.Rand, n int) bool { return r.IntN(n) == 0 }

// Pick returns one of the choices, each with the same probability. It panics if there are none.
func Pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }
