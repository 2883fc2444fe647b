package spec

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"ordeal/internal/xslices"
	"ordeal/servers"
)

// shardList is the value of the key shards.
type shardList struct {
	// Request describes the call.
	Request call `yaml:",inline"`
	// Fields locates the facts about the shards in a response that has a format of its own.
	//
	// Default: the standard format
	// Example: {list: regions, replicas: peers.store_id}
	Fields shardFields `yaml:"fields"`
	// Node is the text by which the response refers to a node.
	//
	// Default: any of `$NAME`, `$MEMBER` and an address or a URL with the node's IP address
	// Example: store-$ID
	Node template `yaml:"node"`
	// Keys is the encoding of the bounds of the shards in the response, and of `$KEY` in operations:
	// `text`, `hex`, `base64`, or `memcomparable-hex` for the transactional keys of TiKV.
	//
	// Default: text
	// Example: hex
	Keys template `yaml:"keys"`
	// Replicas declares how many replicas each shard has, if there are that many nodes. The workload
	// starts once all shards have that number. After the faults, the server or the operation `repair`
	// must restore it. Learners do not count.
	//
	// Default: any number is accepted
	// Example: 3
	Replicas int `yaml:"replicas"`
	// Slots is the number of hash slots of a server that divides its keys by their hashes. The response
	// then lists the slots of each shard instead of its bounds.
	//
	// Default: shards hold ranges of keys
	// Example: 16384
	Slots int `yaml:"slots"`
	// Hash is the function whose result, modulo `slots`, is the slot of a key: `crc16` with the hash
	// tags of Redis Cluster, `crc32` (IEEE), or `fnv1a` (32 bits). With it, faults aim at the slots of the
	// workload's keys.
	//
	// Default: unknown
	// Example: crc16
	Hash string `yaml:"hash" jsonschema:"enum=crc16,enum=crc32,enum=fnv1a"`
}

// slotsMax bounds the key slots.
const slotsMax = 1 << 20

// isSharded reports whether the file or its stock client lists shards. The client must have been parsed.
func (a *Adapter) isSharded() bool { return a.file.Shards != nil || a.stockShards != nil }

// parseShards validates the key shards, if the file has it.
func (a loader) parseShards(root *yaml.Node, m *mistakes) {
	l := a.file.Shards
	if l == nil {
		return
	}
	node := child(root, "shards")
	example := a.newScope(a.exampleOf(servers.Server))
	example.expand(l.Node) // records mistakes in example, which parsing the request reports
	_, err := example.keyEncoding()
	m.require(err == nil, child(node, "keys"), "%v", err)
	l.Request.parse("shards", node, example, m, a.file.helperNames()...)

	m.require(l.Replicas >= 0 && l.Replicas <= servers.NodesMax, child(node, "replicas"),
		"replicas: want 1 to %d", servers.NodesMax)
	m.require(l.Slots >= 0 && l.Slots <= slotsMax, child(node, "slots"), "slots: want 1 to %d", slotsMax)
	if l.Hash != "" {
		m.require(hashes[l.Hash] != nil, child(node, "hash"), "unknown hash %q %s", l.Hash, suggestKey(l.Hash, hashes))
		m.require(l.Slots > 0, child(node, "hash"), "hash needs the key slots, such as slots: 16384")
	}
	fields := child(node, "fields")
	m.require(l.Slots > 0 || l.Fields.Slots == "", fields, "the field slots needs the key slots, such as slots: 16384")
	m.require(l.Slots == 0 || l.Fields.Start+l.Fields.End == "", fields, "want slots, or start and end, but not both")
}

// declaredShards implements servers.Shards. The key shards and each operation replace the
// corresponding call of the stock client.
type declaredShards struct{ a *Adapter }

// Sharding implements servers.Shards.
func (d declaredShards) Sharding() (s servers.Sharding) {
	if d.a.stockShards != nil {
		s = d.a.stockShards.Sharding()
	}
	if l := d.a.file.Shards; l != nil {
		s.Slots = l.Slots
		s.Replicas = l.Replicas
		s.SlotOf = nil
		if hash := hashes[l.Hash]; hash != nil {
			s.SlotOf = func(key string) int { return int(hash(d.a.protocol.serverKey(key)) % uint32(l.Slots)) }
		}
	}

	s.Roles = slices.Clone(s.Roles)
	for _, o := range d.a.operations {
		if role := servers.ShardRole(o.Role); d.a.changesShard(o) && !slices.Contains(s.Roles, role) {
			s.Roles = append(s.Roles, role)
		}
	}
	if move := d.a.withRole(string(servers.MoveShard)); move != nil {
		s.MoveSteps = xslices.Map(move.Steps, func(step *moveStep) string { return step.Name })
	}
	return s
}

// ListShards implements servers.Shards.
func (d declaredShards) ListShards(ctx context.Context, n *servers.Node) (all []servers.Shard, err error) {
	l := d.a.file.Shards
	if l == nil {
		return d.a.stockShards.ListShards(ctx, n)
	}
	s := d.a.newScope(n)
	var r response
	if _, isService := d.a.file.Services[l.Request.On]; isService {
		r, err = l.Request.sendToService(ctx, s)
	} else {
		r, err = l.Request.send(ctx, s, redirectsMax)
	}
	if err != nil {
		return nil, err
	}
	if !r.ok {
		return nil, r.asError()
	}

	all, err = l.decode(r.body, s)
	if err != nil {
		return nil, fmt.Errorf("%w: %w\n%s: response:\n%.*s", servers.ErrMalformedShards, err,
			r.request, quotedResponseMax, r.body)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("the list of shards is empty: %w", r.asError())
	}
	return all, nil
}

// quotedResponseMax is the number of characters of a malformed list that its error shows.
const quotedResponseMax = 2000

// ChangeShard implements servers.Shards.
func (d declaredShards) ChangeShard(ctx context.Context, c servers.ShardChange) error {
	if o := d.a.withRole(string(c.Role)); o != nil {
		return d.a.changeShard(ctx, o, c)
	}
	if d.a.stockShards == nil {
		return fmt.Errorf("no operation has the role %s", c.Role)
	}
	return d.a.stockShards.ChangeShard(ctx, c)
}

// addStockShards sets a.stockShards, unless the client's sharding is zero.
func (a loader) addStockShards(s servers.Sharding) {
	if s.Slots > 0 || s.Replicas > 0 || len(s.Roles) > 0 {
		a.stockShards = stockShards{a: a.Adapter, sharding: s}
	}
}

// stockShards implements servers.Shards by calling the stock client.
type stockShards struct {
	a *Adapter
	// sharding is that of the example client.
	sharding servers.Sharding
}

// Sharding implements servers.Shards.
func (p stockShards) Sharding() servers.Sharding { return p.sharding }

// ListShards implements servers.Shards with a client of n.
func (p stockShards) ListShards(ctx context.Context, n *servers.Node) (all []servers.Shard, err error) {
	err = servers.PollClient(ctx, p.a, n, func(c servers.Shards) (err error) {
		all, err = c.ListShards(ctx, n)
		return err
	})
	return all, err
}

// ChangeShard implements servers.Shards with a new client of c.From, or else of a replica.
func (p stockShards) ChangeShard(ctx context.Context, c servers.ShardChange) error {
	n := cmp.Or(c.From, receiverOf(c))
	if n == nil {
		return errNoReplica
	}
	return servers.WithClient(ctx, p.a, n, func(client servers.Shards) error { return client.ChangeShard(ctx, c) })
}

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
		return encoding, fmt.Errorf("keys: unknown encoding %q %s", name, suggestKey(name, keyEncodings))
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
