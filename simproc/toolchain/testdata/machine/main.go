// Machine prints a program's view of its machine and exercises each kind of connection.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"syscall"
	"time"
	"unsafe"
)

func main() {
	name, err := os.Hostname()
	check(err)
	addresses, err := net.LookupHost("other")
	check(err)
	_, err = net.LookupHost("nobody")
	fmt.Println(name, addresses, err)
	own, err := net.InterfaceAddrs()
	check(err)
	_, err = os.ReadFile("/proc/meminfo")
	_, statErr := os.Stat("/proc/1/fd")
	fmt.Println(own, os.IsNotExist(err) && os.IsNotExist(statErr))

	check(os.WriteFile("file", nil, 0o600))
	info, err := os.Stat("file")
	check(err)
	fmt.Println("unix", talk("unix", "socket"), "tcp", talk("tcp", "10.0.0.1:80"))
	fmt.Println("new file:", time.Since(info.ModTime()) < time.Second)

	r, w, err := os.Pipe()
	check(err)
	go func() { fmt.Fprintln(w, "by pipe") }()
	line, err := bufio.NewReader(r).ReadString('\n')
	fmt.Printf("%q %v\n", line, err)

	gram, err := net.ListenPacket("udp", "127.0.0.1:0")
	check(err)
	_, err = gram.WriteTo([]byte("datagram"), gram.LocalAddr())
	check(err)
	buf := make([]byte, 100)
	n, _, err := gram.ReadFrom(buf)
	fmt.Println(string(buf[:n]), err)

	_, err = net.Dial("tcp", "127.0.0.1:81")
	fmt.Println(err)
	fmt.Println(pressure())
	all, err := net.Listen("tcp", "[::]:83")
	check(err)
	_, err = net.Listen("tcp", "[::1]:83")
	fmt.Println("all:", all.Addr(), err)
	fmt.Println("without delay:", reset())
	var now syscall.Timeval
	check(syscall.Gettimeofday(&now))
	fmt.Println("clock:", time.Since(time.Unix(now.Unix())) < time.Second, "processors:", runtime.NumCPU())
	names, process, slept := callsOfC()
	fmt.Println("calls of C:", names, process, slept)
	fmt.Println("garbage is collected early:", heapAfterGarbage() < 32<<20)
}

// allocation keeps the compiler from removing allocations.
var allocation []byte

// heapAfterGarbage allocates 64 MiB of garbage over many turns, and returns the size of the heap.
func heapAfterGarbage() uint64 {
	for range 64 {
		allocation = make([]byte, 1<<20)
		time.Sleep(time.Millisecond)
	}
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapSys
}

// path returns the address of a C string.
func path(name string) uintptr {
	p, err := syscall.BytePtrFromString(name)
	check(err)
	return uintptr(unsafe.Pointer(p))
}

// call makes a system call that must succeed.
//
//go:uintptrescapes
func call(trap, a1, a2, a3, a4 uintptr) uintptr {
	n, _, err := syscall.Syscall6(trap, a1, a2, a3, a4, 0, 0)
	if err != 0 {
		panic(err)
	}
	return n
}

// callsOfC makes system calls as C code does, including SQLite translated to Go.
func callsOfC() (names []string, process uintptr, slept time.Duration) {
	changeNames()
	entries, err := os.ReadDir("folder")
	check(err)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	started, hour := time.Now(), syscall.Timespec{Sec: 3600}
	call(syscall.SYS_CLOCK_NANOSLEEP, 0, 0, uintptr(unsafe.Pointer(&hour)), 0)
	return names, call(syscall.SYS_GETPID, 0, 0, 0, 0), time.Since(started).Round(time.Minute)
}

// talk returns the message that one side of a connection sent to the other.
func talk(network, address string) string {
	listener, err := net.Listen(network, address)
	check(err)
	go func() {
		connection, err := listener.Accept()
		check(err)
		fmt.Fprintln(connection, "works")
	}()
	connection, err := net.Dial(network, address)
	check(err)
	var word string
	_, err = fmt.Fscan(connection, &word)
	check(err)
	return word
}

// pressure writes to a peer that does not read.
func pressure() (timeout bool, mebibytes int) {
	listener, err := net.Listen("tcp", ":82")
	check(err)
	defer listener.Close() // otherwise its finalizer resets the connection
	connection, err := net.Dial("tcp", listener.Addr().String())
	check(err)
	check(connection.SetDeadline(time.Now().Add(time.Second)))
	n, err := connection.Write(make([]byte, 10<<20))
	return errors.Is(err, os.ErrDeadlineExceeded), n >> 20
}

// reset returns the error that a client sees when the server closes with a zero linger time.
func reset() error {
	listener, err := net.Listen("tcp", "localhost:84")
	check(err)
	client, err := net.Dial("tcp", listener.Addr().String())
	check(err)
	server, err := listener.Accept()
	check(err)
	check(server.(*net.TCPConn).SetLinger(0))
	check(server.Close())
	_, err = client.Read(make([]byte, 1))
	return errors.Unwrap(errors.Unwrap(err))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
