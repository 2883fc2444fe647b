package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/gomodule/redigo/redis"

	"ordeal/checker"
	"ordeal/internal/xslices"
	"ordeal/servers"
	"ordeal/servers/adapters/spec"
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
	servers.Read{Name: "master", About: "default; reads from the master"},
	servers.Read{Name: replica, About: "reads from the node's local server, which may lag"},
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
func newProtocolClient(addr string, o clientOptions) (servers.Client, error) {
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

// Transact implements workloads.Transactions with WATCH, MULTI and EXEC. An error closes the
// connection, which discards the transaction. After a redirect, it starts again on the named server.
func (c *client) Transact(
	ctx context.Context, keys []string, change func([]workloads.Value) []checker.KV,
) (seen []workloads.Value, err error) {
	if change == nil {
		err = c.reads.follow(keys[0], func(l *link) (err error) {
			seen, err = getAll(ctx, l, keys)
			return err
		})
		return seen, err
	}
	err = c.master.follow(keys[0], func(l *link) (err error) {
		seen, err = transact(ctx, l, keys, change)
		return err
	})
	return seen, err
}

// transact performs a transaction that writes, on one connection.
func transact(
	ctx context.Context, l *link, keys []string, change func([]workloads.Value) []checker.KV,
) ([]workloads.Value, error) {
	// Nothing is written before EXEC, so all errors until then have no effect.
	watch := redis.Args{"WATCH"}.AddFlat(keys)
	if err := l.expect(ctx, "OK", watch...); err != nil {
		return nil, workloads.NoEffect(err)
	}
	seen, err := getAll(ctx, l, keys)
	if err != nil {
		return nil, workloads.NoEffect(err)
	}
	if err := l.expect(ctx, "OK", "MULTI"); err != nil {
		return nil, workloads.NoEffect(err)
	}
	l.asking = false // the ASKING before MULTI lasts until EXEC
	for _, w := range change(seen) {
		if err := l.expect(ctx, "QUEUED", "SET", w.Key, w.Value); err != nil {
			return nil, workloads.NoEffect(err)
		}
	}

	replies, err := redis.Values(l.do(ctx, "EXEC"))
	// EXEC returns nil, and executes nothing, if a watched key has changed.
	if errors.Is(err, redis.ErrNil) {
		return nil, workloads.NoEffect(errors.New("redis: transaction conflict"))
	}
	for _, reply := range replies {
		if reply != "OK" {
			return nil, fmt.Errorf("redis: unexpected result %v for a write in a transaction", reply)
		}
	}
	return seen, err
}

// getAll reads the keys atomically with one MGET.
func getAll(ctx context.Context, l *link, keys []string) ([]workloads.Value, error) {
	command := redis.Args{"MGET"}.AddFlat(keys)
	values, err := redis.Values(l.do(ctx, command...))
	return xslices.Map(values, decodeValue), err
}

// The lock follows the common Redis pattern: a key that is set if absent, expires by the server's
// wall clock, and holds its owner's random token. A separate counter generates fencing tokens.
const (
	lockScript = `if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
local fence = redis.call('INCR', KEYS[2])
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2]) return fence`
	ifOwner      = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end "
	renewScript  = ifOwner + "return redis.call('PEXPIRE', KEYS[1], ARGV[2])"
	unlockScript = ifOwner + "return redis.call('DEL', KEYS[1])"
)

// Lock implements workloads.Locks.
func (c *client) Lock(ctx context.Context, name string, ttl time.Duration) (fence int64, err error) {
	c.token = fmt.Sprint(rand.Uint64())
	return c.runLockScript(ctx, lockScript, name, ttl)
}

// Renew implements workloads.Locks.
func (c *client) Renew(ctx context.Context, name string, ttl time.Duration) error {
	_, err := c.runLockScript(ctx, renewScript, name, ttl)
	return err
}

// Unlock implements workloads.Locks.
func (c *client) Unlock(ctx context.Context, name string) error {
	_, err := c.runLockScript(ctx, unlockScript, name, 0)
	return err
}

// runLockScript runs a lock script, which returns 0 if the client does not own the lock.
func (c *client) runLockScript(ctx context.Context, script, name string, ttl time.Duration) (int64, error) {
	counter := "{" + name + "}-fence" // the hash tag puts it in the slot of the lock
	n, err := c.evalInt(ctx, script, []string{name, counter}, c.token, ttl.Milliseconds())
	if err == nil && n == 0 {
		err = errors.New("lock is not held by this client")
	}
	return n, err
}

// evalInt runs a script that returns an integer.
func (c *client) evalInt(ctx context.Context, script string, keys []string, args ...any) (int64, error) {
	return redis.Int64(c.master.eval(ctx, script, keys, args...))
}
