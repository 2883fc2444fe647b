package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"ordeal/harness/adapters/spec"
	"ordeal/harness/process"
	"ordeal/workloads"
)

// clientOptions configures a client. The zero value is for a server without Sentinel.
type clientOptions struct {
	// Sentinel is the address of a Redis Sentinel, which the client asks for the master's address.
	// It needs `master`.
	//
	// Default: the client uses its own node
	// Example: $ADDR:26379
	Sentinel string `yaml:"sentinel"`
	// Master is the name under which the sentinel monitors the master.
	//
	// Example: mymaster
	Master string `yaml:"master"`
	// Cluster is for Redis Cluster. Ordeal forms a cluster from the empty nodes, lists its shards,
	// moves slots and orders failovers. Half of the nodes become masters, but at least three.
	//
	// Example: true
	Cluster bool `yaml:"cluster"`
	// Read selects who serves reads: the `master`, or with `replica` the client's own node, which
	// may lag.
	//
	// Default: master
	// Example: replica
	Read string `yaml:"read" jsonschema:"enum=master,enum=replica"`
	// Commands, unless it is zero, replaces the commands of Redis. The client then supports only
	// the key-value workloads, and a node is ready once a get succeeds.
	commands `yaml:",inline"`
}

// Protocol is the client of a server with the protocol of Redis. It connects on demand.
//
// With a sentinel, the client follows the Sentinel client protocol: it gets the master's address
// from the sentinel and then connects to that server, which usually runs on another node. Results
// therefore reflect this sentinel's view of the cluster. The client resolves the master again after
// any failure.
//
// In Redis Cluster, the client follows MOVED and ASK, and remembers the owners of slots.
var Protocol = spec.NewProtocol("redis", newProtocolClient,
	process.Read{Name: "master", About: "default; reads from the master"},
	process.Read{Name: replica, About: "reads from the node's local server, which may lag"},
).Verbatim("get", "put", "delete", "swap", "create", "append", "increment")

// replica is the read mode in which a client reads from its own server, whatever its role.
const replica = "replica"

// client adds the operations that need the commands of Redis itself: scripts, transactions, streams
// and locks. It is not safe for concurrent use.
type client struct {
	commandClient
	// addr is the address of the client's own server, which receives administrative calls.
	addr string
	// token identifies the lock that the client holds.
	token string
}

// newProtocolClient returns a templateClient if o has templates, and otherwise a client of Redis.
func newProtocolClient(addr string, o clientOptions) (process.Client, error) {
	c, err := newClient(addr, o)
	switch {
	case err != nil:
		return nil, err
	case o.Cluster:
		return clusterClient{c}, nil
	case o.commands == (commands{}):
		return replicatedClient{c}, nil
	}
	return templateClient{c.commandClient}, o.commands.validate()
}

func newClient(addr string, o clientOptions) (*client, error) {
	if (o.Sentinel == "") != (o.Master == "") {
		return nil, errors.New(
			"redis: set both sentinel (its address) and master (the name that it monitors), or neither")
	}
	if o.Cluster && (o.Sentinel != "" || o.Read == replica || o.commands != commands{}) {
		return nil, errors.New("redis: cluster cannot be combined with sentinel, read: replica or commands")
	}
	c := &client{addr: addr}
	c.commands = cmp.Or(o.commands, commands{
		Get:       "GET $KEY",
		Put:       "SET $KEY $VALUE",
		Delete:    "DEL $KEY",
		Append:    "APPEND $KEY $VALUE",
		Increment: "INCR $KEY",
	})
	c.master = newRouter(&link{addr: cmp.Or(o.Sentinel, addr), master: o.Master, commands: o.commands})
	c.reads = c.master
	if o.Read == replica {
		c.reads = newRouter(&link{addr: addr, commands: o.commands})
	}
	return c, nil
}

// decodeValue converts a reply. Anything but a string, such as a nil reply, is an absent key.
func decodeValue(resp any) workloads.Value {
	s, found := resp.(string)
	return workloads.Value{Found: found, Value: s}
}

// Scripts run atomically. Their arguments are 1 if a value is expected, the expected value, and the
// new value.
const (
	compare = `local v = redis.call('GET', KEYS[1])
if (ARGV[1] == '1' and v ~= ARGV[2]) or (ARGV[1] == '0' and v) then return {0, v} end
`
	compareAndSwap   = compare + "redis.call('SET', KEYS[1], ARGV[3]) return {1}"
	compareAndDelete = compare + "redis.call('DEL', KEYS[1]) return {1}"
)

func (c *client) CompareAndSwap(
	ctx context.Context, key string, old workloads.Value, value string,
) (workloads.Swap, error) {
	expected := "0"
	if old.Found {
		expected = "1"
	}
	return c.swap(ctx, compareAndSwap, key, expected, old.Value, value)
}

// CompareAndDelete deletes the key if it holds old.
func (c *client) CompareAndDelete(ctx context.Context, key, old string) (workloads.Swap, error) {
	return c.swap(ctx, compareAndDelete, key, "1", old)
}

// swap runs a script that starts with compare. The script returns {1} after a write, and {0, value}
// if the comparison failed.
func (c *client) swap(ctx context.Context, script, key string, args ...any) (workloads.Swap, error) {
	resp, err := c.master.eval(ctx, script, []string{key}, args...)
	if err != nil {
		return workloads.Swap{}, err
	}
	parts, _ := resp.([]any)
	switch {
	case len(parts) == 1 && parts[0] == int64(1):
		return workloads.Swap{Swapped: true}, nil
	case len(parts) == 2 && parts[0] == int64(0):
		seen := decodeValue(parts[1])
		return workloads.Swap{Seen: &seen}, nil
	}
	return workloads.Swap{}, fmt.Errorf("redis: unexpected script result %v", resp)
}
