package nats

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"ordeal/servers"
)

// NATS replaces a server in three steps: the operator removes it from the JetStream cluster, the
// server stops, and an empty server starts under a new name. The cluster admits that server and
// assigns it the missing replicas. A removed name cannot return for at least five minutes.

// generationSeparator is between a node's name and the number of its replacement, as in "n2-1".
const generationSeparator = "-"

// names returns the server names of a node before and after its latest removal. The first server of
// a node has the node's plain name, and its replacements are numbered from 1.
func (a *adapter) names(n *servers.Node) (before, after string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	before = n.Name
	if a.replaced[n.ID] > 1 {
		before = fmt.Sprint(n.Name, generationSeparator, a.replaced[n.ID]-1)
	}
	return before, fmt.Sprint(n.Name, generationSeparator, a.replaced[n.ID])
}

// Command overrides the file's server name for a replacement, and a storage limit that does not
// apply. It rejects a malformed limit.
func (a *adapter) Command(n *servers.Node) (*exec.Cmd, error) {
	configured := *n
	if value := n.Settings.Values[storeSetting]; value != "" && value != servers.Default {
		if _, err := strconv.Atoi(value); err != nil {
			return nil, fmt.Errorf("nats: %s is %q (want a number of bytes)", storeSetting, value)
		}
	}
	if n.Settings.Values[storeSetting] != "" && storeLimit(n) == 0 {
		configured.Settings.Values = maps.Clone(n.Settings.Values)
		configured.Settings.Values[storeSetting] = servers.Default
	}
	cmd, err := a.Adapter.Command(&configured)
	if err != nil {
		return nil, err
	}
	if n.Joins {
		_, name := a.names(n)
		cmd.Args = append(cmd.Args, "--name", name)
	}
	return cmd, nil
}

// Remove moves all leaderships off the server, retires its name and requests its removal. It does
// not fail after that request, which may disable the server even if its outcome is unknown. Add
// completes the removal.
func (a *adapter) Remove(ctx context.Context, gateway, n *servers.Node) error {
	servers.PostponeAnnouncement(ctx) // Add announces the request
	if n.Up() {
		err := servers.WithClient(ctx, a, n, func(c *client) error { return handOver(ctx, c, n) })
		if err != nil {
			return err
		}
	}

	a.mu.Lock()
	if !n.Joins {
		a.replaced[n.ID] = 0 // the count is from an earlier run
	}
	a.replaced[n.ID]++
	a.mu.Unlock()

	// The first request usually ends unconfirmed, and the caller repeats Add until it succeeds.
	_ = a.Add(ctx, gateway, n)
	time.Sleep(pollInterval) // lets the server take part in its removal from the other groups
	return nil
}

// handOver makes the client's server step down wherever it leads, and waits until the stream and
// the consumers of the workload are current under other leaders.
func handOver(ctx context.Context, c *client, n *servers.Node) error {
	var own struct {
		Meta nats.ClusterInfo `json:"meta_cluster"`
	}
	s := storeOf(n)
	groups, groupsErr := c.awaitCurrent(ctx, s)
	// JSZ is the monitoring endpoint for JetStream. It names the leader of the metadata group.
	monitorErr := c.monitor(ctx, "JSZ", "", &own)
	if err := errors.Join(groupsErr, monitorErr); err != nil {
		return err
	}

	var errs []error
	name := c.system.nc.ConnectedServerName()
	stepDowns := groupsOf(s, "LEADER.STEPDOWN") // in the order of groups
	for i, g := range groups {
		if g.Cluster.Leader == name {
			err := c.callJSON(ctx, stepDowns[i], nil, nil)
			errs = append(errs, err)
		}
	}
	if own.Meta.Leader == name {
		err := c.Do(ctx, n, "meta-step-down")
		errs = append(errs, err)
	}
	_, err := c.awaitCurrent(ctx, s)
	errs = append(errs, err)
	return errors.Join(errs...)
}

// notMember is the error code for the removal of a server that is not in the cluster.
const notMember = 10044

// Add removes the node's previous server. It succeeds only once the cluster no longer knows that
// server, because old versions respond before the removal is committed.
//
// A removal that this call has only just requested therefore yields an error, and the caller must
// retry. The new server needs no request, since it joins when it starts.
func (a *adapter) Add(ctx context.Context, gateway, n *servers.Node) error {
	announce := servers.PostponeAnnouncement(ctx)
	ctx, cancel := context.WithTimeout(ctx, metaTimeout)
	defer cancel()
	name, _ := a.names(n)
	err := servers.WithClient(ctx, a, gateway, func(c *client) error {
		announce(gateway)
		return c.system.callJSON(ctx, "SERVER.REMOVE", map[string]string{"peer_id": peerID(name)}, nil)
	})
	if hasCode(err, notMember) {
		return nil
	}
	return errors.Join(fmt.Errorf("nats: the removal of %s is not confirmed", name), err)
}

// peerID returns the ID that NATS derives from a server's name. A leader that has restarted knows a
// stopped server only by its ID.
func peerID(name string) string {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	const length = 8
	sum := sha256.Sum256([]byte(name))
	for i := range length {
		sum[i] = digits[int(sum[i])%len(digits)]
	}
	return string(sum[:length])
}
