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

	"ordeal/system/client"
)

const (
	// replicas is the default number of replicas per region, and the initial number of stores.
	replicas = 3
	// pdMembers is the number of PD members.
	pdMembers = 3
	// pollInterval is the time between two requests for a node's state.
	pollInterval = 250 * time.Millisecond
	// httpTimeout limits one such request.
	httpTimeout = 3 * time.Second
	// startTimeout limits the time from the start of a node until it is ready.
	startTimeout = 3 * time.Minute
	// stopTimeout limits the time from SIGTERM until a node exits.
	stopTimeout = time.Minute
)

// The ports of a node are these numbers plus its ID.
const (
	pdClientPorts    = 7400
	storeClientPorts = 7410
	pdPeerPorts      = 7450
	storePeerPorts   = 7460
	relayPorts       = 7470
)

// cluster is a set of `ordeal pd` and `ordeal store` processes with default settings.
type cluster struct {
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

// node is a PD member or a store, which may be stopped and started again.
type node struct {
	id uint64
	// name is also the name of the data directory, such as store2.
	name string
	// zone is the store's label, or "" if it has none.
	zone string
	// clients is the address for clients and HTTP.
	clients string
	args    []string
	// relay carries the traffic from other nodes, or is nil.
	relay *relay
	// process is nil while the node is stopped.
	process *os.Process
	// stopping is closed before the process is stopped on purpose.
	stopping chan struct{}
	// exited is closed when the process has exited.
	exited chan struct{}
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

func (c *cluster) address(ports int, id uint64) string {
	return fmt.Sprintf("%s:%d", c.host, ports+int(id))
}

func (c *cluster) pdAddresses(ports int) (all []string) {
	for id := uint64(1); id <= pdMembers; id++ {
		all = append(all, c.address(ports, id))
	}
	return all
}

// newNode returns a node that does not run yet.
func (c *cluster) newNode(role string, id uint64, clientPorts, peerPorts int) *node {
	n := &node{id: id, name: fmt.Sprint(role, id), clients: c.address(clientPorts, id)}
	n.args = []string{
		role, fmt.Sprint("-id=", id), "-data=" + filepath.Join(c.dir, n.name), "-parent", "-log-format=json",
		"-listen=" + c.address(peerPorts, id), "-clients=" + n.clients,
		"-pd=" + strings.Join(c.pdAddresses(pdPeerPorts), ","),
		"-pd-clients=" + strings.Join(c.pdAddresses(pdClientPorts), ","),
	}
	return n
}

// bootstrap starts PD and three stores, and waits until the first region has all its replicas.
func (c *cluster) bootstrap(ctx context.Context, o storeOptions) (err error) {
	for id := uint64(1); id <= pdMembers; id++ {
		n := c.newNode("pd", id, pdClientPorts, pdPeerPorts)
		if c.gcLifeTime > 0 {
			n.args = append(n.args, fmt.Sprint("-gc-life-time=", c.gcLifeTime))
		}
		c.pds = append(c.pds, n)
		if err := c.start(n); err != nil {
			return err
		}
	}
	if _, err := c.addStores(replicas, o); err != nil {
		return err
	}
	c.client, err = client.New(c.pdAddresses(pdClientPorts), client.Options{})
	if err != nil {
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

// addStores starts count stores with the next IDs, and does not wait for them.
func (c *cluster) addStores(count int, o storeOptions) (added []*node, err error) {
	for range count {
		id := uint64(len(c.stores) + 1)
		n := c.newNode("store", id, storeClientPorts, storePeerPorts)
		c.stores = append(c.stores, n)
		added = append(added, n)
		if c.txn {
			n.args = append(n.args, "-api=txn")
		}
		if o.zoned {
			n.zone = string(rune('a' + (id-1)%replicas))
			n.args = append(n.args, "-labels=zone="+n.zone)
		}
		if o.relayed {
			advertised := c.address(relayPorts, id)
			n.args = append(n.args, "-advertise="+advertised)
			n.relay, err = startRelay(advertised, c.address(storePeerPorts, id), o.bytesPerSecond)
			if err != nil {
				return nil, err
			}
		}
		if err := c.start(n); err != nil {
			return nil, err
		}
	}
	return added, nil
}

func (c *cluster) logPath(n *node) string { return filepath.Join(c.dir, n.name+".log") }

// start starts a node's process. If the process exits on its own, the scenario fails.
func (c *cluster) start(n *node) error {
	log, err := os.OpenFile(c.logPath(n), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(c.program, n.args...)
	cmd.Stdout = log
	cmd.Stderr = log
	// The node stops when this pipe is closed, so it cannot outlive this process.
	if _, err := cmd.StdinPipe(); err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", n.name, err)
	}
	stopping, exited := make(chan struct{}), make(chan struct{})
	n.process, n.stopping, n.exited = cmd.Process, stopping, exited
	go func() {
		defer close(exited)
		err := cmd.Wait()
		select {
		case <-stopping:
		default:
			c.fail(fmt.Errorf("%s exited (%v); see %s", n.name, err, c.logPath(n)))
		}
	}()
	return nil
}

// stop sends a signal to a node, and waits for it to exit. It does nothing if the node is stopped.
func (n *node) stop(signal syscall.Signal) error {
	process := n.process
	if process == nil {
		return nil
	}
	n.process = nil
	close(n.stopping)
	_ = process.Signal(signal) // the process may have exited
	select {
	case <-n.exited:
		return nil
	case <-time.After(stopTimeout):
		return errors.Join(fmt.Errorf("%s still runs %v after signal %d", n.name, stopTimeout, signal), process.Kill())
	}
}

// restart follows the documented procedure: SIGTERM, a start, and a wait for /readyz.
func (c *cluster) restart(ctx context.Context, n *node) error {
	if err := n.stop(syscall.SIGTERM); err != nil {
		return err
	}
	if err := c.start(n); err != nil {
		return err
	}
	return n.awaitReady(ctx, startTimeout)
}

func (n *node) awaitReady(ctx context.Context, timeout time.Duration) error {
	return poll(ctx, timeout, "wait for "+n.name, func() error {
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
		_ = n.stop(syscall.SIGKILL) // nothing else can be done
		if n.relay != nil {
			n.relay.close()
		}
	}
}

// get returns the body of an HTTP response, or an error with that body unless the status is OK.
func (n *node) get(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, httpTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.clients+path, nil)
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
		return nil, fmt.Errorf("%s of %s: %s", path, n.name, strings.TrimSpace(string(body)))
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
	args = append([]string{"ctl", "-at=" + c.pds[0].clients}, args...)
	if out, err := exec.CommandContext(ctx, c.program, args...).CombinedOutput(); err != nil {
		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		return fmt.Errorf("ordeal %s: %w: %s", strings.Join(args, " "), err, lines[len(lines)-1])
	}
	return nil
}

// storedVersion returns the cluster version that a node's directory records.
func (c *cluster) storedVersion(n *node) (int, error) {
	text, err := os.ReadFile(filepath.Join(c.dir, n.name, "identity.json"))
	if err != nil {
		return 0, err
	}
	var identity struct {
		Version int `json:"version"`
	}
	err = json.Unmarshal(text, &identity)
	return identity.Version, err
}
