package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/harness/driver"
	"ordeal/workloads"
	"ordeal/world"
)

// ShortWait is how long a call should wait for a message, a record or a lock before it returns
// without one.
const ShortWait = 100 * time.Millisecond

// A client waits after an error, so that a down node does not flood the history with failures. The
// pause is a fraction of the time for which its requests have been failing, within bounds.
const (
	errorPause        = 20 * time.Millisecond
	errorPauseMax     = 200 * time.Millisecond
	errorPauseDivisor = 16
)

// client is the workloads.Wrapper around an adapter's Client.
//
// It belongs to one proc. An adapter's calls block on real sockets, so Request makes them outside
// of the scheduler of procs, and the adapter need not know about package world.
type client struct {
	// Client is nil until Dial has succeeded.
	Client
	// connected is set unless Client is nil or closed.
	connected bool
	// pinned is set by Pin.
	pinned bool
	sys    *System
	// proc is the proc of the workload that makes the requests.
	proc world.Proc
	// node is the store that the client dials. It changes only if that store is no member.
	node *Node
	// failingSince is the time of the first of the current series of errors, or 0.
	failingSince world.Time
}

var _ workloads.Wrapper = (*client)(nil)

// Unwrap implements workloads.Wrapper.
func (c *client) Unwrap() workloads.KV { return c.Client }

// Request implements workloads.Wrapper. It dials if necessary, and calls f with a deadline while
// other procs run. A timeout of 0 selects Config.timeout. f reports whether a write was
// acknowledged, which decides the moment of a power cut; see powerCutSyncDelay.
func (c *client) Request(timeout time.Duration, f func(context.Context) (bool, error)) (err error) {
	timeout = cmp.Or(timeout, c.sys.cfg.timeout)
	if c.node.isAbsent() {
		c.Disconnect()
		members := c.sys.Stores()
		c.node = members[c.node.ID%len(members)]
	}
	harness.Outside(c.proc, func() {
		err = withTimeout(timeout, func(ctx context.Context) error {
			if !c.connected {
				conn, err := c.sys.cfg.Adapter.Dial(ctx, c.node)
				if err != nil {
					return workloads.NoEffect(err)
				}
				c.Client = conn
				c.connected = true
			}
			if p, ok := c.Client.(harness.Pinner); ok && c.pinned {
				p.Pin()
			}
			wrote, err := f(ctx)
			if wrote {
				c.sys.lastAck.Store(time.Now().UnixNano())
			}
			return err
		})
	})
	if err == nil || errors.Is(err, workloads.ErrUnconfirmed) {
		c.failingSince = 0
		return err
	}
	c.failingSince = cmp.Or(c.failingSince, c.proc.Now())
	pause := c.proc.Now().Sub(c.failingSince) / errorPauseDivisor
	c.proc.Sleep(min(max(errorPause, pause), errorPauseMax))
	return err
}

// HasHashTags implements workloads.HashTags.
func (c *client) HasHashTags() bool { return hasHashTags(c.sys.cfg.Adapter) }

// hasHashTags reports whether the system computes the slot of a key from its hash tag.
func hasHashTags(a Adapter) bool {
	shards, ok := As[Shards](a)
	if !ok {
		return false
	}
	slotOf := shards.Sharding().SlotOf
	return slotOf != nil && slotOf("{tag}a") == slotOf("tag") && slotOf("{tag}b") == slotOf("tag")
}

// Disconnect closes the adapter's client. The next request dials again.
func (c *client) Disconnect() {
	if c.connected {
		c.connected = false
		harness.Outside(c.proc, c.Close)
	}
}

// Pin implements harness.Pinner.
func (c *client) Pin() { c.pinned = true }

// Node returns the ID of the node that the client dials, or 0 if it may use any node.
func (c *client) Node() uint64 {
	if _, routes := c.Client.(workloads.LogPositions); routes {
		return 0
	}
	return uint64(c.node.ID)
}

// Positions implements workloads.LogPositions. Unless the adapter's client reports positions, only
// the node and the revision are known.
func (c *client) Positions() []workloads.LogPosition {
	if own, ok := c.Client.(workloads.LogPositions); ok {
		return own.Positions()
	}
	at := workloads.LogPosition{Store: uint64(c.node.ID)}
	if r, ok := c.Client.(Redirected); ok && r.Redirected() {
		at.Store = 0
	}
	if r, ok := c.Client.(workloads.Revisions); ok {
		at.Revision = r.Revision()
	}
	return []workloads.LogPosition{at}
}

// chooseWorkloads resolves the default and the value "all" of -workload, and rejects workloads that
// the adapter's client does not support. If Dial requires a running node, the check is left to the
// runs.
func (c *command) chooseWorkloads(d *driver.Driver) error {
	if d.ReplayPath != "" {
		return nil
	}
	node := ExampleNodes(c.Adapter, 1, c.Settings)[0]
	conn, err := queryNode(c.Adapter.Dial, node)
	if err != nil {
		return nil
	}
	defer conn.Close()

	supported := workloads.Supported(conn)
	if len(supported) == 0 {
		return errors.New("the client's operations suffice for no workload: it needs get and put, " +
			"or the operations of queues, streams, watches or locks")
	}
	if err := requireSupport(conn, "with", d.Companions); err != nil {
		return err
	}
	if c.searchesAllWorkloads(d) {
		d.Workload = "all"
	}
	if !driver.IsSet(c.flags, "workload") && d.Workload == harness.DefaultWorkload {
		names := workloads.Select(d.Workload)
		if _, declares := conn.(workloads.Partial); declares {
			names = onePerInterface(supported)
		}
		for _, name := range workloads.NonIdempotent(conn) {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		d.Workload = strings.Join(names, ",")
		return d.CheckWorkloads()
	}
	if d.Workload == "all" {
		d.Workload = strings.Join(supported, ",")
	}
	return requireSupport(conn, "workload", d.Workloads())
}

// requireSupport returns an error if the client lacks a call of one of the workloads that a flag
// names.
func requireSupport(conn Client, flag string, names []string) error {
	for _, name := range names {
		load, err := workloads.ByName(name)
		if err != nil {
			return fmt.Errorf("-%s=%s: %w", flag, name, err)
		}
		if missing := load.MissingFeature(conn); missing != "" {
			return fmt.Errorf("-%s=%s: unsupported by this system's client (supported: %s): %s",
				flag, name, strings.Join(workloads.Supported(conn), ", "), missing)
		}
	}
	return nil
}

// searchesAllWorkloads reports whether the default of -workload is "all". That holds for an
// open-ended search in simulated time, unless a flag concerns only registers. It does not hold for a
// user's file, whose server may implement only a part of its client's protocol.
func (c *command) searchesAllWorkloads(d *driver.Driver) bool {
	isSet := func(name string) bool { return driver.IsSet(c.flags, name) }
	restricted := slices.ContainsFunc([]string{"workload", "with", readModeOption}, isSet) || d.Reads != ""
	return c.simulated && d.IsOpenEnded() && !c.traits.Check && !restricted
}

// onePerInterface removes all but two of the workloads that need only workloads.KV: the first, which has
// few keys, and the one with many. The result still uses every operation that the user has taken the
// trouble to implement.
func onePerInterface(names []string) []string {
	keyValue := workloads.Select("all")
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return name != names[0] && name != workloads.ManyKeys && slices.Contains(keyValue, name)
	})
}
