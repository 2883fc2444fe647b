package network

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"ordeal/harness/internal/sandbox"
)

// owner returns the node whose process dialed a connection, or Clients if there is none.
func (px *proxies) owner(near *net.TCPConn) int {
	px.starting.RLock()
	defer px.starting.RUnlock()
	// netlink.SocketGet compares only the ports, which connections to different nodes can share.
	sockets, _ := netlink.SocketDiagTCP(unix.AF_INET) // the result of an interrupted dump is usable
	from, to := near.RemoteAddr().(*net.TCPAddr), near.LocalAddr().(*net.TCPAddr)
	i := slices.IndexFunc(sockets, func(s *netlink.Socket) bool {
		return int(s.ID.SourcePort) == from.Port && int(s.ID.DestinationPort) == to.Port &&
			s.ID.Source.Equal(from.IP) && s.ID.Destination.Equal(to.IP)
	})
	if i < 0 {
		return Clients // already closed, so the owner is irrelevant
	}
	owns := func(pid int) bool { return hasFile(pid, fmt.Sprintf("socket:[%d]", sockets[i].INode)) }
	for pid, node := range px.processes {
		if owns(pid) {
			return node
		}
	}
	tree := sandbox.ReadProcessTree()
	for pid, node := range px.processes {
		if slices.ContainsFunc(tree.Descendants(pid), owns) {
			return node
		}
	}
	return Clients
}

// hasFile reports whether a process has a descriptor of the file with the given name.
func hasFile(pid int, name string) bool {
	fds, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is valid
	return slices.ContainsFunc(fds, func(fd string) bool {
		target, _ := os.Readlink(fd) // the descriptor may have been closed
		return target == name
	})
}
