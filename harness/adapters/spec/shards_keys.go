package spec

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"strings"
)

// keyEncoding converts between keys and their text in a list of shards or in an operation.
type keyEncoding struct {
	encode func(key []byte) string
	decode func(text string) ([]byte, error)
}

// keyEncodings holds the values of the key keys.
var keyEncodings = map[string]keyEncoding{
	"text": {
		encode: func(key []byte) string { return string(key) },
		decode: func(text string) ([]byte, error) { return []byte(text), nil },
	},
	"hex":               {encode: hex.EncodeToString, decode: hex.DecodeString},
	"base64":            {encode: base64.StdEncoding.EncodeToString, decode: base64.StdEncoding.DecodeString},
	"memcomparable-hex": {encode: encodeMemcomparable, decode: decodeMemcomparable},
}

// keyEncoding returns the encoding that the key keys selects for the run of the scope's node.
func (s scope) keyEncoding() (keyEncoding, error) {
	name := "text"
	if s.file.Shards != nil {
		name = cmp.Or(s.expand(s.file.Shards.Keys), name)
	}
	encoding, ok := keyEncodings[name]
	if !ok {
		return encoding, fmt.Errorf("keys: unknown encoding %q (valid: %s)", name, names(keyEncodings))
	}
	return encoding, nil
}

// The memcomparable encoding divides a key into groups, and pads the last with at least one zero. A marker
// follows each group.
const (
	// groupSize is the size of a group in bytes.
	groupSize = 8
	// fullGroup is the marker of a group without padding. Each byte of padding lowers it by 1.
	fullGroup = 0xff
)

// encodeMemcomparable returns the memcomparable encoding of a key in hexadecimal.
func encodeMemcomparable(key []byte) string {
	var encoded []byte
	for padding := 0; padding == 0; {
		size := min(len(key), groupSize)
		padding = groupSize - size
		encoded = append(encoded, key[:size]...)
		encoded = append(encoded, make([]byte, padding)...)
		encoded = append(encoded, byte(fullGroup-padding))
		key = key[size:]
	}
	return hex.EncodeToString(encoded)
}

// decodeMemcomparable reverses encodeMemcomparable. It ignores a suffix, such as a timestamp.
func decodeMemcomparable(text string) (key []byte, err error) {
	encoded, err := hex.DecodeString(text)
	if err != nil {
		return nil, err
	}
	for ; len(encoded) > groupSize; encoded = encoded[groupSize+1:] {
		padding := fullGroup - int(encoded[groupSize])
		if padding > groupSize {
			break
		}
		key = append(key, encoded[:groupSize-padding]...)
		if padding > 0 {
			return key, nil
		}
	}
	return nil, errors.New("invalid memcomparable key")
}

// hashes holds the values of the key hash.
var hashes = map[string]func(key string) uint32{
	"crc16": func(key string) uint32 { return uint32(CRC16(key)) },
	"crc32": func(key string) uint32 { return crc32.ChecksumIEEE([]byte(key)) },
	"fnv1a": func(key string) uint32 {
		hash := fnv.New32a()
		hash.Write([]byte(key))
		return hash.Sum32()
	},
}

// CRC16 returns the hash of a key in Redis Cluster, which is CRC-16/XMODEM. If the first { and the next }
// of the key enclose some text, only that tag is hashed.
func CRC16(key string) (sum uint16) {
	const polynomial = 0x1021
	_, afterBrace, _ := strings.Cut(key, "{")
	if tag, _, closed := strings.Cut(afterBrace, "}"); closed && tag != "" {
		key = tag
	}
	for _, b := range []byte(key) {
		sum ^= uint16(b) << 8
		for range 8 {
			carries := sum&0x8000 != 0
			sum <<= 1
			if carries {
				sum ^= polynomial
			}
		}
	}
	return sum
}
