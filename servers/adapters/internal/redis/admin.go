package redis

import (
	"context"
	"fmt"

	"ordeal/servers"
)

// Indexes in the reply to ROLE.
const (
	roleName = 0
	// roleLinkState is the state of a replica's link to its master.
	roleLinkState = 3
)

// Ready returns nil if the server has synced and its sentinel, if any, has a quorum for failover.
// An unsynced replica serves reads from an empty data set and could be promoted in that state.
func (c *client) Ready(ctx context.Context, _ *servers.Node) error {
	role, err := callOnce(ctx, c.addr, "ROLE")
	if err != nil {
		return err
	}
	if stringElem(role, roleName) != "master" && stringElem(role, roleLinkState) != "connected" {
		return fmt.Errorf("replica %s has not synced", c.addr)
	}
	if sentinel := c.master.home; sentinel.master != "" {
		_, err = callOnce(ctx, sentinel.addr, "SENTINEL", "CKQUORUM", sentinel.master)
	}
	return err
}

// replicatedClient is the client of a system in which one master has all keys.
type replicatedClient struct{ *client }

// Leads reports whether the server is a master. After a partition there may be two.
func (c replicatedClient) Leads(ctx context.Context, _ *servers.Node) (bool, error) {
	role, err := callOnce(ctx, c.addr, "ROLE")
	return stringElem(role, roleName) == "master", err
}

// AdminCommands returns the supported maintenance commands. Both fork the server and rewrite all
// data.
func (*client) AdminCommands() []string { return []string{"bgsave", "bgrewriteaof"} }

// Do runs a maintenance command on the server.
func (c *client) Do(ctx context.Context, _ *servers.Node, command string) error {
	args := []any{command}
	if command == "bgsave" {
		args = append(args, "schedule") // queue behind a running rewrite instead of failing
	}
	_, err := callOnce(ctx, c.addr, args...)
	return err
}
