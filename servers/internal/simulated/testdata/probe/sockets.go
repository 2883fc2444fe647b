package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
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

// options holds the levels and numbers of socket options.
var options = map[string][2]int{
	"keepalive":    {syscall.SOL_SOCKET, syscall.SO_KEEPALIVE},
	"idle":         {syscall.SOL_TCP, syscall.TCP_KEEPIDLE},
	"interval":     {syscall.SOL_TCP, syscall.TCP_KEEPINTVL},
	"count":        {syscall.SOL_TCP, syscall.TCP_KEEPCNT},
	"syn-count":    {syscall.SOL_TCP, syscall.TCP_SYNCNT},
	"user-timeout": {syscall.SOL_TCP, 18},
}

// setOptions applies settings such as "idle=1".
func setOptions(conn syscall.RawConn, settings []string) (err error) {
	controlErr := conn.Control(func(fd uintptr) {
		for _, setting := range settings {
			name, value, _ := strings.Cut(setting, "=")
			err = cmp.Or(err, syscall.SetsockoptInt(int(fd), options[name][0], options[name][1], must(strconv.Atoi(value))))
		}
	})
	return cmp.Or(controlErr, err)
}

// getOptions returns the values of the options with the given names.
func getOptions(s socket, names []string) string {
	var values []int
	_ = control(s, func(fd int) error {
		for _, name := range names {
			values = append(values, must(syscall.GetsockoptInt(fd, options[name][0], options[name][1])))
		}
		return nil
	})
	return fmt.Sprint(values)
}

// dial connects a socket that has the given settings.
func dial(timeout time.Duration, name, network, address string, settings []string) error {
	dialer := net.Dialer{Timeout: timeout}
	dialer.Control = func(_, _ string, conn syscall.RawConn) error { return setOptions(conn, settings) }
	conn, err := dialer.Dial(network, address)
	objects.Store(name, conn)
	return err
}

// listen creates a listener, with an optional backlog, or an unconnected UDP socket. A listener whose name
// is "plain" sets no options on the sockets that it accepts.
func listen(name, network, address string, backlog []string) error {
	if network == "udp" {
		conn, err := net.ListenPacket(network, address)
		objects.Store(name, conn)
		return err
	}
	var config net.ListenConfig
	if name == "plain" {
		config.KeepAlive = -1
	}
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
	case "set":
		return describe(setOptions(must(s.SyscallConn()), args))
	case "get":
		return getOptions(s, args)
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
	case "sip": // reads 100 kB per second
		return repeat(func(b []byte) (int, error) {
			time.Sleep(100 * time.Millisecond)
			return conn.Read(b[:10_000])
		})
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
