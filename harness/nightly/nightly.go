// Package nightly runs fresh seeds for hours, on one machine or on many, and keeps a few runs of
// each finding. A nightly run is an ordinary search, with sharded seeds and a saved state.
//
// Shard i of n takes every n-th seed and writes only to the directory shard-i under -out, where it
// holds a lock and saves its state. An interrupted shard resumes from that state. A finished one
// starts the next nightly run with the following seeds. Each shard also refreshes the page and
// the JUnit file of all visible shards, and -merge does so once at the end, with one exit code for
// all shards. Package results reads and merges the states, and package nightlycli has the flags.
//
// The shards have no coordinator, which would itself have to survive failures. A shard is alive
// while its process holds the lock, which unlike a heartbeat needs no timeout. If a volume does not
// share locks, running shards appear dead until they finish, but the final results are correct.
package nightly

import (
	"os"
	"time"

	"github.com/gofrs/flock"

	"ordeal/harness/runs"
	"ordeal/harness/search"
)

// DefaultLength is the default of -for.
const DefaultLength = 8 * time.Hour

// firstSeedMax keeps all seeds of a series below 2^53, beyond which JavaScript rounds the numbers in JSON.
const firstSeedMax = 9_000_000_000_000_000

// A Command is one invocation of a nightly run: that of a shard, or the merge of all shards. The caller
// sets its exported fields, and calls Validate. It then calls either Merge, or Open, Perform and Release.
type Command struct {
	*search.Searcher
	// Root is the parent directory of the shards.
	Root string
	// ShardText is the value of -shard.
	ShardText string
	// ID is results.NightlyRun.ID.
	ID string
	// Merges is set by -merge.
	Merges bool
	// SeedGiven is set if the user has given -seed.
	SeedGiven bool
	// RequestedWorkloads is the value of -workload before the preparation of the system has expanded "all".
	RequestedWorkloads string

	// index is the i of -shard=i/n.
	index int
	// count is the n of -shard=i/n.
	count int
	// name is this shard's directory within Root.
	name string
	// held is the shard's lock, or nil if this process has not taken it.
	held *flock.Flock
}

// Validate returns a usage error for a value that rules out a nightly run, and determines the shard.
func (c *Command) Validate() (err error) {
	if c.Out == "" || c.For == 0 {
		return runs.Usagef("-for=%v -out=%s: a nightly run requires a positive duration and a directory",
			c.For, c.Out)
	}
	if c.Seed > firstSeedMax {
		return runs.Usagef("-seed=%d: want at most %d, because readers of JSON round larger numbers",
			c.Seed, uint64(firstSeedMax))
	}
	if c.Merges {
		return nil
	}
	if c.index, c.count, err = parseShard(c.ShardText, os.Getenv); err != nil {
		return runs.Usagef("-shard=%s: %w", c.ShardText, err)
	}
	return nil
}
