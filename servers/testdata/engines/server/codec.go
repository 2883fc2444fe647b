package server

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"log"
	"math/rand/v2"
	"slices"
)

// One value in largeOneIn gets largeFactor times the padding, because engines store large values
// differently.
const (
	largeOneIn  = 256
	largeFactor = 40
)

// lengthBytes is the size of the value's length at the start of a record.
const lengthBytes = 4

// codec converts between values and the records that the engine stores. A record is the value's
// length, the value, and padding. The padding lets a run of a few seconds fill an engine that has
// its default sizes. It is incompressible, and depends on the key and the value, so that a read
// detects any damage.
type codec struct {
	// size is the usual length of the padding.
	size int
	// noise holds random bytes, of which each padding is a part.
	noise []byte
}

func newCodec(size int) codec {
	noise := make([]byte, size*(largeFactor+1))
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise) // never fails
	return codec{size: size, noise: noise}
}

func (c codec) padding(key, value []byte) []byte {
	if c.size == 0 {
		return nil
	}
	hash := int(crc32.Update(crc32.ChecksumIEEE(key), crc32.IEEETable, value))
	noise := c.noise[hash/largeOneIn%c.size:]
	if hash%largeOneIn == 0 {
		return noise[:c.size*largeFactor]
	}
	return noise[:c.size]
}

func (c codec) encode(key, value []byte) []byte {
	length := binary.BigEndian.AppendUint32(nil, uint32(len(value)))
	return slices.Concat(length, value, c.padding(key, value))
}

// decode returns the value in a record. It ends the process if the record is damaged.
func (c codec) decode(key, record []byte) []byte {
	if len(record) >= lengthBytes {
		rest := record[lengthBytes:]
		n := int(binary.BigEndian.Uint32(record))
		if n <= len(rest) && bytes.Equal(rest[n:], c.padding(key, rest[:n])) {
			return rest[:n]
		}
	}
	log.Fatalf("damaged record of key %q", key)
	return nil
}
