package machines

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ordeal/harness"
	"ordeal/internal/sandbox"
	"ordeal/servers"
	"ordeal/servers/internal/backend"
)

// AnyPort is a port whose addresses show the host of a node, and whether the network has proxies.
const AnyPort = 20101

// listenGrace is how long the nodes may be unreachable before their ports are examined.
const listenGrace = 3 * time.Second

// portDiagnosis explains why the client cannot reach a running node.
type portDiagnosis struct {
	// text describes where the node listens, and the remedy if one is known.
	text string
	// isMistake is set if the setup is evidently wrong.
	isMistake bool
	// isFinal is set if waiting will not help, because the node has bound the right port already.
	isFinal bool
}

// examinePorts records where the first node that has not served is listening. probeErr is the
// reason why the system is not ready at its first start. examinePorts returns that error, as a
// permanent one if there is no point in waiting. It does nothing in simulated time.
func (u *Startup) examinePorts(probeErr error) error {
	if u.cluster.cfg.Simulation != nil {
		return probeErr
	}
	u.unreadySince.CompareAndSwap(nil, new(time.Now()))
	waited := time.Since(*u.unreadySince.Load())
	m := u.firstUnserved()
	if waited < listenGrace || m == nil {
		return probeErr
	}
	m.mu.Lock()
	p := m.runningProgram()
	args := m.args
	m.mu.Unlock()
	pids, isLocal := backend.PIDs(p)
	if !isLocal {
		return probeErr
	}
	host, _ := servers.HostPort(m.Listen(AnyPort))
	d := diagnosePorts(m.Name, host, listeners(pids), args, probeErr)
	u.ports.Store(&d)
	// Until SlowStart, the listener may be a temporary server that initializes the data.
	if d.isFinal && waited >= SlowStart {
		return harness.Permanent(probeErr)
	}
	return probeErr
}

// refusedAddress matches the error of a refused connection, and captures the host and the port.
var refusedAddress = regexp.MustCompile(`([\d.]+):(\d+): (?:connect: )?connection refused`)

// diagnosePorts compares the addresses on which a node listens with the one that the client has
// dialed, which probeErr may name. host is the node's own IP address, and args its command line.
func diagnosePorts(node, host string, listening []netip.AddrPort, args []string, probeErr error) portDiagnosis {
	if len(listening) == 0 {
		return portDiagnosis{text: node + " listens on no TCP port"}
	}
	port := ""
	if m := refusedAddress.FindStringSubmatch(probeErr.Error()); m != nil && m[1] == host {
		port = m[2]
	}
	var all []string
	var isReachable, hasPort bool
	for _, addr := range listening {
		all = append(all, addr.String())
		reachable := addr.Addr().IsUnspecified() || addr.Addr().String() == host
		matches := strconv.Itoa(int(addr.Port())) == port
		if reachable && matches {
			return portDiagnosis{} // it has begun to listen since the probe
		}
		isReachable = isReachable || reachable
		hasPort = hasPort || matches
	}
	text := node + " listens on " + strings.Join(all, ", ")
	switch {
	case hasPort || !isReachable:
		text += fmt.Sprintf(", but the client and the other nodes reach it only at %s; "+
			"make the server listen on $HOST instead of localhost", host)
		return portDiagnosis{text: text, isMistake: true, isFinal: hasPort}
	case port != "":
		text += fmt.Sprintf(", but not on port %s, which Ordeal connects to; "+
			"use the same port in start as in client and ready", port)
		// A server that was given the port may open it only once its cluster has formed.
		wasGiven := regexp.MustCompile(`\b` + port + `\b`).MatchString(strings.Join(args, " "))
		return portDiagnosis{text: text, isMistake: !wasGiven}
	}
	return portDiagnosis{text: text}
}

// The columns of a socket table in /proc, and the state of a listening socket.
const (
	socketAddressColumn = 1
	socketStateColumn   = 3
	socketInodeColumn   = 9
	socketListens       = "0A"
)

// listeners returns the sorted TCP addresses on which processes of one network namespace listen.
// It omits whatever it cannot read.
func listeners(pids []int) (all []netip.AddrPort) {
	if len(pids) == 0 {
		return nil
	}
	isOpen := map[string]bool{}
	for _, pid := range pids {
		descriptors, _ := filepath.Glob(sandbox.ProcPath(pid, "fd/*")) // the pattern is valid
		for _, descriptor := range descriptors {
			target, _ := os.Readlink(descriptor)
			isOpen[target] = true
		}
	}
	for _, name := range []string{"net/tcp", "net/tcp6"} {
		table, _ := os.ReadFile(sandbox.ProcPath(pids[0], name))
		for line := range strings.Lines(string(table)) {
			columns := strings.Fields(line)
			if len(columns) > socketInodeColumn && columns[socketStateColumn] == socketListens &&
				isOpen["socket:["+columns[socketInodeColumn]+"]"] {
				all = append(all, parseSocketAddress(columns[socketAddressColumn]))
			}
		}
	}
	slices.SortFunc(all, netip.AddrPort.Compare)
	return slices.Compact(all)
}

// parseSocketAddress parses an address of a socket table, such as 0100007F:1F90 for
// 127.0.0.1:8080. The kernel prints the IP address as 32-bit words in the machine's byte order.
func parseSocketAddress(text string) netip.AddrPort {
	const wordDigits = 8
	hexIP, hexPort, _ := strings.Cut(text, ":")
	var bytes []byte
	for digits := range slices.Chunk([]byte(hexIP), wordDigits) {
		word, _ := strconv.ParseUint(string(digits), 16, 32)
		bytes = binary.NativeEndian.AppendUint32(bytes, uint32(word))
	}
	ip, _ := netip.AddrFromSlice(bytes)
	port, _ := strconv.ParseUint(hexPort, 16, 16)
	return netip.AddrPortFrom(ip.Unmap(), uint16(port))
}
