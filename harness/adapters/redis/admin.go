package redis

import (
	"context"
	"fmt"

	"ordeal/harness/process"
)

// Ready returns nil if the server has synced and its sentinel, if any, has a quorum for failover.
// An unsynced replica serves reads from an empty data set and could be promoted in that state.
func (c *client) Ready(ctx context.Context, _ *process.Node) error {
	role, err := callOnce(ctx, c.addr, "ROLE")
	// The reply starts with the role. For a replica, element 3 is the state of its link to the
	// master.
	if err == nil && stringElem(role, 0) != "master" && stringElem(role, 3) != "connected" {
		return fmt.Errorf("replica %s has not synced", c.addr)
	}
	if err == nil && c.master.master != "" {
		_, err = callOnce(ctx, c.master.addr, "SENTINEL", "CKQUORUM", c.master.master)
	}
	return err
}

// Leads reports whether the server is a master. After a partition there may be two.
func (c *client) Leads(ctx context.Context, _ *process.Node) (bool, error) {
	role, err := callOnce(ctx, c.addr, "ROLE")
	return stringElem(role, 0) == "master", err
}

// AdminCommands returns the supported maintenance commands. Both fork the server and rewrite all
// data.
func (*client) AdminCommands() []string { return []string{"bgsave", "bgrewriteaof"} }

// Do runs a maintenance command on the server.
func (c *client) Do(ctx context.Context, _ *process.Node, command string) error {
	args := []any{command}
	if command == "bgsave" {
		args = append(args, "schedule") // queue behind a running rewrite instead of failing
	}
	_, err := callOnce(ctx, c.addr, args...)
	return err
}
