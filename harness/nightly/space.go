package nightly

import (
	"fmt"

	"ordeal/harness/runs"
)

// reserve is the free space that a shard needs, in bytes. A server's data is on the same disk as the results,
// and is removed after each run. A run may therefore have failed for lack of space although some is free
// afterward.
const reserve = 512 << 20

// explainFullDisk adds advice to an error that a full disk has caused, and returns any other unchanged.
func (c *command) explainFullDisk(err error) error {
	if !runs.IsDiskFull(err) {
		return err
	}
	return fmt.Errorf("the disk of %s is full; free some space and repeat the command, which then resumes: %w",
		c.root, err)
}
