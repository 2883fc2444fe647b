package main

import (
	"cmp"
	"context"
	"io"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// objects holds the sockets and files by their names.
var objects sync.Map

func object[T any](name string) T {
	value, _ := objects.Load(name)
	return value.(T)
}

// socket is a listener or a connection.
type socket interface {
	io.Closer
	syscall.Conn
	SetDeadline(time.Time) error
}

// chunkBytes is the size of the calls that fill and drain buffers.
const chunkBytes = 1 << 16

// listen creates a listener, with an optional backlog, or an unconnected UDP socket.
func listen(name, network, address string, backlog []string) error {
	if network == "udp" {
		conn, err := net.ListenPacket(network, address)
		objects.Store(name, conn)
		return err
	}
	var config net.ListenConfig
	config.SetMultipathTCP(false) // only some kernels have it
	listener, err := config.Listen(context.Background(), network, address)
	objects.Store(name, listener)
	if err != nil || len(backlog) == 0 {
		return err
	}
	return control(listener.(socket), func(fd int) error { return syscall.Listen(fd, must(strconv.Atoi(backlog[0]))) })
}

// control makes a system call for which package net has no method.
func control(s socket, call func(fd int) error) (err error) {
	controlErr := must(s.SyscallConn()).Control(func(fd uintptr) { err = call(int(fd)) })
	return cmp.Or(controlErr, err)
}

// useSocket makes a call for the socket with a name.
func useSocket(timeout time.Duration, call, name string, args []string) string {
	s := object[socket](name)
	switch call {
	case "close":
		return describe(s.Close())
	case "close-read":
		return describe(control(s, func(fd int) error { return syscall.Shutdown(fd, syscall.SHUT_RD) }))
	case "close-write":
		return describe(control(s, func(fd int) error { return syscall.Shutdown(fd, syscall.SHUT_WR) }))
	case "linger-0":
		return describe(control(s, func(fd int) error {
			return syscall.SetsockoptLinger(fd, syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{Onoff: 1})
		}))
	case "peer":
		return describe(control(s, func(fd int) error {
			_, err := syscall.Getpeername(fd)
			return err
		}))
	case "peek":
		data, n := make([]byte, 1), 0
		err := control(s, func(fd int) (err error) {
			n, _, err = syscall.Recvfrom(fd, data, syscall.MSG_PEEK)
			return err
		})
		return describeRead(data[:max(n, 0)], err)
	}

	extend := func() { _ = s.SetDeadline(time.Now().Add(timeout)) } // the next call would fail too
	extend()
	if call == "accept" {
		conn, err := s.(net.Listener).Accept()
		objects.Store(args[0], conn)
		return describe(err)
	}
	return transfer(s.(net.Conn), call, args, extend)
}

// transfer makes a call that reads or writes. extend renews the deadline.
func transfer(conn net.Conn, call string, args []string, extend func()) string {
	chunk := make([]byte, chunkBytes)
	repeat := func(move func([]byte) (int, error)) string {
		for ; ; extend() {
			if _, err := move(chunk); err != nil {
				return describe(err)
			}
		}
	}
	switch call {
	case "read":
		n, err := conn.Read(chunk[:must(strconv.Atoi(args[0]))])
		return describeRead(chunk[:n], err)
	case "write":
		return describeWrite(conn.Write([]byte(args[0])))
	case "write-zeros":
		return describeWrite(conn.Write(make([]byte, must(strconv.Atoi(args[0])))))
	case "writev":
		parts := net.Buffers{[]byte(args[0]), []byte(args[1])}
		return describeWrite(parts.WriteTo(conn))
	case "fill":
		return repeat(conn.Write)
	case "drain":
		return repeat(conn.Read)
	case "echo":
		return repeat(func(b []byte) (int, error) {
			n, err := conn.Read(b)
			if err != nil {
				return 0, err
			}
			return conn.Write(b[:n])
		})
	case "ping": // writes a text, and reads its echo
		if _, err := conn.Write([]byte(args[0])); err != nil {
			return describe(err)
		}
		n, err := io.ReadFull(conn, chunk[:len(args[0])])
		return describeRead(chunk[:n], err)
	case "reflect": // returns one datagram to its sender
		n, from, err := conn.(net.PacketConn).ReadFrom(chunk)
		if err == nil {
			_, err = conn.(net.PacketConn).WriteTo(chunk[:n], from)
		}
		return describeRead(chunk[:n], err)
	}
	panic("unknown call " + call)
}
