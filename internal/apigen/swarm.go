package apigen

import (
	"hash/fnv"
	"math/rand/v2"
)

// Swarm is the seed that selects the features of one run: its fields, methods or headers. Each run
// leaves some features out (swarm testing), because a feature that usually makes a request fail would
// otherwise hide the code that follows it.
type Swarm uint64

// OneIn returns true for one in n names. The result for a name does not depend on other calls. n must
// be positive.
func (s Swarm) OneIn(n int, name string) bool {
	hash := fnv.New64a()
	hash.Write([]byte(name))
	return rand.NewPCG(uint64(s), hash.Sum64()).Uint64()%uint64(n) == 0
}
