//go:build long

package main

import (
	"testing"

	"ordeal/harness/ordealtest"
)

// stuckFollower describes a bug of hashicorp/raft v1.7.2. A follower can keep rejecting its leader's entries,
// because it looks in its log for entries that only its snapshot has.
const stuckFollower = `{
  name: a follower never catches up after a compaction,
  link: "https://github.com/hashicorp/raft/issues/86",
  check: replicas diverged,
  log: "failed to get log entry: .*log not found"
}`

// TestFaults tests raftd as its ordeal.yaml describes it, with one subtest per seed.
func TestFaults(t *testing.T) {
	ordealtest.Run(t, "../raftd/ordeal.yaml", 10, "-known="+stuckFollower)
}
