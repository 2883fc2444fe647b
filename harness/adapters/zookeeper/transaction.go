package zookeeper

import (
	"context"
	"errors"
	"slices"

	"ordeal/checker"
	"ordeal/workloads"
)

// Transact implements workloads.Transactions. It reads the keys and then sends one multi that
// checks each key's version and applies the writes. A read-only transaction also sends the checks,
// because its reads are local and not atomic.
func (c *client) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	var body frame
	// Each operation of a multi has a header with its opcode, a done flag and an error code. A
	// header with the flag set ends the list.
	add := func(request int32, f frame) { body = slices.Concat(body.int32(request), frame{0}.int32(none), f) }
	seen := make([]workloads.Value, len(keys))
	for i, key := range keys {
		v, version, err := c.readExisting(ctx, key)
		if err != nil {
			return nil, workloads.NoEffect(err)
		}
		seen[i] = v
		add(opCheck, frame(nil).bytes(znodePath(key)).int32(version))
	}
	if change != nil {
		for _, w := range change(seen) {
			add(opSetData, frame(nil).bytes(znodePath(w.Key)).bytes(presentPrefix+w.Value).int32(anyVersion))
		}
	}
	const done = 1
	p, err := c.call(ctx, opMulti, append(body.int32(none), frame{done}.int32(none)...))
	// If any operation fails, every result has the error type.
	if err == badVersion || err == nil && p.int32() == none {
		return nil, workloads.NoEffect(errors.New("zookeeper: transaction conflict"))
	}
	if err != nil {
		return nil, err
	}
	return seen, p.err
}

// readExisting is like read but first creates a missing znode, because a multi cannot check for
// absence.
func (c *client) readExisting(ctx context.Context, key string) (workloads.Value, int32, error) {
	for {
		v, version, err := c.read(ctx, key)
		if err != nil || version != noVersion {
			return v, version, err
		}
		if _, err := c.create(ctx, key, absent, persistent); err != nil && err != nodeExists {
			return v, 0, err
		}
	}
}
