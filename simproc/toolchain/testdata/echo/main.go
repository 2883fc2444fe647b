// Echo exchanges a message over TCP, sleeps for an hour and prints the elapsed time.
package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"time"
)

func main() {
	started := time.Now()
	listener, err := net.Listen("tcp", "127.0.0.1:7000")
	check(err)
	go func() {
		connection, err := listener.Accept()
		check(err)
		_, err = io.Copy(connection, connection)
		check(err)
		check(connection.Close())
	}()
	connection, err := net.Dial("tcp", "127.0.0.1:7000")
	check(err)
	_, err = fmt.Fprint(connection, "hello")
	check(err)
	check(connection.(*net.TCPConn).CloseWrite())
	answer, err := io.ReadAll(connection)
	check(err)
	time.Sleep(time.Hour)
	fmt.Println(string(answer), rand.Uint64(), os.Getpid(), time.Since(started))
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
