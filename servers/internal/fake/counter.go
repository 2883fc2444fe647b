package fake

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ordeal/checker"
	"ordeal/servers"
	"ordeal/servers/internal/wait"
	"ordeal/workloads"
)

// Counter is an adapter and a generator for three nodes in memory, which replicate a counter.
// Its operations alternate between a valid increment and a request that is rejected.
type Counter struct {
	// Quirk names a bug, or an unusual behavior that is correct.
	Quirk string
	// Hung is set once a quiet call has had no answer.
	Hung atomic.Bool

	mu sync.Mutex
	// replicas holds the counter of each node.
	replicas [3]int
	// turns counts the calls of Next.
	turns int
	// started is the time at which a node has last started.
	started time.Time
}

// NewVersion is the executable of an upgraded Counter.
const NewVersion = "/new"

// Dial implements servers.Adapter.
func (c *Counter) Dial(context.Context, *servers.Node) (servers.Client, error) {
	return nil, errors.ErrUnsupported
}

// Ready implements servers.Ready.
func (c *Counter) Ready(context.Context, *servers.Node) error { return nil }

// NewGenerator implements servers.Generated.
func (c *Counter) NewGenerator([]*servers.Node, *rand.Rand) servers.Generator { return c }

// Close implements servers.Generator.
func (c *Counter) Close() {}

// Remove implements servers.Members.
func (c *Counter) Remove(context.Context, *servers.Node, *servers.Node) error { return nil }

// Add implements servers.Members.
func (c *Counter) Add(context.Context, *servers.Node, *servers.Node) error { return nil }

// Restore implements servers.Generator.
func (c *Counter) Restore(context.Context, *servers.Node) error {
	if c.Quirk == "cannot be restored" {
		return errors.New("busy")
	}
	return nil
}

// Command implements servers.Adapter.
func (c *Counter) Command(n *servers.Node) (*exec.Cmd, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.started = time.Now()
	if c.Quirk == "persists nothing" || (c.Quirk == "sends empty snapshots" && n.Joins) {
		c.replicas[n.ID-1] = 0
	}
	if c.Quirk == "misreads old data" && n.Settings.Bin == NewVersion {
		c.replicas[n.ID-1] = 0
	}
	if c.Quirk == "exits at once" {
		return exec.Command("false"), nil
	}
	return exec.Command("unused", n.Settings.Bin), nil
}

// Views implements servers.Views.
func (c *Counter) Views(ctx context.Context, n *servers.Node) ([]servers.View, error) {
	delays := map[string]time.Duration{"has slow views": 20 * time.Second, "never returns views": time.Hour}
	if !wait.Sleep(ctx, delays[c.Quirk]) {
		return nil, ctx.Err()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	fields := map[string]string{"value": fmt.Sprint(c.replicas[n.ID-1])}
	if c.Quirk == "replays its log slowly" && time.Since(c.started) < time.Second/4 {
		clear(fields)
	}
	if c.Quirk == "has a slow follower" && n.ID == 3 && time.Since(c.started) < 12*time.Second {
		clear(fields)
	}
	return []servers.View{{Name: "counter", Fields: fields}}, nil
}

// Increment increments the replicas of the given nodes.
func (c *Counter) Increment(nodes []*servers.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range nodes {
		c.replicas[n.ID-1]++
	}
}

// Next implements servers.Generator.
func (c *Counter) Next(_ context.Context, turn servers.Turn) (servers.Operation, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.turns++
	all := turn.Node.All
	refused := workloads.NoEffect(errors.New("refused"))
	if c.turns%2 == 0 {
		return servers.Operation{Name: "invalid", Do: func(ctx context.Context) error {
			hangs := c.Quirk == "leaves a call unanswered" || (c.Quirk == "answers late once" && !c.Hung.Load())
			if hangs && turn.Node.ID == 2 && turn.Quiet {
				c.Hung.Store(true)
				<-ctx.Done()
				return ctx.Err()
			}
			if c.Quirk == "applies rejected requests" || c.Quirk == "applies an increment late" {
				c.Increment(all)
			}
			return refused
		}}, nil
	}
	attempts := 0
	return servers.Operation{Name: "increment", Valid: true, Do: func(context.Context) error {
		attempts++
		up := slices.DeleteFunc(slices.Clone(all), func(n *servers.Node) bool { return !n.Up() })
		switch {
		case c.Quirk == "needs all nodes" && len(up) < len(all):
			return refused
		case c.Quirk == "refuses at first" && attempts < 3:
			return refused
		case c.Quirk == "loses a response" && attempts == 1:
			c.Increment(all)
			return context.DeadlineExceeded
		case c.Quirk == "loses a response":
			return refused // as a duplicate
		case c.Quirk == "applies an increment late" && attempts == 1:
			return context.DeadlineExceeded
		case c.Quirk == "responds wrongly":
			return &checker.Violation{Check: "wrong response"}
		case c.Quirk == "never catches up":
			c.Increment(up)
		default:
			c.Increment(all)
		}
		return nil
	}}, nil
}

// Rewind makes an increment the next operation.
func (c *Counter) Rewind() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.turns = 0
}
