package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ordeal/cluster/daemon"
	"ordeal/cluster/daemon/local"
	"ordeal/internal/xslices"
	"ordeal/system/client"
)

const (
	// replicas is the default number of replicas per region, and the initial number of stores.
	replicas = 3
	// basePort is local.Options.Port. The port of a store's relay is relayPorts plus its ID.
	basePort   = 7400
	relayPorts = 7470
	// pollInterval is the time between two requests for a node's state.
	pollInterval = 250 * time.Millisecond
	// httpTimeout limits one such request.
	httpTimeout = 3 * time.Second
	// startTimeout limits the time from the start of a node until it is ready.
	startTimeout = 3 * time.Minute
	// stopTimeout limits the time from SIGTERM until a node exits.
	stopTimeout = time.Minute
)

// cluster is a local cluster with default settings.
type cluster struct {
	// local is nil until launch.
	local *local.Cluster
	// adding describes the stores that are being started.
	adding storeOptions
	// program is the executable with which nodes are started.
	program string
	// txn selects the transactional API.
	txn bool
	// gcLifeTime is the time for which old versions are kept, or 0 for the default.
	gcLifeTime time.Duration
	// dir holds the data directory and the log of each node.
	dir string
	// host is a loopback address that only this cluster uses.
	host string
	// fail ends the scenario with an error, such as the unexpected exit of a node.
	fail   context.CancelCauseFunc
	pds    []*node
	stores []*node
	client *client.Client
}

// node is a PD member or a store.
type node struct {
	*local.Node
	// zone is the store's label, or "" if it has none.
	zone string
	// relay carries the traffic from other nodes, or is nil.
	relay *relay
}

// storeOptions describes a store that is added to a cluster.
type storeOptions struct {
	// zoned assigns the zones a, b and c in turn.
	zoned bool
	// relayed makes other nodes connect through a relay.
	relayed bool
	// bytesPerSecond limits each direction of that relay. Zero means no limit.
	bytesPerSecond float64
}

// bootstrap starts PD and three stores, and waits until the first region has all its replicas.
func (c *cluster) bootstrap(ctx context.Context, o storeOptions) error {
	if err := c.launch(ctx, o); err != nil {
		return err
	}
	return poll(ctx, startTimeout, "start the cluster", func() error {
		v, err := c.view(ctx)
		if err != nil {
			return err
		}
		return v.checkReplicated()
	})
}

// launch starts PD and three stores, and does not wait for them.
func (c *cluster) launch(ctx context.Context, o storeOptions) (err error) {
	c.adding = o
	c.local, err = local.Start(local.Options{
		Dir:       c.dir,
		Host:      c.host,
		Port:      basePort,
		Program:   c.program,
		Configure: c.configure,
		Out:       io.Discard,
	})
	if err != nil {
		return err
	}
	go func() {
		select {
		case n := <-c.local.Exits():
			c.fail(fmt.Errorf("%s exited (%v); see %s", n.Name, n.Err, n.LogPath()))
		case <-ctx.Done():
		}
	}()
	c.client, err = client.New(c.pdAddresses(), client.Options{})
	return err
}

// configure implements local.Options.Configure, and adds the node to c.pds or c.stores.
func (c *cluster) configure(added *local.Node) (err error) {
	n := &node{Node: added}
	// The defaults of production apply. A list of the stores would also bypass their relays.
	for _, name := range []string{"set", "stores"} {
		delete(n.Settings, name)
	}
	n.Settings["log-format"] = "json"
	if n.Role == daemon.RolePD {
		c.pds = append(c.pds, n)
		if c.gcLifeTime > 0 {
			n.Settings["set"] = daemon.Overrides{"pd.gc-life-time": c.gcLifeTime.String()}
		}
		return nil
	}

	c.stores = append(c.stores, n)
	if c.txn {
		n.Settings["api"] = "txn"
	}
	if c.adding.zoned {
		n.zone = string(rune('a' + (n.ID-1)%replicas))
		n.Settings["labels"] = "zone=" + n.zone
	}
	if c.adding.relayed {
		advertised := fmt.Sprintf("%s:%d", c.host, relayPorts+n.ID)
		n.Settings["advertise"] = advertised
		n.relay, err = startRelay(advertised, n.Peers, c.adding.bytesPerSecond)
	}
	return err
}

// addStores starts count stores with the next IDs, and does not wait for them.
func (c *cluster) addStores(count int, o storeOptions) (added []*node, err error) {
	c.adding = o
	for range count {
		if err := c.local.AddStore(uint64(len(c.stores) + 1)); err != nil {
			return nil, err
		}
	}
	return c.stores[len(c.stores)-count:], nil
}

// pdAddresses returns the addresses at which PD serves clients.
func (c *cluster) pdAddresses() []string {
	return xslices.Map(c.pds, func(n *node) string { return n.Clients })
}

// restart follows the documented procedure: SIGTERM, a start, and a wait for /readyz.
func (c *cluster) restart(ctx context.Context, n *node) error {
	if err := n.Stop(syscall.SIGTERM, stopTimeout); err != nil {
		return err
	}
	if err := n.Start(c.program); err != nil {
		return err
	}
	return n.awaitReady(ctx, startTimeout)
}

func (n *node) awaitReady(ctx context.Context, timeout time.Duration) error {
	return poll(ctx, timeout, "wait for "+n.Name, func() error {
		_, err := n.get(ctx, "/readyz")
		return err
	})
}

// close kills all nodes.
func (c *cluster) close() {
	if c.client != nil {
		_ = c.client.Close() // the scenario is over
	}
	for _, n := range slices.Concat(c.stores, c.pds) {
		_ = n.Stop(syscall.SIGKILL, stopTimeout) // nothing else can be done
		if n.relay != nil {
			n.relay.close()
		}
	}
	if c.local != nil {
		_ = c.local.Stop() // only the lock is left
	}
}

// get returns the body of an HTTP response, or an error with that body unless the status is OK.
func (n *node) get(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, httpTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.Clients+path, nil)
	if err != nil {
		return nil, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s of %s: %s", path, n.Name, strings.TrimSpace(string(body)))
	}
	return body, nil
}

// view returns the PD leader's view of the cluster.
func (c *cluster) view(ctx context.Context) (v view, err error) {
	for _, n := range c.pds {
		var body []byte
		if body, err = n.get(ctx, "/cluster.json"); err != nil {
			continue
		}
		err = json.Unmarshal(body, &v)
		return v, err
	}
	return v, err
}

// ctl runs a command of `ordeal ctl`.
func (c *cluster) ctl(ctx context.Context, args ...string) error {
	args = append([]string{"ctl", "-at=" + c.pds[0].Clients}, args...)
	if out, err := exec.CommandContext(ctx, c.program, args...).CombinedOutput(); err != nil {
		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		return fmt.Errorf("ordeal %s: %w: %s", strings.Join(args, " "), err, lines[len(lines)-1])
	}
	return nil
}

// storedVersion returns the cluster version that a node's directory records.
func (c *cluster) storedVersion(n *node) (int, error) {
	text, err := os.ReadFile(filepath.Join(n.Dir, daemon.IdentityFile))
	if err != nil {
		return 0, err
	}
	var identity struct {
		Version int `json:"version"`
	}
	err = json.Unmarshal(text, &identity)
	return identity.Version, err
}

// errNotFinished is wrapped by the error of a step that has missed its deadline.
var errNotFinished = errors.New("not finished")

// poll calls check until it returns nil. After the timeout, it returns an error that wraps
// errNotFinished and includes the last error of check.
func poll(ctx context.Context, timeout time.Duration, step string, check func() error) error {
	return pollEvery(ctx, pollInterval, timeout, step, check)
}

// pollEvery is like poll, with the given pause between two calls.
func pollEvery(ctx context.Context, interval, timeout time.Duration, step string, check func() error) error {
	begin := time.Now()
	reported := begin
	for {
		err := check()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case err == nil:
			return nil
		case time.Since(begin) > timeout:
			return fmt.Errorf("%s: %w after %v: %v", step, errNotFinished, timeout.Round(time.Second), err)
		case time.Since(reported) > progressInterval:
			reported = time.Now()
			progress("%s: %v", step, err)
		}
		time.Sleep(interval)
	}
}

// sleep waits for d, or returns the cause if ctx ends first.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
