package main

import (
	"net"
	"os"
	"os/exec"
	"os/signal"
	"os/user"
	"strconv"
	"syscall"
	"time"
	"unsafe"
)

// connect returns both ends of a connection.
func connect() (client, server net.Conn) {
	listener, err := net.Listen("tcp", "10.0.0.1:80")
	check(err)
	client, err = net.Dial("tcp", "10.0.0.1:80")
	check(err)
	server, err = listener.Accept()
	check(err)
	check(listener.Close())
	return client, server
}

func sockets() {
	client, server := connect()
	time.AfterFunc(time.Second, func() {
		show("real waiters", anyPollWaiters())
		_, err := client.Write([]byte{7})
		check(err)
	})
	received := make([]byte, 1)
	_, err := server.Read(received)
	check(err)
	show("received", received)

	// The runtime reuses the state of a closed descriptor, which the overlay must therefore forget.
	raw, err := server.(*net.TCPConn).SyscallConn()
	check(err)
	var fd int
	check(raw.Control(func(n uintptr) { fd = int(n) }))
	check(server.Close())
	show("forgotten", simPolled[fd].descriptor == nil)
	show("epoll", epollFD >= 0)
}

// idleDescriptors lets one goroutine wait for the lock of a descriptor, whose holder waits for data.
func idleDescriptors() {
	_, server := connect()
	for range 2 {
		go server.Read(make([]byte, 1))
	}
	time.Sleep(time.Second)
	show("time has passed")
}

// handlerOf returns the address of the kernel's handler of a signal, or 1 if the signal is ignored.
func handlerOf(s syscall.Signal) uintptr {
	var action [4]uintptr
	kernel(syscall.SYS_RT_SIGACTION, uintptr(s), 0, uintptr(unsafe.Pointer(&action)), 8)
	return action[0]
}

func signals() {
	// The runtime installs no handler for this signal unless a program asks for it.
	const stop = syscall.SIGTSTP
	before := handlerOf(stop)
	received := make(chan os.Signal, 1)
	signal.Notify(received, stop)
	show("kernel's handler changed", handlerOf(stop) != before)
	check(syscall.Kill(os.Getpid(), stop))
	show("received", <-received)
	signal.Stop(received)
	signal.Ignore(syscall.SIGUSR1)
	show("ignored by the kernel", isSignalIgnored(uint32(syscall.SIGUSR1)))
	time.Sleep(time.Second)
	show("time has passed")
}

func systemCalls() {
	const getpid = syscall.SYS_GETPID
	plain, _, _ := syscall.Syscall(getpid, 0, 0, 0)
	long, _, _ := syscall.Syscall6(getpid, 0, 0, 0, 0, 0, 0)
	raw, _, _ := syscall.RawSyscall(getpid, 0, 0, 0)
	show("process", plain, long, raw, os.Getpid())
}

func currentUser() {
	u, err := user.Current()
	check(err)
	show("user", u.Username, u.Uid == strconv.Itoa(os.Getuid()))
}

func execute() { _ = exec.Command("/bin/true").Run() }

func interfaces() {
	all, err := net.Interfaces()
	check(err)
	addresses, err := net.InterfaceAddrs()
	check(err)
	show("interfaces", len(all), addresses)
}

// names looks up what /etc/hosts lacks. A query of a name server would fail in another way.
func names() {
	_, err := net.LookupHost("nobody")
	show("host", err)
	_, err = net.LookupAddr("10.9.9.9")
	show("address", err)
}
