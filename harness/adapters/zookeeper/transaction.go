package zookeeper

import (
	"context"
	"errors"

	"ordeal/checker"
	"ordeal/workloads"
)

// errConflict is the error of a transaction that the server has not applied because a check failed.
var errConflict = workloads.NoEffect(errors.New("zookeeper: transaction conflict"))

// Transact implements workloads.Transactions. It reads the keys and then sends one multi that
// checks each key's version and applies the writes. A read-only transaction also sends the checks,
// because its reads are local and not atomic.
func (c *client) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	var body frame
	seen := make([]workloads.Value, len(keys))
	for i, key := range keys {
		v, version, err := c.readExisting(ctx, key)
		if err != nil {
			return nil, workloads.NoEffect(err)
		}
		seen[i] = v
		body = body.multiHeader(opCheck, false /* done */)
		body = body.bytes(znodePath(key)).int32(version)
	}
	if change != nil {
		for _, w := range change(seen) {
			body = body.multiHeader(opSetData, false /* done */)
			body = body.bytes(znodePath(w.Key)).bytes(presentPrefix + w.Value).int32(anyVersion)
		}
	}
	body = body.multiHeader(none, true /* done */)

	resp, err := c.call(ctx, opMulti, body)
	if err == badVersion {
		return nil, errConflict
	}
	if err != nil {
		return nil, err
	}
	// If any operation fails, every result has the error type, so the first one suffices.
	if firstType := resp.int32(); firstType == none {
		return nil, errConflict
	}
	return seen, resp.err
}

// multiHeader appends the header that precedes each operation of a multi: its opcode, a done flag
// and an error code. A header with the flag set ends the list.
func (f frame) multiHeader(opcode int32, done bool) frame {
	return f.int32(opcode).bool(done).int32(none)
}

// readExisting is like read but first creates a missing znode, because a multi cannot check for
// absence.
func (c *client) readExisting(ctx context.Context, key string) (workloads.Value, int32, error) {
	for {
		v, version, err := c.read(ctx, key)
		if err != nil || version != noVersion {
			return v, version, err
		}
		_, err = c.create(ctx, key, absent, persistent)
		if err != nil && err != nodeExists {
			return v, 0, err
		}
	}
}
