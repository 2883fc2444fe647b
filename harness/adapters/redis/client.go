package redis

import (
	"context"
	"fmt"

	"ordeal/harness/process"
	"ordeal/workloads"
)

// client follows the Sentinel client protocol: it gets the master's address from its node's
// sentinel and then connects to that server, which usually runs on another node. Results therefore
// reflect this sentinel's view of the cluster. The client resolves the master again after any
// failure.
type client struct {
	master link
	// reads is the link for reads: master, or the node's local server.
	reads *link
	// token identifies the lock that the client holds.
	token string
}

func (adapter) Dial(_ context.Context, n *process.Node) (process.Client, error) {
	c := &client{master: link{resolve: func(ctx context.Context) (string, error) { return resolveMaster(ctx, n) }}}
	c.reads = &c.master
	if n.Settings.Read == replica {
		c.reads = &link{resolve: fixedResolver(n.Addr(serverPort))}
	}
	return c, nil
}

func resolveMaster(ctx context.Context, n *process.Node) (string, error) {
	at, err := callOnce(ctx, n.Addr(sentinelPort), "SENTINEL", "GET-MASTER-ADDR-BY-NAME", masterName)
	if err != nil {
		return "", err
	}
	host, port := stringElem(at, 0), stringElem(at, 1)
	if host == "" || port == "" {
		return "", fmt.Errorf("sentinel of %s has no master", n.Name)
	}
	return host + ":" + port, nil
}

func (c *client) Close() {
	c.master.Close()
	c.reads.Close()
}

func (c *client) Get(ctx context.Context, key string) (workloads.Value, error) {
	resp, err := c.reads.do(ctx, "GET", key)
	if resp == nil {
		return workloads.Value{}, err
	}
	s, err := replyAs[string](resp, err)
	return workloads.Some(s), err
}

func decodeValue(resp any) workloads.Value {
	s, found := resp.(string)
	return workloads.Value{Found: found, Value: s}
}

func (c *client) Put(ctx context.Context, key, value string) error {
	return c.master.expect(ctx, "OK", "SET", key, value)
}

func (c *client) Delete(ctx context.Context, key string) error {
	_, err := replyAs[int64](c.master.do(ctx, "DEL", key))
	return err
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

func (c *client) CompareAndSwap(ctx context.Context, key string, old workloads.Value, value string) (workloads.Swap, error) {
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

func (c *client) swap(ctx context.Context, script, key string, args ...string) (workloads.Swap, error) {
	resp, err := c.master.do(ctx, append([]string{"EVAL", script, "1", key}, args...)...)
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
