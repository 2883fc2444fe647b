// Package net is patched to report the interfaces of a simulated machine and to resolve names from
// a file. Sockets are simulated at the system call layer.
package net

import (
	"syscall"
	_ "unsafe" // for go:linkname
)

//go:linkname simStarted runtime.simStarted
func simStarted() bool

var simOn = simStarted()

// The indexes of the two interfaces.
const (
	simLoopback = 1
	simEthernet = 2
)

// simInterfaces returns the interface with an index, or both if index is 0. The machine has a
// loopback interface and one with its simulated address.
func simInterfaces(index int) []Interface {
	ip := syscall.SimIP
	var all []Interface
	for _, i := range []Interface{
		{Index: simLoopback, MTU: 65536, Name: "lo", Flags: FlagUp | FlagLoopback | FlagRunning},
		{
			Index:        simEthernet,
			MTU:          1500,
			Name:         "eth0",
			HardwareAddr: HardwareAddr{2, 0, ip[0], ip[1], ip[2], ip[3]},
			Flags:        FlagUp | FlagBroadcast | FlagRunning,
		},
	} {
		if index == 0 || index == i.Index {
			all = append(all, i)
		}
	}
	return all
}

// simAddresses returns the addresses of an interface, or of both if i is nil.
func simAddresses(i *Interface) []Addr {
	ip := syscall.SimIP
	var all []Addr
	if i == nil || i.Index == simLoopback {
		all = append(all, &IPNet{IP: IPv4(127, 0, 0, 1), Mask: CIDRMask(8, 32)})
	}
	if i == nil || i.Index == simEthernet {
		all = append(all, &IPNet{IP: IPv4(ip[0], ip[1], ip[2], ip[3]), Mask: CIDRMask(24, 32)})
	}
	return all
}
