package network

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"ordeal/world"
)

const (
	// portTries is the number of ports to try if the default one is bound on all addresses.
	portTries = 10
	// portStep is the distance between those ports.
	portStep = 1000
)

// proxies is the Network for machines that do not permit namespaces. Each node listens on its own
// loopback address and advertises another, where this process accepts connections and forwards
// them. The dialer is identified by the socket's owner, so links are directed for any protocol.
type proxies struct {
	links   *links
	effects linkCounters
	pipes   *pipes
	// NoFaults provides the range of addresses, and the thread that starts processes.
	*NoFaults

	// mu guards ports, listeners and err.
	mu sync.Mutex
	// ports holds the actual port for each default port. They are usually equal.
	ports map[endpoint]int
	// listeners holds the listeners of the proxies.
	listeners []net.Listener
	// err holds the errors of Listen and Addr, which Start returns.
	err error

	// starting is held while a process starts, so that its connections wait until its node is
	// registered.
	starting sync.RWMutex
	// processes maps the PID of each started process to its node. starting guards it.
	processes map[int]int
}

// NewProxies returns a network of proxies, which needs no namespaces or privileges.
func NewProxies() (Network, error) { return newProxies() }

func newProxies() (*proxies, error) {
	plain, err := newNoFaults()
	if err != nil {
		return nil, err
	}
	px := &proxies{
		links:     newLinks(),
		NoFaults:  plain,
		ports:     make(map[endpoint]int),
		processes: make(map[int]int),
	}
	px.pipes = newPipes(px.links, &px.effects, true /* emulateAll */)
	return px, nil
}

// Listen implements Network. Connections to this address bypass all faults, so a node must
// advertise Addr instead.
func (px *proxies) Listen(node, port int) string {
	return px.NoFaults.Listen(node, px.port(node, port))
}

// Addr implements Network. It returns the address of the node's proxy.
func (px *proxies) Addr(node, port int) string {
	return net.JoinHostPort(px.ip(node, proxyIP).String(), strconv.Itoa(px.port(node, port)))
}

// port returns the actual number of a node's port, and starts a proxy for it on the first call.
//
// If no port is free, it returns the default number, and Start reports the error.
func (px *proxies) port(node, port int) int {
	px.mu.Lock()
	defer px.mu.Unlock()
	e := endpoint{path: path{to: node}, port: port} // one proxy serves all sources
	var errs []error
	for i := 0; px.ports[e] == 0; i++ {
		if i == portTries {
			err := fmt.Errorf("no free port to proxy port %d of node %d: %w", port, node, errors.Join(errs...))
			px.err = errors.Join(px.err, err)
			return port
		}
		// The port is also free on the node's own address, which nothing else uses.
		l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: px.ip(node, proxyIP), Port: port + i*portStep})
		if err != nil {
			errs = append(errs, err)
			continue
		}
		px.ports[e] = l.Addr().(*net.TCPAddr).Port
		px.listeners = append(px.listeners, l)
		go serve(l, func(near *net.TCPConn) { px.connect(near, node) })
	}
	return px.ports[e]
}

// serve calls handle in a new goroutine for each connection, until the listener is closed.
func serve(l net.Listener, handle func(*net.TCPConn)) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go handle(c.(*net.TCPConn))
	}
}

// connect forwards a connection that the proxy of node has accepted. If the node is down, the
// dialer sees a reset rather than a refused connection.
func (px *proxies) connect(near *net.TCPConn, node int) {
	p := path{from: px.owner(near), to: node}
	if connected := px.awaitConnectivity(p, near); !connected {
		abort(near)
		return
	}
	// The source address identifies the dialer to the node.
	from := &net.TCPAddr{IP: px.ip(p.from, nodeIP)}
	to := &net.TCPAddr{IP: px.ip(node, nodeIP), Port: near.LocalAddr().(*net.TCPAddr).Port}
	far, err := net.DialTCP("tcp4", from, to)
	if err != nil {
		abort(near)
		return
	}
	px.pipes.forward(p, near, far)
}

// awaitConnectivity blocks until neither direction is cut, as a TCP handshake would. It returns
// false if the dialer has closed the connection or would have timed out.
func (px *proxies) awaitConnectivity(p path, near *net.TCPConn) bool {
	gaveUp := time.After(px.pipes.cutTimeout)
	for waited := false; ; waited = true {
		forward, changed := px.links.get(p)
		back, _ := px.links.get(p.reverse())
		if !forward.Cut && !back.Cut {
			return !waited || isOpen(near)
		}
		if forward.Cut {
			px.effects.of(p).cut.Add(1)
		} else {
			px.effects.of(p.reverse()).cut.Add(1)
		}
		select {
		case <-changed:
		case <-gaveUp:
			return false
		}
	}
}

// isOpen reports whether the peer still has the connection open.
func isOpen(c *net.TCPConn) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return false
	}
	open := false
	err = raw.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		open = err == nil && info.State == unix.BPF_TCP_ESTABLISHED
	})
	return err == nil && open
}

// Start implements Network. It registers the process, so that owner can attribute its connections
// to the node.
func (px *proxies) Start(node int, c *exec.Cmd, start func() error) error {
	px.mu.Lock()
	err := px.err
	px.mu.Unlock()
	if err != nil {
		return err
	}
	return px.thread.Do(func() error {
		px.starting.Lock()
		defer px.starting.Unlock()
		// Forget the processes that have exited, because their PIDs may be reused.
		maps.DeleteFunc(px.processes, func(pid, _ int) bool { return unix.Kill(pid, 0) == unix.ESRCH })
		if err := start(); err != nil {
			return err
		}
		px.processes[c.Process.Pid] = node
		return nil
	})
}

// Set implements Network. Open connections observe the change with their next chunk, and those that
// wait are woken.
func (px *proxies) Set(from, to int, l world.Link) error {
	px.links.set(path{from: from, to: to}, l)
	return nil
}

// Effects implements Network.
func (px *proxies) Effects(from, to int) world.LinkEffects {
	return px.effects.of(path{from: from, to: to}).snapshot()
}

// Close implements Network. It resets the open connections.
func (px *proxies) Close() error {
	px.mu.Lock()
	defer px.mu.Unlock()
	err := px.NoFaults.Close()
	for _, l := range px.listeners {
		err = errors.Join(err, l.Close())
	}
	px.pipes.close()
	return err
}
