package network

import (
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"ordeal/internal/sandbox"
)

// owner returns the node whose process dialed a connection, or Clients if there is none.
//
// The source address does not identify the dialer, because servers rarely bind their outgoing
// connections. owner looks up the socket at the other end instead, and searches for it among the
// descriptors of the nodes' processes.
func (px *proxies) owner(near *net.TCPConn) int {
	px.starting.RLock()
	defer px.starting.RUnlock()
	inode, err := inodeOf(near.RemoteAddr().(*net.TCPAddr), near.LocalAddr().(*net.TCPAddr))
	if err != nil {
		return Clients // already closed, so the owner is irrelevant
	}
	owns := func(pid int) bool { return hasFile(pid, fmt.Sprintf("socket:[%d]", inode)) }
	// Most servers are a single process. Only otherwise is it worth reading all of /proc.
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

// socketQuery is the kernel's inet_diag_req_v2, a query for one socket.
//
// See sock_diag(7). Ports and addresses are in network byte order, and the other fields in that of
// the host.
type socketQuery struct {
	Family   uint8
	Protocol uint8
	// Extensions is the bit set of the additional information to return.
	Extensions uint8
	_          uint8
	// States is the bit set of the TCP states to match.
	States     uint32
	SourcePort [2]byte
	TargetPort [2]byte
	Source     [16]byte
	Target     [16]byte
	Interface  uint32
	// Cookie is TCPDIAG_NOCOOKIE, so that the addresses alone select the socket.
	Cookie [2]uint32
}

// Len implements nl.NetlinkRequestData.
func (q *socketQuery) Len() int { return binary.Size(q) }

// Serialize implements nl.NetlinkRequestData.
func (q *socketQuery) Serialize() []byte {
	b, _ := binary.Append(nil, binary.NativeEndian, q) // all fields have a fixed size
	return b
}

// inodeOffset is the offset of the inode in the kernel's inet_diag_msg response.
const inodeOffset = 68

// inodeOf returns the inode of a socket, which identifies it in /proc/PID/fd. Unlike the dumps of
// package netlink, the query takes constant time, and also finds an IPv6 socket that is connected
// to an IPv4 address, as those of Java are.
func inodeOf(from, to *net.TCPAddr) (uint32, error) {
	q := &socketQuery{
		Family:   unix.AF_INET,
		Protocol: unix.IPPROTO_TCP,
		States:   ^uint32(0), // any state
		Cookie:   [2]uint32{nl.TCPDIAG_NOCOOKIE, nl.TCPDIAG_NOCOOKIE},
	}
	binary.BigEndian.PutUint16(q.SourcePort[:], uint16(from.Port))
	binary.BigEndian.PutUint16(q.TargetPort[:], uint16(to.Port))
	copy(q.Source[:], from.IP.To4())
	copy(q.Target[:], to.IP.To4())

	request := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, 0)
	request.AddData(q)
	responses, err := request.Execute(unix.NETLINK_INET_DIAG, nl.SOCK_DIAG_BY_FAMILY)
	if err != nil {
		return 0, err
	}
	if len(responses) != 1 || len(responses[0]) < inodeOffset+4 {
		return 0, fmt.Errorf("unexpected socket diagnostics response: %v", responses)
	}
	return binary.NativeEndian.Uint32(responses[0][inodeOffset:]), nil
}
