package region

import "github.com/cespare/xxhash/v2"

// PairChecksum returns the checksum of a pair. That of several pairs is the sum of theirs, so it does not
// depend on how regions divide them. Unlike with TiKV's XOR of CRCs, exchanging two values changes it.
func PairChecksum(key, value []byte) uint64 {
	var d xxhash.Digest
	d.ResetWithSeed(xxhash.Sum64(key))
	_, _ = d.Write(value) // never fails
	return d.Sum64()
}
